/* SPDX-License-Identifier: Apache-2.0
 * An entry has one of these forms, and more lines may follow:
 *
 *    7: cs:Unconfigured
 *   30900: cs:SyncSource ro:Primary/Secondary ds:UpToDate/Inconsistent C r-----
 *       ns:1 nr:0 dw:0 dr:1 al:0 bm:0 lo:0 pe:0 ua:0 ap:0 ep:1 wo:f oos:2048
 *       [=>..................] sync'ed: 12.5% (2048/2340)K
 *
 * The protocol is a blank without a connection. The first flag is `s` while I/O is suspended. */
#include "agent/replicas/drbd_status.h"

#include <stdio.h>

#include "base/array.h"
#include "base/number.h"

#define LINE_BYTES 256

static bool begins(const char *text, const char *prefix) {
    return strncmp(text, prefix, strlen(prefix)) == 0;
}

static unsigned version_after(const char *text, const char *label) {
    static const char digits[] = "0123456789";
    uint64_t major, minor;
    if (!text || !begins(text, label)) return 0;
    text += strlen(label);
    text += strspn(text, " ");
    size_t len = strspn(text, digits);
    if (text[len] != '.' || !number_parse(text, len, 99, &major)) return 0;
    text += len + 1;
    return number_parse(text, strspn(text, digits), 99, &minor) ? (unsigned)(100 * major + minor) : 0;
}

unsigned drbd_status_version(const char *text) {
    return version_after(text, "version:");
}

unsigned drbd_status_core_version(const char *text) {
    return version_after(strstr(text, "core:"), "core:");
}

bool drbd_status_is_known(const char *text) {
    return drbd_status_version(text) == 804;
}

/* Takes the next line. Returns false if no whole one is left. */
static bool line_take(const char **text, char ret[LINE_BYTES]) {
    const char *end = strchr(*text, '\n');
    if (!end) return false;
    (void)snprintf(ret, LINE_BYTES, "%.*s", end - *text < LINE_BYTES ? (int)(end - *text) : LINE_BYTES - 1, *text);
    *text = end + 1;
    return true;
}

static bool number_after(const char *line, const char *label, uint64_t max, uint64_t *ret) {
    const char *at = strstr(line, label);
    if (!at) return false;
    at += strlen(label);
    at += strspn(at, " ");
    return number_parse(at, strspn(at, "0123456789"), max, ret);
}

static bool disk_read(const char *name, enum replica_disk *ret) {
    static const struct {
        const char *name;
        enum replica_disk disk;
    } disks[] = {{"Diskless", DISK_DISKLESS},   {"Failed", DISK_DISKLESS},       {"Attaching", DISK_UNKNOWN},
                 {"Negotiating", DISK_UNKNOWN}, {"DUnknown", DISK_UNKNOWN},      {"Inconsistent", DISK_INCONSISTENT},
                 {"Outdated", DISK_OUTDATED},   {"Consistent", DISK_CONSISTENT}, {"UpToDate", DISK_UP_TO_DATE}};
    for (size_t i = 0; i < ARRAY_SIZE(disks); i++) {
        if (strcmp(name, disks[i].name) != 0) continue;
        *ret = disks[i].disk;
        return true;
    }
    return false;
}

static void connection_read(const char *name, struct side_facts *f) {
    static const char *const resyncs[] = {"Sync", "PausedSync", "Ahead", "Behind"};
    f->resyncing = begins(name, "StartingSync") || begins(name, "WFBitMap") || begins(name, "WFSyncUUID");
    f->handshaking = f->resyncing || begins(name, "WFReportParams");
    for (size_t i = 0; i < ARRAY_SIZE(resyncs); i++)
        f->resyncing |= begins(name, resyncs[i]);
    f->verifying = begins(name, "Verify");
    if (f->resyncing || f->verifying || strcmp(name, "Connected") == 0)
        f->link = LINK_CONNECTED;
    else
        f->link = strcmp(name, "StandAlone") == 0 ? LINK_STANDALONE : LINK_CONNECTING;
}

static bool states_read(const char *line, struct side_facts *f) {
    char connection[24], role[24], peer_role[24], disk[24], peer_disk[24];
    const char *flags = strrchr(line, ' ');
    if (sscanf(line, "cs:%23s ro:%23[^/]/%23s ds:%23[^/]/%23s", connection, role, peer_role, disk, peer_disk) != 5 ||
        !flags || (flags[1] != 'r' && flags[1] != 's'))
        return false;
    connection_read(connection, f);
    f->primary = strcmp(role, "Primary") == 0;
    f->peer_primary = strcmp(peer_role, "Primary") == 0;
    f->suspended = flags[1] == 's';
    return disk_read(disk, &f->disk) && disk_read(peer_disk, &f->peer_disk);
}

static uint32_t counter_read(const char *line, const char *label) {
    uint64_t value = 0;
    return number_after(line, label, UINT32_MAX, &value) ? (uint32_t)value : 0;
}

static bool entry_read(const char *states, const char *rest, struct side_facts *f) {
    char line[LINE_BYTES];
    uint64_t kilobytes = 0, percent = 0;
    if (strcmp(states, "cs:Unconfigured") == 0) return true;
    if (!states_read(states, f) || !line_take(&rest, line) || !number_after(line, "oos:", UINT64_MAX >> 10, &kilobytes))
        return false;
    f->out_of_sync = kilobytes << 10;
    f->read_sectors = counter_read(line, "dr:") * 2;
    f->written_kb = counter_read(line, "dw:");
    f->received_kb = counter_read(line, "nr:");
    f->io.pending = counter_read(line, "ap:");
    f->io.at_disk = counter_read(line, "lo:");
    f->io.at_peer = counter_read(line, "pe:");
    if ((f->resyncing || f->verifying) && line_take(&rest, line))
        (void)number_after(line, f->verifying ? "verified:" : "sync'ed:", 100, &percent);
    f->percent = (uint32_t)percent;
    return true;
}

bool drbd_status_read(const char *text, uint32_t minor, struct side_facts *ret) {
    char line[LINE_BYTES], head[16];
    int head_len = snprintf(head, sizeof head, "%2u: ", (unsigned)minor);
    *ret = (struct side_facts){.disk = DISK_DISKLESS};
    while (line_take(&text, line)) {
        if (!begins(line, head)) continue;
        ret->exists = true;
        return entry_read(line + head_len, text, ret);
    }
    return *text == '\0';
}

enum statistic { READS = 0, WRITES = 4, WRITE_MS = 7, DISCARDS = 11 };

static bool statistics_parse(const char *text, uint64_t ret[DISCARDS + 1]) {
    for (size_t i = 0; i <= DISCARDS; i++) {
        text += strspn(text, " ");
        size_t len = strspn(text, "0123456789");
        if (!number_parse(text, len, UINT64_MAX / 4, &ret[i])) return false;
        text += len;
    }
    return true;
}

bool drbd_completed_requests(const char *text, uint64_t *ret) {
    uint64_t fields[DISCARDS + 1];
    if (!statistics_parse(text, fields)) return false;
    *ret = fields[READS] + fields[WRITES] + fields[DISCARDS];
    return true;
}

bool drbd_write_totals(const char *text, struct write_totals *ret) {
    uint64_t fields[DISCARDS + 1];
    if (!statistics_parse(text, fields)) return false;
    *ret = (struct write_totals){fields[WRITES], (uint32_t)fields[WRITE_MS]};
    return true;
}
