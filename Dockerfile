# An image with the Debian package of Cairn. docker-compose.yml runs three nodes from it.
#
#   docker build -t cairn:local .                                 everything from source
#   docker build -t cairn:local --build-arg BINARIES=prebuilt .   the package that scripts/package has made
#
# `BASE` selects another Debian 12 image; its apt sources are used unchanged. Both builds download packages: add
# --network host if containers cannot reach the network.
ARG BASE=debian:bookworm-slim
ARG BINARIES=from-source
# An image with /bin/micromamba, with which scripts/setup fetches GCC and CMake.
ARG MICROMAMBA=mambaorg/micromamba:2

FROM ${MICROMAMBA} AS micromamba

FROM ${BASE} AS from-source-deb
WORKDIR /src
# No later build would see the cache, and filling it takes an extra run of the preprocessor for each unit.
ENV CCACHE_DISABLE=1
# Packages, tools and CAF depend only on these files, so their layer is usually cached.
COPY --from=micromamba /bin/micromamba /usr/local/bin/
COPY scripts/setup scripts/
COPY scripts/lib scripts/lib
RUN scripts/setup
COPY . .
RUN scripts/package --deb-only

# Only for --target from-source, which also makes the tar archive.
FROM from-source-deb AS from-source
RUN scripts/package --from build/release

FROM ${BASE} AS prebuilt-deb
COPY build/package/*.deb /src/build/package/

FROM ${BINARIES}-deb AS package

FROM ${BASE}
# The user comes first, because volumes and the Helm chart need a fixed id. libcurl4 brings all libraries that the
# package needs. This step does not depend on the sources, so it runs while they compile, and stays cached.
RUN useradd --system --uid 10001 --home-dir /var/lib/cairn --shell /usr/sbin/nologin cairn \
  && apt-get update \
  && DEBIAN_FRONTEND=noninteractive apt-get install -y --no-install-recommends ca-certificates libcurl4 \
  && apt-get clean \
  && rm -rf /var/lib/apt/lists/*
COPY --from=package /src/build/package/*.deb /tmp/
RUN dpkg --install /tmp/*.deb && rm /tmp/*.deb
USER cairn
# The node writes only here, so the root file system can be read-only.
VOLUME /var/lib/cairn
WORKDIR /var/lib/cairn
ENV CAIRN_DATA_DIR=/var/lib/cairn CAIRN_HTTP=0.0.0.0:8080 CAIRN_GRPC=0.0.0.0:9080 CAIRN_PEER=0.0.0.0:7080
# Without a locale, the console draws in ASCII.
ENV LANG=C.UTF-8
# Kafka is off until you set CAIRN_KAFKA=0.0.0.0:9092, and CAIRN_KAFKA_ADVERTISE to the address that clients use.
EXPOSE 8080 9080 7080 9092
HEALTHCHECK --interval=2s --timeout=3s --start-period=30s --retries=5 \
  CMD ["cairn", "--quiet", "--timeout", "2", "ready", "--local"]
STOPSIGNAL SIGTERM
ENTRYPOINT ["cairnd"]
