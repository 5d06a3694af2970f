/* SPDX-License-Identifier: Apache-2.0
 * The script lies among those that cloud-init runs at each boot, and deletes itself when the machine has joined. So a
 * reboot in the middle does no harm. It tries until it succeeds, because nobody is there to start it again. */
#include "cli/setup/user_data.h"

#include <ctype.h>
#include <inttypes.h>
#include <string.h>

#include "agent/instance_data.h"
#include "cli/term/print.h"

#define INDENT "      "

static const char *const script[] = {
    "export DEBIAN_FRONTEND=noninteractive",
    "say() { echo \"conclave-join: $*\" >&2; }",
    "",
    "retry() {",
    "    pause=2",
    "    until \"$1\"; do",
    "        say \"$1 has failed; next try in $pause s\"",
    "        sleep \"$pause\"",
    "        pause=$((pause < 30 ? 2 * pause : 60))",
    "    done",
    "}",
    "",
    "download() {",
    "    if command -v curl >/dev/null; then",
    "        curl -fsSLg --connect-timeout 20 --max-time 900 -o package \"$url\"",
    "    else",
    "        wget -nv --tries=1 --timeout=60 -O package \"$url\"",
    "    fi || return",
    "    found=$(sha256sum <package | cut -c1-64)",
    "    [ \"$found\" != \"$sha256\" ] || return 0",
    "    say \"the package is not installed, because its SHA-256 is $found instead of $sha256\"",
    "    return 1",
    "}",
    "",
    "installation() {",
    "    if [ \"$(head -c 7 package)\" = '!<arch>' ]; then",
    "        ln -f package conclave.deb",
    "        dpkg --configure -a",
    "        apt-get -q update",
    "        apt-get -qy -o DPkg::Lock::Timeout=300 --install-recommends install ./conclave.deb",
    "    elif [ \"$(od -An -N4 -tx1 package)\" = ' ed ab ee db' ]; then",
    "        ln -f package conclave.rpm",
    "        dnf -y install ./conclave.rpm",
    "    else",
    "        say \"$url is neither a .deb nor an .rpm: make new user data for one of those\"",
    "        exit 1",
    "    fi",
    "}",
    "",
    "# The token is on no command line.",
    "joining() {",
    "    for master in $masters; do",
    "        printf '%s\\n' \"$token\" | join_at \"$master\" && return",
    "    done",
    "}",
    "",
    "set -f",
    "work=$(mktemp -d -p /var/tmp) && chmod 755 \"$work\" && cd \"$work\" || exit",
    "trap 'rm -rf \"$work\"' EXIT",
    "retry download",
    "retry installation",
    "retry joining",
    "rm -f \"$0\"",
};

static bool names_tarball(const char *url) {
    static const char suffix[] = ".tar.gz";
    size_t len = strcspn(url, "?#"), suffix_len = sizeof suffix - 1;
    return len >= suffix_len && memcmp(url + len - suffix_len, suffix, suffix_len) == 0;
}

int package_source_check(const struct package_source *package, struct err *err) {
    const char *url = package->url, *sha256 = package->sha256;
    if (!url || !sha256)
        return err_set(err, ERR_INVALID,
                       "--cloud-init requires --package-url and --package-sha256 for the .deb or .rpm");
    size_t scheme = !strncmp(url, "https://", 8) ? 8 : !strncmp(url, "http://", 7) ? 7 : 0;
    if (!scheme || !url[scheme] || text_has_control(url) || strchr(url, ' '))
        return err_set(err, ERR_INVALID, "--package-url: expected an http:// or https:// URL without spaces");
    if (names_tarball(url))
        return err_set(err, ERR_INVALID, "--package-url: tarballs are not supported; specify a .deb or .rpm package");
    if (strlen(sha256) != 64 || strspn(sha256, "0123456789abcdefABCDEF") != 64)
        return err_set(err, ERR_INVALID, "--package-sha256: must be a SHA-256 checksum (64 hexadecimal digits)");
    return 0;
}

static void variables_print(const Conclave__Join__Token *token, const struct package_source *package, struct buf *ret) {
    (void)buf_append_str(ret, INDENT "url=");
    shell_word_append(ret, package->url);
    (void)buf_append_str(ret, "\n" INDENT "sha256=");
    for (const char *digit = package->sha256; *digit; digit++)
        (void)buf_append_byte(ret, (uint8_t)tolower((uint8_t)*digit));
    (void)buf_append_str(ret, "\n" INDENT "masters=");
    shell_word_append(ret, token->n_hosts ? token->hosts[0] : token->host);
    for (size_t i = 1; i < token->n_hosts; i++) {
        (void)buf_append_str(ret, "\\ ");
        shell_word_append(ret, token->hosts[i]);
    }
    (void)buf_append_str(ret, "\n" INDENT "token=");
    shell_word_append(ret, token->token);
    (void)buf_append_byte(ret, '\n');
}

void user_data_print(const Conclave__Join__Token *token, const struct package_source *package,
                     const struct agent_overrides *overrides, struct buf *ret) {
    char until[32];
    (void)buf_printf(ret,
                     "#cloud-config\n"
                     "# Makes a new machine an agent of Conclave. Keep this secret: it has join token %" PRIu64
                     ", which ends at %.16sZ.\n"
                     "bootcmd:\n"
                     "  # Some data sources copy the user data into this file, which every task could read.\n"
                     "  - 'f=" INSTANCE_DATA_PATH "; if grep -qs cvj_ $f; then chmod 600 $f; fi'\n"
                     "write_files:\n"
                     "  - path: /var/lib/cloud/scripts/per-boot/conclave-join\n"
                     "    permissions: '0700'\n"
                     "    content: |\n" INDENT "#!/bin/sh\n",
                     token->id, wall_text(token->expires_wall_ms, until));
    variables_print(token, package, ret);
    (void)buf_append_str(ret, INDENT "join_at() { conclave join --agent");
    agent_overrides_print(overrides, ret);
    (void)buf_append_str(ret, " \"$1\" -; }\n\n");
    for (size_t i = 0; i < sizeof script / sizeof *script; i++)
        (void)buf_printf(ret, "%s%s\n", *script[i] ? INDENT : "", script[i]);
}
