/* SPDX-License-Identifier: Apache-2.0
 * conclave log export writes entries to a file, for other programs and for commands with --export. */
#include <errno.h>
#include <inttypes.h>
#include <stdio.h>
#include <string.h>
#include <sys/stat.h>
#include <unistd.h>

#include "base/rng.h"
#include "cli/log/export_file.h"
#include "cli/term/interrupt.h"
#include "cli/log/lookup.h"
#include "cli/log/redact.h"
#include "cli/log/source.h"
#include "consensus/log/entry.h"

struct export {
    struct export_writer *writer;
    char salt[37]; /* "": nothing is redacted */
    struct err *err;
    int rc;
};

static bool on_entry(void *ctx, uint64_t index, uint64_t term, int type, const uint8_t *data, size_t len) {
    struct export *e = ctx;
    struct buf redacted;
    if (interrupted()) return false;
    if (!*e->salt || type != LOG_ENTRY_COMMANDS) return export_entry(e->writer, index, term, type, data, len);
    buf_init(&redacted, ENTRY_ENCODED_MAX);
    e->rc = log_redact_entry(e->salt, index, data, len, &redacted, e->err);
    bool written = e->rc == 0 && export_entry(e->writer, index, term, type, redacted.data, redacted.len);
    buf_done(&redacted);
    return written;
}

static int export_to(struct log_source *source, const struct log_filter *filter, FILE *out, struct err *err) {
    struct export_writer w;
    struct export_header header = {0};
    const struct log_range *range = log_source_range(source);
    header.first = filter->from.index > range->first ? filter->from.index : range->first;
    header.last = filter->to.index < range->last ? filter->to.index : range->last;
    if (range->first > range->last && !log_source_damage(source, NULL))
        return err_set(err, ERR_NOT_FOUND, "this log has no entries");
    if (header.first > header.last) {
        int damage = log_source_damage(source, err);
        return damage ? damage
                      : err_set(err, ERR_NOT_FOUND,
                                "no entries match --from and --to: this log has entries %" PRIu64 " to %" PRIu64,
                                range->first, range->last);
    }
    int rc = log_source_cluster_id(source, header.cluster_id, err);
    if (rc == 0 && filter->redact) rc = log_source_current(source, err);
    if (rc) return rc;
    export_begin(&w, out, &header);
    struct export e = {.writer = &w, .err = err};
    if (filter->redact) random_uuid(e.salt);
    /* The walk goes to what was asked for, not to what can be read, so that it reports damage. */
    rc = log_source_entries(source, header.first, filter->to.index, on_entry, &e, err);
    if (rc == 0) rc = e.rc;
    uint64_t written = w.entries;
    if (rc || interrupted()) { /* without its last line the file does not pass for a whole one */
        buf_done(&w.line);
        return rc;
    }
    rc = export_end(&w, err);
    if (rc == 0 && written != header.last - header.first + 1)
        rc = err_set(err, ERR_IO, "incomplete export: only %" PRIu64 " entries were written; try again", written);
    return rc;
}

/* Writes to stdout for "-", or else to a file that appears only when it is whole. */
static int export_file(struct log_source *source, const struct log_filter *filter, const char *path, struct err *err) {
    char temporary[4096];
    if (!strcmp(path, "-")) return export_to(source, filter, stdout, err);
    if (snprintf(temporary, sizeof temporary, "%s.tmp-%d", path, (int)getpid()) >= (int)sizeof temporary)
        return err_set(err, ERR_INVALID, "the file name is too long");
    if (access(path, F_OK) == 0)
        return err_set(err, ERR_EXISTS, "%.160s already exists: remove it, or specify a different name", path);
    (void)umask(077); /* the log has the environments of tasks */
    FILE *out = fopen(temporary, "wxe");
    if (!out) return err_sys(err, errno, "making %.160s", temporary);
    int rc = export_to(source, filter, out, err);
    if (rc == 0 && !interrupted() && fsync(fileno(out)) != 0) rc = err_sys(err, errno, "writing %.160s", path);
    if (fclose(out) != 0 && rc == 0) rc = err_sys(err, errno, "writing %.160s", path);
    if (rc == 0 && !interrupted() && rename(temporary, path) != 0) rc = err_sys(err, errno, "making %.160s", path);
    if (rc || interrupted()) (void)unlink(temporary);
    return rc;
}

CLI_COMMAND("log", "export", log_export_main, "FILE", .help = "export log entries to a JSON Lines file",
            .about = "Use - as FILE for standard output.");
int log_export_main(int argc, char **argv) {
    struct options o = {0};
    struct log_filter filter = {.recent = true};
    const struct flag table[] = {
        OPTION_FLAGS(o),
        LOG_SOURCE_FLAGS(o),
        {"from", FLAG_STRING, &filter.from_text, 0, 64, false, "INDEX", "first entry to export"},
        {"to", FLAG_STRING, &filter.to_text, 0, 64, false, "INDEX", "last entry to export"},
        {"redact", FLAG_BOOL, &filter.redact, 0, 0, false, "",
         "omit commands, environment variables, labels, messages and hashes"},
        {0}};
    struct err err = {0};
    struct log_source *source = NULL;
    int rest, code;
    if (options_parse(table, &o, argc, argv, &rest, &code)) return code;
    interrupt_catch();
    int rc = log_open(&o, &filter, &source, &err);
    if (rc == 0 && (!filter.from.whole || !filter.to.whole))
        rc = err_set(&err, ERR_INVALID, "--from and --to must be INDEX, not INDEX.N: only whole entries are exported");
    if (rc == 0) rc = export_file(source, &filter, argv[rest], &err);
    log_close(source, &filter);
    if (rc) return fail(&err);
    return interrupted() ? EXIT_INTERRUPTED : 0;
}
