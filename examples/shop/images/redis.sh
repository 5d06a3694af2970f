#!/bin/sh
# SPDX-License-Identifier: Apache-2.0
# The entrypoint of Redis.
set -eu
chown redis .
exec gosu redis "$@"
