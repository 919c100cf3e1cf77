# An environment that builds Hansa and its packages on any system with podman or docker. tools/in-container builds it
# and runs ./dev in it.
ARG BASE=docker.io/library/debian:13
FROM $BASE
COPY dev /setup/dev
COPY tools/dev /setup/tools/dev
RUN /setup/dev setup && git config --system --add safe.directory '*'
# The registry's image contains etcd, trivy and cosign, which are built with Go.
RUN bash -c '. /setup/dev help >/dev/null && conda_install /opt/go "$GO_PACKAGE" \
  && /opt/go/bin/go env -w "GOTOOLCHAIN=$GO_TOOLCHAIN"' && rm -r /setup
WORKDIR /hansa
ENV PATH=/usr/local/sbin:/usr/local/bin:/usr/sbin:/usr/bin:/sbin:/bin:/opt/go/bin
ENV CCACHE_DIR=/hansa/build/ccache HANSA_CLIENTS=/hansa/build/clients
