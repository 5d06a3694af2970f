/* SPDX-License-Identifier: Apache-2.0
 * conclave snapshot save|ls|inspect|verify backs the cluster up, and reads snapshots. */
#include <inttypes.h>
#include <stdio.h>
#include <string.h>

#include "base/clock.h"
#include "cli/backup/dropped.h"
#include "cli/backup/secret_key.h"
#include "cli/backup/snapshot_info.h"
#include "cli/log/replay.h"
#include "cli/log/snapshot_fetch.h"
#include "cli/term/interrupt.h"
#include "cli/term/list.h"
#include "cli/term/print.h"
#include "conclave/tools.pb-c.h"
#include "scheduler/state/keys/retired_values.h"

#define CATCH_UP_TRIES 100 /* while the master that answers has not reached the position */
#define CATCH_UP_MS    50

static void info_out(const struct options *o, const struct snapshot_info *info) {
    if (o->output == OUTPUT_TABLE)
        snapshot_info_print(info);
    else
        print_row(&info->message.base);
}

/* ---- save ---- */

/* Refuses a damaged log unless --before-damage is given, because the back-up then lacks what comes after the damage. */
static int damage_accept(const struct log_source *source, bool before_damage, struct err *err) {
    int rc = log_source_damage(source, err);
    if (rc == 0 || !before_damage) return rc;
    if (log_source_range(source)->last == 0)
        return err_wrap(err, "the beginning of the log is corrupt; use another data directory or backup");
    fprintf(stderr, "conclave: note: the backup excludes everything after the damaged part of the log: %s\n",
            err->text);
    return 0;
}

/* Finds a position that is not before anything acknowledged so far. Of running masters, the leader knows it, after it
 * has asked a majority. */
static int position_find(const struct options *o, bool before_damage, struct log_source **source, uint64_t *ret,
                         struct err *err) {
    uint64_t node = 0;
    *ret = 0;
    int rc = o->data_dir ? 0 : read_index_fetch(o, ret, &node, err);
    if (rc == 0) rc = log_source_open(o, source, err);
    if (rc == 0) rc = damage_accept(*source, before_damage, err);
    if (rc == 0 && o->data_dir) *ret = log_source_range(*source)->last;
    for (int i = 0; rc == 0 && log_source_range(*source)->last < *ret && !interrupted(); i++) {
        if (i == CATCH_UP_TRIES)
            return err_set(err, ERR_TIMEOUT, "the master has not caught up to log entry %" PRIu64 " yet: try again",
                           *ret);
        interrupt_sleep_ms(CATCH_UP_MS);
        rc = log_source_refresh(*source, err);
    }
    return rc;
}

/* The cluster is newer than this program, which therefore cannot replay its log. So a master writes the snapshot. */
static int save_unread(const struct options *o, uint64_t position, const uint8_t cluster[16], const char *file,
                       struct err *err) {
    struct archive archive = {0};
    struct snapshot_info info;
    uint64_t size = 0;
    int rc = snapshot_fetch_fresh(o, position, &archive, err);
    if (rc == 0) rc = archive_file_write(file, cluster, &archive, &size, err);
    if (rc == 0) {
        fprintf(stderr, "conclave: note: only the backup's checksums were verified because the cluster is newer than "
                        "this binary; to verify the contents, use the cluster's version of conclave snapshot verify\n");
        snapshot_info_make(&info, file, size, cluster, &archive, NULL);
        info_out(o, &info);
    }
    archive_done(&archive);
    return rc;
}

static void erased_values_note(const struct state *state) {
    const size_t count = erased_values_count(state);
    if (count)
        fprintf(stderr,
                "conclave: note: a later key rotation has erased %zu secrets and other encrypted values of this "
                "state. After a restore, set them again, or use a backup from that time instead\n",
                count);
}

/* Writes the replayed state. If `earlier` is its position, the output also lists what the log contains after it. */
static int replay_save(const struct options *o, const struct replay *replay, const uint8_t cluster[16],
                       const struct log_position *earlier, const char *file, struct err *err) {
    struct archive archive = replay->before;
    struct snapshot_info info;
    struct arena arena;
    uint64_t size = 0;
    archive.index = replay->index;
    archive.term = replay->term;
    int rc = snapshot_state_pack(replay->state, &archive, err);
    if (rc == 0) rc = archive_file_write(file, cluster, &archive, &size, err);
    if (rc == 0) {
        arena_init(&arena, SIZE_MAX / 2);
        snapshot_info_make(&info, file, size, cluster, &archive, replay->state);
        if (earlier) info.message.dropped = dropped_find(replay, earlier, &arena);
        info_out(o, &info);
        if (earlier && o->output == OUTPUT_TABLE) dropped_print(info.message.dropped);
        secret_key_remind(replay->state);
        erased_values_note(replay->state);
        arena_done(&arena);
    }
    archive_done(&archive);
    return rc;
}

static int save_earlier(const struct options *o, const char *index, const char *file, struct err *err) {
    struct log_source *source = NULL;
    struct replay replay = {0};
    struct moment at;
    uint8_t cluster[16];
    int rc = moment_parse(index, clock_wall_ms(), &at, err);
    if (rc == 0) rc = replay_at_moment(o, &at, &source, &replay, err);
    if (rc == 0 && state_leader(replay.state)->index == 0)
        rc = err_set(err, ERR_NOT_FOUND,
                     "--index %s is before the cluster's first change; find a position with conclave log ls", index);
    if (rc == 0) rc = log_source_cluster_id(source, cluster, err);
    if (rc == 0) rc = replay_save(o, &replay, cluster, &at.position, file, err);
    replay_done(&replay);
    log_source_close(source);
    return rc;
}

static int save(const struct options *o, bool before_damage, const char *file, struct err *err) {
    struct log_source *source = NULL;
    struct replay replay = {0};
    uint8_t cluster[16];
    uint64_t position;
    int rc = position_find(o, before_damage, &source, &position, err);
    const struct log_position at = {.index = position, .whole = true};
    if (rc == 0) rc = log_source_cluster_id(source, cluster, err);
    if (rc == 0) {
        rc = replay_at(source, &at, &replay, err);
        if (rc == ERR_INCOMPATIBLE && log_source_live(source)) {
            rc = save_unread(log_source_options(source), position, cluster, file, err);
            log_source_close(source);
            return rc;
        }
    }
    if (rc == 0) rc = replay_save(o, &replay, cluster, NULL, file, err);
    if (rc == ERR_NO_QUORUM) (void)err_wrap(err, "to create a backup now, use --data-dir DIR on a master's host");
    replay_done(&replay);
    log_source_close(source);
    return rc;
}

CLI_COMMAND("snapshot", "save", snapshot_save_main, "FILE", .help = "back up the cluster to a file",
            .about = "The backup includes all changes acknowledged so far. With --index, it contains an earlier state, "
                     "and the command lists what a restore would drop.",
            .like = "backup save",
            .examples = "conclave snapshot save cluster.backup\nconclave snapshot save earlier.backup --index 30m\n");
int snapshot_save_main(int argc, char **argv) {
    struct options o = {0};
    bool before_damage = false;
    const char *index = NULL;
    const struct flag table[] = {
        OPTION_FLAGS(o),
        {"data-dir", FLAG_STRING, &o.data_dir, 0, 0, false, "DIR",
         "back up this data directory, including entries that may be uncommitted"},
        {"before-damage", FLAG_BOOL, &before_damage, 0, 0, false, "",
         "back up a damaged log up to the first error; later entries are lost"},
        {"index", FLAG_STRING, &index, 1, 64, false, "MOMENT",
         "save the state as of a log position (INDEX[.N]), a UTC time, or a relative time such as 3h"},
        {0}};
    struct err err = {0};
    int rest, code;
    if (options_parse(table, &o, argc, argv, &rest, &code)) return code;
    interrupt_catch();
    int rc;
    if (!strcmp(argv[rest], "-"))
        rc = err_set(&err, ERR_INVALID, "cannot write a backup to standard output: specify a file");
    else if (index)
        rc = save_earlier(&o, index, argv[rest], &err);
    else
        rc = save(&o, before_damage, argv[rest], &err);
    if (interrupted()) return EXIT_INTERRUPTED;
    return rc ? fail(&err) : 0;
}

/* ---- ls ---- */

static void rows_out(const struct options *o, struct archive_row *rows, size_t n) {
    static const struct column columns[] = {{"FILE", .field = "file"},
                                            {"ENTRY", .field = "index"},
                                            {"TERM", .field = "term"},
                                            {"BYTES", .field = "bytes"},
                                            {0}};
    Conclave__Tools__SnapshotFile files[ARCHIVE_DIRECTORY_FILES], *pointers[ARCHIVE_DIRECTORY_FILES];
    for (size_t i = 0; i < n; i++) {
        conclave__tools__snapshot_file__init(&files[i]);
        files[i].index = rows[i].index;
        files[i].term = rows[i].term;
        files[i].bytes = rows[i].bytes;
        files[i].file = rows[i].name;
        pointers[i] = &files[i];
    }
    list_print(o->output, columns, pointers, n, NULL);
}

CLI_COMMAND("snapshot", "ls", snapshot_ls_main, .help = "list the snapshots in a data directory or on a master");
int snapshot_ls_main(int argc, char **argv) {
    struct options o = {0};
    const struct flag table[] = {OPTION_FLAGS(o),
                                 {"data-dir", FLAG_STRING, &o.data_dir, 0, 0, false, "DIR",
                                  "read a master's data directory instead of querying the cluster"},
                                 {0}};
    struct err err = {0};
    struct archive_row rows[ARCHIVE_DIRECTORY_FILES];
    struct log_source *source = NULL;
    size_t n = 0, master = 0;
    int rest, code;
    if (options_parse(table, &o, argc, argv, &rest, &code)) return code;
    int rc = log_source_open(&o, &source, &err);
    if (rc == 0) rc = replay_snapshots(source, rows, &n, &master, &err);
    if (rc == 0) {
        if (o.output == OUTPUT_TABLE && log_source_live(source))
            printf("of %s\n", log_source_options(source)->masters[master]);
        rows_out(&o, rows, n);
    }
    log_source_close(source);
    return rc ? fail(&err) : 0;
}

/* ---- inspect, verify ---- */

static void verdict_out(const struct options *o, const char *file, const struct fault *fault, const struct err *err,
                        struct snapshot_info *info) {
    Conclave__Tools__SnapshotVerdict v = CONCLAVE__TOOLS__SNAPSHOT_VERDICT__INIT;
    bool other_version = !info && err->code == ERR_INCOMPATIBLE;
    v.ok = info != NULL;
    v.file = (char *)(uintptr_t)file;
    if (info) {
        info->message.has_ok = 1;
        info->message.ok = 1;
        v.info = &info->message;
    } else {
        v.has_offset = 1;
        v.offset = fault->offset;
        v.text = (char *)(uintptr_t)(fault->kind ? fault->text : err->text);
        v.remedy = (char *)(uintptr_t)(other_version   ? fault_remedy_version
                                       : fault->remedy ? fault->remedy
                                                       : fault_remedy_copy);
    }
    if (o->output != OUTPUT_TABLE) {
        print_row(&v.base);
    } else if (info) {
        snapshot_info_print(info);
        printf("  every checksum, every record, every invariant and the hash are correct\n");
    } else if (other_version) {
        print_plain(file);
        printf(": OF ANOTHER VERSION\n  %s\n", v.text);
    } else {
        print_plain(file);
        printf(": DAMAGED\n  at byte %" PRIu64 ": %s\n    remedy: %s\n", v.offset, v.text, v.remedy);
    }
}

static int inspect(int argc, char **argv, bool verdict) {
    struct options o = {0};
    const struct flag table[] = {OPTION_FLAGS(o), {0}};
    struct err err = {0};
    struct archive archive = {0};
    struct state *state = NULL;
    struct fault fault = {0};
    struct snapshot_info info;
    uint8_t cluster[16];
    uint64_t bytes = 0;
    int rest, code;
    if (options_parse(table, &o, argc, argv, &rest, &code)) return code;
    int rc = snapshot_open(argv[rest], cluster, &archive, &state, &bytes, &fault, &err);
    if (rc == 0) {
        snapshot_info_make(&info, argv[rest], bytes, cluster, &archive, state);
        if (verdict)
            verdict_out(&o, argv[rest], &fault, &err, &info);
        else
            info_out(&o, &info);
        state_free(state);
        archive_done(&archive);
        return 0;
    }
    if (!verdict || (rc != ERR_CORRUPT && rc != ERR_INCOMPATIBLE)) return fail(&err);
    verdict_out(&o, argv[rest], &fault, &err, NULL);
    return EXIT_BAD_DATA;
}

CLI_COMMAND("snapshot", "inspect", snapshot_inspect_main, "FILE", .help = "show the contents of a snapshot file");
int snapshot_inspect_main(int argc, char **argv) {
    return inspect(argc, argv, false);
}

CLI_COMMAND("snapshot", "verify", snapshot_verify_main, "FILE", .help = "verify the integrity of a snapshot file",
            .about = "Exits with 4 if the file is damaged.");
int snapshot_verify_main(int argc, char **argv) {
    return inspect(argc, argv, true);
}
