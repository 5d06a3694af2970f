# SPDX-License-Identifier: Apache-2.0
# shellcheck shell=sh disable=SC2154
# Stands in for srun within a script: starts this machine's share of the copies of a command, and waits for them.
count=$SLURM_NTASKS
while :; do
    case $1 in
    --) shift && break ;;
    -n | --ntasks) count=$2 && shift ;;
    -n*) count=${1#-n} ;;
    --ntasks=*) count=${1#*=} ;;
    -[cN] | --cpus-per-task | --nodes) shift ;;
    -[cN]* | --cpus-per-task=* | --nodes=* | -u | --unbuffered) ;;
    -[ACDGJeimopqtwx] | --mem | --mem-per-cpu | --gres | --gpus | --mpi | --cpu[-_]bind | --time | --output | --error)
        echo "srun: $1 $2 has no meaning here" >&2 && shift
        ;;
    -*) echo "srun: $1 has no meaning here" >&2 ;;
    *) break ;;
    esac
    shift
done
case $#:$count in
0:* | *: | *:0* | *:*[!0-9]*) echo "usage: srun [-n COPIES] COMMAND [ARG...]" >&2 && exit 64 ;;
esac
share=$(((count + SLURM_NNODES - 1) / SLURM_NNODES)) pids='' worst=0
export SLURM_NTASKS="$count" SLURM_NPROCS="$count" SLURM_PROCID=$((SLURM_NODEID * share)) SLURM_LOCALID=0
[ "$SLURM_PROCID" -lt "$count" ] || exit 0
[ "$share" -gt 1 ] || exec "$@"
while [ "$SLURM_LOCALID" -lt "$share" ] && [ "$SLURM_PROCID" -lt "$count" ]; do
    "$@" &
    pids="$pids $!" SLURM_LOCALID=$((SLURM_LOCALID + 1)) SLURM_PROCID=$((SLURM_PROCID + 1))
done
# The copies get a stop signal themselves, and may need their grace period.
trap '' TERM
for pid in $pids; do
    wait "$pid"
    worst=$(($? > worst ? $? : worst))
done
exit "$worst"
