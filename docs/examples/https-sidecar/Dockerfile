FROM node:26.13.0-slim@sha256:5adad64f9a1fca2d51972caa65983634c8a774eb300d72b20f7f2a0f60368072
WORKDIR /sidecar
COPY package.json package-lock.json ./
COPY vendor vendor
RUN npm ci --omit=dev --ignore-scripts
COPY *.mjs ./
USER 1000:1000
ENTRYPOINT ["node", "sidecar.mjs"]
