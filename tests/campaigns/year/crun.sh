#!/bin/sh
# SPDX-License-Identifier: Apache-2.0
# The hosts' crun. It gives Traefik the simulated date, which Traefik needs to verify the masters' certificates.
for word; do
    case $word in --bundle=*) config=${word#*=}/config.json ;; esac
done
if [ -n "${config:-}" ] && grep -q TRAEFIK_ "$config"; then
    changed=$(jq '.process.env += ["LD_PRELOAD=/dev/year-clock.so", "YEAR_CLOCK=/dev/year-clock"] | .mounts += [
        {source: "/usr/lib/year-clock.so", destination: "/dev/year-clock.so", type: "bind", options: ["bind", "ro"]},
        {source: "/etc/year-clock", destination: "/dev/year-clock", type: "bind", options: ["bind", "ro"]}]' "$config")
    printf '%s\n' "$changed" >"$config"
fi
exec /usr/libexec/crun "$@"
