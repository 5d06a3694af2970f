/* SPDX-License-Identifier: Apache-2.0
 * conclave log ls|show|verify lists commands, shows one in full, and checks a data directory. */
#include <inttypes.h>
#include <stdio.h>

#include "cli/term/interrupt.h"
#include "cli/log/context.h"
#include "cli/log/lookup.h"
#include "cli/log/rows.h"
#include "cli/log/source.h"
#include "conclave/admin.pb-c.h"
#include "consensus/log/disk_file.h"
#include "consensus/log/verify.h"

#define LOG_LS_DEFAULT 1000

struct ls {
    struct log_rows rows;
    uint64_t left;
};

static bool on_ls_item(void *ctx, const struct log_item *item) {
    struct ls *ls = ctx;
    log_rows_item(&ls->rows, item);
    return --ls->left > 0;
}

CLI_COMMAND("log", "ls", log_ls_main, .help = "list logged commands from a cluster, data directory or export",
            .about =
                "The log includes rejected commands; use conclave events to see the changes that were applied.\nIn a "
                "development cluster, conclave dev sends empty config_set commands to measure the recovery time.");
int log_ls_main(int argc, char **argv) {
    struct options o = {0};
    struct log_filter filter = {0};
    uint64_t limit = LOG_LS_DEFAULT;
    bool describe = false;
    const struct flag table[] = {
        OPTION_FLAGS(o),
        LOG_SOURCE_FLAGS(o),
        LOG_FILTER_FLAGS(filter),
        LOG_DESCRIBE_FLAG(describe),
        {"limit", FLAG_U64, &limit, 1, UINT64_MAX, false, "N", "show at most N rows (default: 1000)"},
        {0}};
    struct err err = {0};
    struct log_source *source = NULL;
    int rest, code;
    if (options_parse(table, &o, argc, argv, &rest, &code)) return code;
    struct ls ls = {.left = limit};
    interrupt_catch();
    int rc = log_open(&o, &filter, &source, &err);
    if (rc) return fail(&err);
    log_rows_begin(&ls.rows, o.output, false, describe, filter.context);
    rc = log_source_walk(source, &filter, on_ls_item, &ls, &err);
    log_rows_end(&ls.rows);
    log_close(source, &filter);
    if (rc) return fail(&err);
    if (!ls.rows.shown && log_filter_has_topic(&filter) && o.output == OUTPUT_TABLE && !interrupted())
        fprintf(stderr,
                "conclave: note: no matching commands; check the name with conclave ps, batch ls or volume ls\n");
    return interrupted() ? EXIT_INTERRUPTED : 0;
}

struct show {
    struct log_context *context; /* NULL: only JSON is shown */
    size_t shown;
};

static bool on_show_item(void *ctx, const struct log_item *item) {
    struct show *show = ctx;
    struct buf line;
    buf_init(&line, 64u << 20);
    if (log_item_json(item, &line) == 0) {
        (void)fwrite(line.data, 1, line.len, stdout);
        (void)putchar('\n');
        if (show->context) log_sentences_print(show->context, item);
        show->shown++;
    }
    buf_done(&line);
    return true;
}

CLI_COMMAND("log", "show", log_show_main, "INDEX[.N]", .help = "show details of a log entry or command");
int log_show_main(int argc, char **argv) {
    struct options o = {0};
    struct log_filter filter = {0};
    bool describe = false;
    const struct flag table[] = {OPTION_FLAGS(o), LOG_SOURCE_FLAGS(o), LOG_DESCRIBE_FLAG(describe), {0}};
    struct err err = {0};
    struct log_source *source = NULL;
    int rest, code;
    if (options_parse(table, &o, argc, argv, &rest, &code)) return code;
    filter.from_text = filter.to_text = argv[rest];
    struct log_position position;
    int rc = log_position_parse(argv[rest], &position, &err);
    if (rc == 0) rc = log_open(&o, &filter, &source, &err);
    if (rc) return fail(&err);
    struct log_range range = *log_source_range(source);
    struct show show = {.context = log_describes(o.output, describe) ? filter.context : NULL};
    if (show.context) log_context_describe(show.context);
    rc = log_source_walk(source, &filter, on_show_item, &show, &err);
    if (rc == 0 && show.shown == 0 && position.index > range.last) rc = log_source_damage(source, &err);
    log_close(source, &filter);
    if (rc) return fail(&err);
    if (show.shown) return 0;
    if (range.first > range.last)
        fprintf(stderr, "conclave: position %.40s not found: this log has no entries\n", argv[rest]);
    else
        fprintf(stderr, "conclave: position %.40s not found: this log has entries %" PRIu64 " to %" PRIu64 "\n",
                argv[rest], range.first, range.last);
    return 1;
}

static void verify_print(const struct verify_report *r, const char *dir) {
    if (r->n_faults && r->faults[0].remedy == fault_remedy_version) {
        printf("%s: OF ANOTHER VERSION\n  %s\n", dir, r->faults[0].text);
        return;
    }
    printf("%s: %s\n", dir, r->ok ? "every checksum is correct" : "DAMAGED");
    printf("  entries %" PRIu64 "-%" PRIu64 ", %" PRIu64 " groups in %" PRIu64 " segments, term %" PRIu64
           ", snapshot at %" PRIu64 "\n",
           r->first, r->last, r->groups, r->segments, r->term, r->snapshot_index);
    if (r->torn_bytes)
        printf("  %" PRIu64 " bytes of an unfinished write at the end; the master removes them at its next start\n",
               r->torn_bytes);
    for (size_t i = 0; i < r->n_faults; i++)
        printf("  %s at byte %" PRIu64 ": %s: %s\n    remedy: %s\n", r->faults[i].file, r->faults[i].offset,
               r->faults[i].kind, r->faults[i].text, r->faults[i].remedy);
    if (r->faults_total > r->n_faults) printf("  and %zu more\n", r->faults_total - r->n_faults);
}

static void verify_print_json(const struct verify_report *r, const char *dir) {
    Conclave__Admin__LogFault rows[VERIFY_FAULTS_MAX], *pointers[VERIFY_FAULTS_MAX];
    Conclave__Admin__VerifyReport out = CONCLAVE__ADMIN__VERIFY_REPORT__INIT;
    out.ok = r->ok;
    out.first = r->first;
    out.last = r->last;
    out.groups = r->groups;
    out.torn_bytes = r->torn_bytes;
    out.dir = (char *)dir;
    out.has_term = out.has_snapshot = 1;
    out.term = r->term;
    out.snapshot = r->snapshot_index;
    out.faults = pointers;
    for (size_t i = 0; i < r->n_faults; i++) {
        rows[i] = (Conclave__Admin__LogFault)CONCLAVE__ADMIN__LOG_FAULT__INIT;
        rows[i].file = (char *)r->faults[i].file;
        rows[i].offset = r->faults[i].offset;
        rows[i].kind = (char *)r->faults[i].kind;
        rows[i].remedy = (char *)r->faults[i].remedy;
        rows[i].text = (char *)r->faults[i].text;
        pointers[out.n_faults++] = &rows[i];
    }
    print_row(&out.base);
}

CLI_COMMAND("log", "verify", log_verify_main, .help = "verify the checksums in a data directory");
int log_verify_main(int argc, char **argv) {
    struct options o = {0};
    const struct flag table[] = {
        OPTION_FLAGS(o),
        {"data-dir", FLAG_STRING, &o.data_dir, 0, 0, true, "DIR", "data directory of a running or stopped master"},
        {0}};
    static struct verify_report report;
    struct err err = {0};
    struct disk *disk = NULL;
    int rest, code;
    if (options_parse(table, &o, argc, argv, &rest, &code)) return code;
    int rc = disk_file_open_readonly(o.data_dir, &disk, &err);
    if (rc) return fail(&err);
    rc = verify_run(disk, true, &report, &err);
    disk_close(disk);
    if (rc == ERR_INCOMPATIBLE) {
        report = (struct verify_report){.first = 1, .n_faults = 1, .faults_total = 1};
        fault_set(&report.faults[0], IDENTITY_FILE, 0, "version", fault_remedy_version, "%s", err.text);
        rc = 0;
    }
    if (rc == 0 && report.pristine) /* a directory that was named by mistake must not pass for an intact one */
        rc = err_set(&err, ERR_NOT_FOUND, "%.150s contains no master data; set --data-dir to a master's data directory",
                     o.data_dir);
    if (rc) return fail(&err);
    if (o.output == OUTPUT_TABLE)
        verify_print(&report, o.data_dir);
    else
        verify_print_json(&report, o.data_dir);
    return report.ok ? 0 : EXIT_BAD_DATA;
}
