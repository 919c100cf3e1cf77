# An environment that builds Hansa on any system with podman or docker. The image of the registry itself comes from
# ./dev package.
#
#   podman build -t hansa-dev .
#   podman run --rm -it --network host -v "$PWD:/hansa:z" hansa-dev ./dev serve
ARG BASE=docker.io/library/debian:13
FROM $BASE
COPY dev /setup/dev
COPY tools/dev /setup/tools/dev
RUN /setup/dev setup && rm -r /setup && git config --system --add safe.directory '*'
WORKDIR /hansa
ENV CCACHE_DIR=/hansa/build/ccache HANSA_CLIENTS=/hansa/build/clients
