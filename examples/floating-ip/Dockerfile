# SPDX-License-Identifier: Apache-2.0
ARG BASE=debian:12-slim

FROM $BASE
RUN apt-get update \
    && apt-get install -y --no-install-recommends ca-certificates curl iproute2 jq keepalived nftables socat \
    && rm -rf /var/lib/apt/lists/*
COPY hooks /hooks
COPY floating-ip.sh /usr/bin/floating-ip
CMD ["floating-ip"]
