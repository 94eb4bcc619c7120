# One image for all servers, the tools and `weir dev`. The target `dev` adds what set-ups for LocalStack expect.
#
#   docker build -t weir -f deploy/docker/Dockerfile .
#   docker build -t weir-dev --target dev -f deploy/docker/Dockerfile .
#
# BASE      what all stages stand on: Debian 12 or 13, the release or a slim variant of it
# PACKAGES  a folder of the build context with Weir's Debian packages for that release (build/release/packages,
#           which scripts/packages makes); empty: they are built from the sources here, with conda-forge's GCC and CMake
# WEIR_COMMIT  for --version, if they are: $(git rev-parse HEAD)
ARG BASE=debian:bookworm-slim

FROM ${BASE} AS packages
ARG PACKAGES=
ARG WEIR_COMMIT=
WORKDIR /source
COPY . .
RUN deploy/docker/make-packages "${PACKAGES}" /packages

FROM ${BASE} AS servers
# openssl makes certificates, curl asks health ports and the Kubernetes API. A user ID that the image does not know runs in the group root.
COPY --from=packages /packages /packages
RUN export DEBIAN_FRONTEND=noninteractive \
 && apt-get update -qq \
 && apt-get install -y -qq --no-install-recommends /packages/*.deb openssl curl ca-certificates \
 && rm -rf /packages /var/lib/apt/lists/* /var/cache/apt/* /var/cache/debconf/* /var/log/* \
           /usr/share/man/* /usr/share/locale/* /etc/weir/*.conf \
 && find /usr/share/doc -type f ! -name copyright -delete \
 && usermod --uid 7311 weir && groupmod --gid 7311 weir \
 && install -d -o weir -g root -m 0775 /var/lib/weir \
 && install -d -o weir -g root -m 0770 /var/lib/weir/data /run/weir \
 && install -d -o weir -g weir -m 0755 /etc/weir /etc/weir/certs /etc/weir/authority \
      /etc/weir/issued /etc/weir/issued/controller /etc/weir/issued/broker /etc/weir/issued/client /etc/weir/issued/worker \
      /etc/weir/issued/console
COPY deploy/docker/entrypoint deploy/docker/healthcheck deploy/docker/certificates deploy/docker/prestop /usr/lib/weir/
USER 7311:7311
WORKDIR /var/lib/weir
ENV WEIR_DATA_DIR=/var/lib/weir/data
VOLUME /var/lib/weir
STOPSIGNAL SIGTERM
HEALTHCHECK --interval=5s --timeout=5s --start-period=30s --retries=3 CMD ["/usr/lib/weir/healthcheck"]
ENTRYPOINT ["/usr/lib/weir/entrypoint"]
CMD ["help"]

FROM servers AS dev
# Hooks and volumes are mounted for root.
USER root
RUN export DEBIAN_FRONTEND=noninteractive \
 && apt-get update -qq \
 && apt-get install -y -qq --no-install-recommends awscli jq python3-boto3 \
 && rm -rf /var/lib/apt/lists/* /var/cache/apt/* /var/log/* \
 && find /usr/share/doc -type f ! -name copyright -delete
# Scripts are written for version 1 of the AWS CLI, which takes data as it is and has no pager.
RUN mkdir -p /root/.aws /etc/localstack/init/ready.d && install -d -m 1777 /var/lib/localstack /run/weir \
 && printf '[default]\ncli_binary_format = raw-in-base64-out\ncli_pager =\n' >/root/.aws/config
COPY deploy/docker/awslocal /usr/local/bin/
# Testcontainers for Java starts it by this name.
COPY deploy/docker/dev-entrypoint /usr/local/bin/docker-entrypoint.sh
# Kafka's ports are open only with --kafka.
EXPOSE 4566 9092 9093 9094
HEALTHCHECK --interval=2s --timeout=5s --start-period=10m --retries=5 CMD ["/usr/lib/weir/healthcheck"]
ENTRYPOINT ["docker-entrypoint.sh"]
CMD ["dev"]

# Last, so that it is the default.
FROM servers
