# SPDX-License-Identifier: Apache-2.0
# shellcheck shell=dash
# The guest's end of the channel to the test (guest.py). Each line that arrives calls `run` or `put`. The answer is the
# standard output, the standard error and the exit status, each followed by the mark.
mkdir -p /run/channel
printf '\0end of a part\0' >/run/channel/mark
set -- /dev/vport*p1
exec <>"$1" >&0
count=0
export NL='
'

answer() { # STATUS
    echo "$1" >/run/channel/status
    cat "$file.out" /run/channel/mark "$file.err" /run/channel/mark /run/channel/status /run/channel/mark
}

run() { # SECONDS COMMAND
    timeout --kill-after=5 "$1" sh -c "$2" </dev/null >"$file.out" 2>"$file.err"
    answer $?
}

put() { # BYTES MODE PATH; the bytes follow the line
    dd iflag=fullblock,count_bytes bs=64k count="$1" status=none of=/var/tmp/channel.put
    { chmod "$2" /var/tmp/channel.put && mkdir -p "${3%/*}/" && mv /var/tmp/channel.put "$3"; } >"$file.out" 2>"$file.err"
    answer $?
}

cat /run/channel/mark
while read -r request; do
    # A file for each request, because a command may leave a process behind that goes on writing.
    count=$((count + 1))
    file=/run/channel/$count
    eval "$request"
done
