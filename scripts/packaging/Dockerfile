# Builds the release image from source. Run this command in the repository root; it requires BuildKit:
#   docker build -f scripts/packaging/Dockerfile -t pharos .
# Add --build-arg VERSION=1.2.3-rc.1 to set the version of the binary and the image's version label.
FROM --platform=$BUILDPLATFORM golang:1.27-bookworm AS build
RUN apt-get update && apt-get install -y --no-install-recommends ca-certificates jq
WORKDIR /src
COPY . .
ARG TARGETARCH
ARG VERSION
ARG GOPROXY
# scripts/package defines the image's files, and downloads the newest patch of Go if the base image is older.
# Build its image, and unpack the only layer.
RUN --mount=type=cache,target=/go/pkg/mod --mount=type=cache,target=/root/.cache/go-build \
    FORMATS=image LEVEL=1 OUT=dist scripts/package "linux/$TARGETARCH"
RUN cd dist && mkdir rootfs && tar -xf ./*.image.tar && \
    tar --numeric-owner -xzf "$(jq -r '.[0].Layers[0]' manifest.json)" -C rootfs

# A test compares these instructions with image.json.
FROM scratch
COPY --from=build /src/dist/rootfs/ /
ARG VERSION
LABEL org.opencontainers.image.description="Nacos-compatible service registry and configuration server"
LABEL org.opencontainers.image.licenses="Apache-2.0"
LABEL org.opencontainers.image.title="Pharos"
LABEL org.opencontainers.image.version="$VERSION"
ENV PATH=/usr/bin TIME_ZONE=Asia/Shanghai
WORKDIR /home/nacos
USER 65532:65532
VOLUME /home/nacos/data
EXPOSE 7848/tcp 8080/tcp 8848/tcp 9848/tcp
HEALTHCHECK --interval=5s --start-period=1m0s CMD ["/usr/bin/pharos", "ready"]
ENTRYPOINT ["/usr/bin/pharos"]
