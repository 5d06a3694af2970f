# SPDX-License-Identifier: Apache-2.0
# tools/dev/timed.sh COMMAND [ARG...]: runs a test that depends on real time, so that it gets processors before
# compilers and other tests do. All such tests share one control group with eight times the usual weight, which stays.
#
# A nice value would not do: agents put their tasks into control groups, where it counts for nothing, so a test would
# starve its own tasks. Without root, or without a hierarchy of version 1 for the CPU, the command runs as usual.
set -euo pipefail
own=$(sed -nE 's/^[0-9]+:([^:]*,)?cpu(,[^:]*)?://p' /proc/self/cgroup)
group=/sys/fs/cgroup/cpu${own%/}/conclave-timed-tests
if [[ -n $own && $own != */conclave-timed-tests* && -w ${group%/*}/cgroup.procs ]] && mkdir -p "$group" 2>/dev/null; then
    echo 8192 >"$group/cpu.shares"
    echo $$ >"$group/cgroup.procs"
fi
exec "$@"
