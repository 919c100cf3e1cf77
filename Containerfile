# An environment that builds Hansa and its packages on any system with podman or docker. tools/in-container builds it
# and runs ./dev in it.
ARG BASE=docker.io/library/debian:13
ARG MICROMAMBA=docker.io/mambaorg/micromamba:2.9.0
FROM $MICROMAMBA AS micromamba

FROM $BASE
COPY dev /setup/dev
COPY tools/dev /setup/tools/dev
RUN /setup/dev setup && git config --system --add safe.directory '*'
# The registry's image contains etcd, which is built with Go, and trivy and cosign from conda-forge.
COPY --from=micromamba /bin/micromamba /usr/local/bin/
RUN bash -c '. /setup/tools/dev/pins.sh && micromamba create -qy -p /opt/go --override-channels -c conda-forge "$GO_PACKAGE" \
  && /opt/go/bin/go env -w "GOTOOLCHAIN=$GO_TOOLCHAIN"' \
  && micromamba clean -qay && rm -r /setup
WORKDIR /hansa
ENV PATH=/usr/local/sbin:/usr/local/bin:/usr/sbin:/usr/bin:/sbin:/bin:/opt/go/bin
ENV CCACHE_DIR=/hansa/build/ccache HANSA_CLIENTS=/hansa/build/clients
