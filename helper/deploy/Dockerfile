# The helper as a container of a pod, for guests whose image has none: see `release prepare
# --with-helper`. The folder of this file is in the installed package:
#   docker build -t registry.example.com/eigenx-helper node_modules/eigenx-tee/dist/helper/deploy
FROM node:26.13.1-slim@sha256:abe7e5a82b61a8ef67b315b85497c9e65173387ccf2f4a029248184b8e020be5
COPY rootfs/usr/local/lib/eigenx-tee /usr/local/lib/eigenx-tee
USER 65532:65532
ENTRYPOINT ["node", "/usr/local/lib/eigenx-tee/helper.mjs"]
