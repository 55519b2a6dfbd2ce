# An operator of the KMS. From a checkout:
#   docker build -t registry.example.com/eigenx-tee -f kms/deploy/Dockerfile .
# `--target manager` builds the delegation manager instead, and `--target cli` the full command line.
FROM node:26.13.1-slim@sha256:abe7e5a82b61a8ef67b315b85497c9e65173387ccf2f4a029248184b8e020be5 AS base

FROM base AS build
WORKDIR /src
COPY . .
RUN npm ci
RUN npm run build -- images

FROM base AS runtime
WORKDIR /var/lib/eigenx-tee
# The first saves some 30 MiB. The second, one thread beside V8's main one instead of four, saves more
# processor time than the first costs.
ENV NODE_OPTIONS="--max-semi-space-size=2 --v8-pool-size=1"
# The C library gives back what only the start needed: some 4 MiB, and 8 MiB after load.
ENV MALLOC_TRIM_THRESHOLD_=131072
USER 65532:65532
# Compiling on the main thread saves some 15 MiB under load. NODE_OPTIONS does not take this flag.
ENTRYPOINT ["node", "--no-concurrent-recompilation", "/app/dist/helper/cli/main.js"]
CMD ["kms", "serve", "--config", "/etc/eigenx-tee/operator.toml"]

FROM runtime AS cli
COPY --from=build /src/dist/images/cli /app

FROM runtime AS manager
COPY --from=build /src/dist/images/manager /app
CMD ["--help"]

FROM runtime AS operator
COPY --from=build /src/dist/images/operator /app
