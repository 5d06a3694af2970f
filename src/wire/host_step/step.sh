#!/bin/sh
# SPDX-License-Identifier: Apache-2.0
# step.sh INBOX: performs the order in an inbox (inbox.h), and reports in the file "result" (result.h).
#
# An installation is provisional until the leader confirms it. This script comes from the version that was installed
# before, and restores that version by itself. A unit runs it again at boot if a power cut has interrupted it.
set -u
umask 027
export PATH=/usr/local/sbin:/usr/local/bin:/usr/sbin:/usr/bin:/sbin:/bin DEBIAN_FRONTEND=noninteractive HOME=/root

inbox=$1
state=/var/lib/conclave-host
guard=conclave-upgrade-guard.service
verdict_s=120
version='' needs_reboot=0

# report STATE [MESSAGE]: the master's user must be able to read the result.
report() {
    printf '%s\n' "$id" "$1" "$(cat /proc/sys/kernel/random/boot_id)" "$needs_reboot" "$version" \
        "$(printf '%s' "${2:-}" | tr '\n\r\t' '   ' | head -c 600)" >result.new &&
        { chgrp conclave . lock result.new 2>/dev/null || :; } && chmod 750 . && sync result.new && mv result.new result && sync .
}

fail() {
    echo "$1" >&2
    report failed "$1"
    exit 0
}

last_output() { grep -av '^[[:space:]]*$' output | tail -n 2 | tail -c 300; }
has_verdict() { [ "$(head -c 100 "$inbox/verdict" 2>/dev/null)" = "$id $1" ]; }
now() { cut -d . -f 1 /proc/uptime; }
program_version() { conclave --version | cut -d ' ' -f 2; }

# Debian writes /run/reboot-required only if unattended-upgrades is installed, so a new kernel counts too.
reboot_need_find() {
    booted=$(sed -n 's/^btime //p' /proc/stat)
    if [ -e /run/reboot-required ] || [ -n "$(find /boot -maxdepth 1 -type f -name 'vmlinuz-*' -newerct "@$booted" 2>/dev/null)" ]; then
        needs_reboot=1
    elif command -v needs-restarting >/dev/null; then
        needs-restarting -r >/dev/null 2>&1
        [ $? -ne 1 ] || needs_reboot=1
    fi
}

# ---- commands ----

command_run() {
    cp "$inbox/command" command || fail "cannot store the command in $state; free some disk space"
    (cd / && umask 022 && exec setsid sh "$state/command") </dev/null >output 2>&1 9>&- &
    pid=$! deadline=$(($(now) + timeout_s)) why=
    while [ -z "$why" ] && kill -0 "$pid" 2>/dev/null; do
        sleep 0.2
        ! has_verdict abort || why="was canceled"
        [ "$(now)" -le "$deadline" ] || why="did not finish within $timeout_s s, and was stopped"
    done
    [ -z "$why" ] || command_stop "$pid"
    wait "$pid"
    status=$?
    rm -f command
    [ -n "$why" ] || [ "$status" -eq 0 ] || why="exited with status $status"
    [ -z "$why" ] || fail "the command $why (output in $state/output): $(last_output)"
}

command_stop() {
    kill -s TERM -- "-$1" 2>/dev/null
    deadline=$(($(now) + 30))
    while kill -0 "$1" 2>/dev/null && [ "$(now)" -lt "$deadline" ]; do sleep 0.2; done
    kill -s KILL -- "-$1" 2>/dev/null
}

# ---- Debian packages ----

deb_installed() { dpkg-query --show --showformat='${Version}' conclave; }
deb_version() { dpkg-deb --field "$1" Version; }
deb_apt() {
    apt-get install --yes --reinstall --allow-downgrades --no-remove --no-install-recommends \
        -o DPkg::Lock::Timeout=600 -o Dpkg::Options::=--force-confold "$@"
}

deb_check() {
    name=$(dpkg-deb --field "$1" Package 2>/dev/null) || fail "this host needs a .deb package, and the file is not one"
    [ "$name" = conclave ] || fail "the file is the package $name, and not conclave"
    built_for=$(dpkg-deb --field "$1" Architecture) architecture=$(dpkg --print-architecture)
    [ "$built_for" = "$architecture" ] || fail "the package is for $built_for, but this host is $architecture"
    { dpkg-deb --contents "$1" >/dev/null && deb_apt --simulate "$1"; } >output 2>&1 || fail "the package cannot be installed: $(last_output)"
}

deb_install() {
    dpkg --configure --pending --force-confold
    deb_apt "$1"
}

# A failed installation can leave apt unable to act, so only dpkg is used.
deb_restore() { dpkg --force-confold --force-downgrade --install "$1"; }

# Packs the installed files, as dpkg-repack does.
deb_save() (
    rm -rf repack && umask 022 && mkdir -p repack/DEBIAN || exit
    dpkg-query --listfiles conclave | grep '^/.' | while IFS= read -r path; do
        if [ -d "$path" ]; then
            mkdir -p "repack$path" || exit
        elif [ -e "$path" ] || [ -L "$path" ]; then
            cp --archive --no-target-directory "$path" "repack$path" || exit
        fi
    done || exit
    dpkg-query --status conclave | sed -e '/^Status:/d' -e '/^Config-Version:/d' -e '/^Conffiles:/d' -e '/^ \//d' >repack/DEBIAN/control
    dpkg-query --show --showformat='${Conffiles}\n' conclave | while read -r path _; do
        [ ! -f "repack$path" ] || echo "$path"
    done >repack/DEBIAN/conffiles
    for script in $(dpkg-query --control-list conclave | grep -E '^(pre|post)(inst|rm)$'); do
        dpkg-query --control-show conclave "$script" >"repack/DEBIAN/$script" && chmod 755 "repack/DEBIAN/$script" || exit
    done
    dpkg-deb --root-owner-group -Zgzip -z1 --build repack "$1"
)

# ---- RPM packages ----

rpm_installed() { rpm --query --queryformat '%{VERSION}-%{RELEASE}' conclave; }
rpm_version() { rpm --query --package --queryformat '%{VERSION}-%{RELEASE}' "$1"; }
rpm_restore() { rpm --upgrade --oldpackage --replacepkgs "$@"; }

rpm_check() {
    name=$(rpm --query --package --queryformat '%{NAME}' "$1" 2>/dev/null) || fail "this host needs an .rpm package, and the file is not one"
    [ "$name" = conclave ] || fail "the file is the package $name, and not conclave"
    built_for=$(rpm --query --package --queryformat '%{ARCH}' "$1") architecture=$(uname -m)
    [ "$built_for" = "$architecture" ] || fail "the package is for $built_for, but this host is $architecture"
    rpm_restore --test "$1" >output 2>&1 || fail "the package cannot be installed: $(last_output)"
}

rpm_install() { rpm_restore "$1"; }

# rpm cannot pack installed files by itself.
rpm_save() {
    if command -v rpmrebuild >/dev/null; then
        rm -rf repack && mkdir repack && rpmrebuild --batch --notest-install --directory="$state/repack" conclave && mv repack/*/*.rpm "$1"
    else
        echo "install rpmrebuild, or copy the installed version's package to $state/installed.rpm"
        return 1
    fi
}

# ---- upgrades ----

format_find() {
    if dpkg-query --show conclave >/dev/null 2>&1; then
        format=deb
    elif rpm --query conclave >/dev/null 2>&1; then
        format=rpm
    else
        fail "Conclave was not installed from a .deb or .rpm package; upgrade this host by hand"
    fi
    new=$state/new.$format installed=$state/installed.$format
}

package_fetch() {
    cp "$inbox/package-$sha256" "$new" 2>output || fail "cannot store the package: $(last_output)"
    if [ "$(sha256sum <"$new" | cut -d ' ' -f 1)" != "$sha256" ]; then
        rm -f "$new" "$inbox/package-$sha256"
        fail "the package was damaged in transit"
    fi
    "${format}_check" "$new"
    offered=$("${format}_version" "$new")
    case $offered in 0.[1-5].*) fail "the package has version $offered, which cannot run at this cluster's feature level" ;; esac
}

installed_save() {
    [ ! -f "$installed" ] || [ "$("${format}_version" "$installed" 2>/dev/null)" != "$("${format}_installed")" ] || return 0
    "${format}_save" "$state/saved.$format" >output 2>&1 && sync "saved.$format" && mv "saved.$format" "$installed"
    status=$?
    rm -rf repack "saved.$format"
    [ "$status" -eq 0 ] || fail "cannot save the installed version for a rollback: $(last_output)"
}

package_check() {
    format_find
    package_fetch
    if [ "$("${format}_version" "$new")" = "$("${format}_installed")" ]; then
        version=$(program_version)
        [ -f "$installed" ] || cp "$new" "$installed"
    fi
    rm -f "$new"
    installed_save
    if systemctl --quiet is-active conclave-master; then
        rm -f state.new
        (umask 077 && conclave snapshot save state.new) >output 2>&1 || fail "cannot back up the cluster's state: $(last_output)"
        # The master must be able to delete it when the key of the secrets is replaced.
        { install -d -m 770 -g conclave backup && mv -T state.new backup/before-upgrade.snapshot; } 2>output ||
            fail "cannot back up the cluster's state: $(last_output)"
    fi
}

guard_arm() {
    cat >"/etc/systemd/system/$guard" <<EOF &&
[Unit]
Description=Finish or roll back an interrupted upgrade of Conclave
After=network-online.target conclave-master.service conclave-agent.service

[Service]
ExecStart=/bin/sh $state/guard.sh $inbox
SyslogIdentifier=conclave-host-step

[Install]
WantedBy=multi-user.target
EOF
        cp step.sh guard.new && mv guard.new guard.sh && systemctl --quiet --no-reload enable "$guard" && sync --file-system . /etc/systemd/system
}

guard_disarm() {
    systemctl --quiet --no-reload disable "$guard"
    rm -f "/etc/systemd/system/$guard" guard.sh units
}

# The master restarts first, so that the agent is not touched if it fails.
units_restart() {
    while read -r unit; do
        systemctl reset-failed "$unit"
        timeout "$timeout_s" systemctl restart "$unit" </dev/null 2>/dev/null && continue
        echo "$unit does not start ($(systemctl show --value --property Result "$unit")); see journalctl -u $unit"
        return 1
    done <units
}

process_ids() { xargs systemctl show --value --property MainPID <units; }

verdict_await() {
    started=$(process_ids) deadline=$(($(now) + verdict_s))
    until has_verdict confirm; do
        [ "$(process_ids)" = "$started" ] || { echo "the new version has exited after its start" && return 1; }
        [ "$(now)" -lt "$deadline" ] || { echo "the leader has not seen the new version work within $verdict_s s" && return 1; }
        sleep 0.5
    done
}

roll_back() {
    why=$(last_output) version=''
    report running
    if { "${format}_restore" "$installed" && sync --file-system /usr/bin && units_restart; } >>output 2>&1 9>&-; then
        outcome="The host runs $(program_version) again"
    else
        outcome="The rollback has failed too; install $installed on the host, and restart Conclave: $(last_output)"
    fi
    rm -f "$new"
    guard_disarm
    fail "$why. $outcome"
}

# The file "units" marks an installation that has begun. The saved package must not be replaced from then on.
package_install() {
    format_find
    if [ ! -s units ] || [ ! -f "$new" ]; then
        package_fetch
        installed_save
        for unit in conclave-master conclave-agent; do
            ! systemctl --quiet is-active "$unit" || echo "$unit"
        done >units
        guard_arm 2>output || { guard_disarm; fail "cannot prepare the rollback: $(last_output)"; }
    fi
    { "${format}_install" "$new" && sync --file-system /usr/bin; } >output 2>&1 9>&- || roll_back
    units_restart >output 2>&1 9>&- || roll_back
    version=$(program_version)
    report awaits-verdict
    verdict_await >output || roll_back
    mv "$installed" "previous.$format" && mv "$new" "$installed"
    guard_disarm
}

# ---- the order ----

cd "$state" || exit 1
rm -f "$inbox/trigger"
exec 9>>lock
flock 9
read -r id work timeout_s sha256 <"$inbox/order" || exit 1
case $id$timeout_s$sha256 in *[!0-9a-f-]*) exit 1 ;; esac
if [ "$(head -n 1 result 2>/dev/null)" = "$id" ]; then
    case $work:$(sed -n 2p result) in run:* | reboot:* | *:succeeded | *:failed) exit 0 ;; esac
fi
report running || exit 1
[ ! -e /etc/conclave/no-operations ] || fail "the host has opted out of operations with /etc/conclave/no-operations"

case $work in
check) [ -z "$sha256" ] || package_check ;;
run) command_run ;;
install) package_install ;;
reboot)
    systemctl reboot >output 2>&1 || fail "the host does not reboot: $(last_output)"
    exit 0
    ;;
*) fail "this version does not know the step $work" ;;
esac
reboot_need_find
report succeeded
