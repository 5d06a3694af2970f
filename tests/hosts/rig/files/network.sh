# SPDX-License-Identifier: Apache-2.0
# shellcheck shell=dash
# Gives eth0 its address. A guest without a network card gets a veth, whose other end is a neighbour in a namespace.
set -eu
if [ ! -e /sys/class/net/eth0 ]; then
    ip netns add neighbour
    ip link add eth0 type veth peer name eth0 netns neighbour
    printf '%s\n' "address add $NEIGHBOUR/24 dev eth0" 'link set eth0 up' | ip -netns neighbour -batch -
fi
printf '%s\n' "address replace $ADDRESS/24 dev eth0" 'link set eth0 up' "route replace default via $NEIGHBOUR" | ip -batch -
