# One image for every role: the words after its name are those after `daybook`, for example `bookie --metadata zk://...`.
#   docker build -f deploy/Dockerfile -t daybook .        (or: buildah build -f deploy/Dockerfile -t daybook .)
FROM docker.io/library/node:26-bookworm-slim AS build
WORKDIR /source
COPY package.json package-lock.json .npmrc tsconfig.json tsconfig.base.json ./
COPY packages packages
COPY scripts scripts
COPY test test
COPY examples examples
RUN npm ci --no-audit --no-fund && node scripts/build.mjs
# What runs: the package `daybook` as it is installed from a registry, which needs no other.
RUN mkdir -p /data /daybook/packages/cli && cd packages/cli && cp -r package.json LICENSE bin bundle /daybook/packages/cli

FROM docker.io/library/node:26-bookworm-slim
LABEL org.opencontainers.image.title="Daybook" org.opencontainers.image.version="0.8.0" org.opencontainers.image.licenses="Apache-2.0"
COPY --from=build /daybook /daybook
COPY --from=build --chown=1000:1000 /data /data
ENV NODE_ENV=production
USER 1000:1000
WORKDIR /data
VOLUME /data
EXPOSE 8080 6650 3181 8000 8001
# The script replaces itself with Node.js, which is then the first process and gets the signals.
ENTRYPOINT ["sh", "/daybook/packages/cli/bin/daybook"]
CMD ["--help"]
