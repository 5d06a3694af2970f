/* SPDX-License-Identifier: Apache-2.0
 * conclave volume save. A file gets its name only when it is whole and on the disk. A pipe gets the blocks that end a
 * tar only then, and after a failure something that every reader of tars refuses. */
#include <errno.h>
#include <fcntl.h>
#include <libgen.h>
#include <limits.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/stat.h>
#include <unistd.h>

#include "base/check.h"
#include "base/clock.h"
#include "cli/client/api.h"
#include "cli/service/points/client.h"
#include "cli/term/interrupt.h"
#include "cli/term/print.h"
#include "cli/volume/transfer.h"
#include "wire/volume_stream.h"

#define PIECE_BYTES   65536
#define TAR_END_BYTES 1024

struct save {
    struct service_client client;
    struct volume_query query;
    bool live, snapshot;
    uint64_t max_pause_ms;
    const char *from;
    const PointRow *point; /* that is saved instead of the volume, or NULL */
    const char *file;
    char path[PATH_MAX], partial[PATH_MAX + 32]; /* "": it writes to a pipe or a device */
    FILE *out;
    int sys; /* of a write that has failed */
    bool begun;
    struct volume_reader reader;
    struct buf held;
    struct progress progress;
    uint8_t piece[VOLUME_END_BYTES + PIECE_BYTES];
};

/* ---- the output ---- */

static int output_open(struct save *s, struct err *err) {
    struct stat st;
    if (strcmp(s->file, "-") == 0) {
        s->out = stdout;
    } else if (stat(s->file, &st) == 0 && !S_ISREG(st.st_mode)) {
        s->out = fopen(s->file, "we");
    } else {
        if (!realpath(s->file, s->path)) (void)snprintf(s->path, sizeof s->path, "%s", s->file);
        (void)snprintf(s->partial, sizeof s->partial, "%s.partial-XXXXXX", s->path);
        int fd = mkostemp(s->partial, O_CLOEXEC);
        s->out = fd < 0 ? NULL : fdopen(fd, "w");
    }
    if (!s->out) return err_sys(err, errno, "cannot write %.150s", s->file);
    if (isatty(fileno(s->out)))
        return err_set(err, ERR_INVALID, "cannot write a tar archive to a terminal: specify a file or use a pipe");
    return 0;
}

static bool output_put(struct save *s, size_t len) {
    if (len && fwrite(s->held.data, 1, len, s->out) != len) s->sys = errno;
    buf_consume(&s->held, len);
    return s->sys == 0;
}

static int output_finish(struct save *s, struct err *err) {
    char directory[sizeof s->path];
    bool is_file = *s->partial != '\0';
    if (!output_put(s, s->held.len) || fflush(s->out) != 0 ||
        (is_file && (fsync(fileno(s->out)) != 0 || rename(s->partial, s->path) != 0)))
        return err_sys(err, errno, "cannot write %.150s", s->file);
    if (!is_file) return 0;
    int fd = open(dirname(memcpy(directory, s->path, sizeof directory)), O_RDONLY | O_DIRECTORY | O_CLOEXEC);
    int rc = fd < 0 || fsync(fd) == 0 ? 0 : err_sys(err, errno, "cannot sync the parent directory of %.150s", s->file);
    if (fd >= 0) (void)close(fd);
    return rc;
}

/* GNU tar takes an archive that ends between two entries for whole, but no tar with these bytes at its end. */
static void output_spoil(struct save *s) {
    if (*s->partial) (void)unlink(s->partial);
    for (int i = 0; !*s->partial && s->begun && i < 256; i++)
        (void)fputs("\nconclave: this archive is not whole\n", s->out);
}

/* ---- the stream ---- */

static bool on_data(void *ctx, const uint8_t *data, size_t len) {
    struct save *s = ctx;
    s->begun = true;
    for (size_t n; len > 0; data += n, len -= n) {
        const uint8_t *tar;
        n = len < PIECE_BYTES ? len : PIECE_BYTES;
        memcpy(s->piece + VOLUME_END_BYTES, data, n);
        size_t tar_len = volume_reader_take(&s->reader, s->piece, n, &tar);
        CHECK(buf_append(&s->held, tar, tar_len) == 0);
        if (s->held.len > TAR_END_BYTES && !output_put(s, s->held.len - TAR_END_BYTES)) return false;
    }
    progress_show(&s->progress, s->reader.bytes);
    return true;
}

/* Another master is asked only as long as nothing has been written. */
static int stream_get(struct save *s, const VolumeRow *v, struct err *err) {
    const struct options *o = &s->client.o;
    const struct api_call *call = API(export_volume, NULL, .agent = v->agent_id, .role = v->role, .name = v->name,
                                      .while_in_use = s->live, .point = s->point ? s->point->id : NULL);
    /* A follower may not know a new snapshot yet. */
    const struct request how = {.timeout_ms = TRANSFER_SILENCE_MS, .headers = {s->point ? READ_LINEARIZABLE : NULL}};
    struct api_encoded encoded = api_encode(call, &how);
    int rc = ERR_CLOSED;
    for (size_t i = 0; i < o->master_count && !s->begun && !interrupted(); i++) {
        rc = client_bytes(o->masters[i], &encoded.request, on_data, s, err);
        if (rc != ERR_CLOSED && rc != ERR_TIMEOUT && rc != ERR_NO_QUORUM) break;
    }
    api_encoded_done(&encoded);
    progress_clear(&s->progress);
    if (s->sys) return err_sys(err, s->sys, "cannot write %.150s", s->file);
    if (rc && !s->begun) return rc;
    if (volume_reader_end(&s->reader, err) == 0) return 0;
    err->code = ERR_IO;
    return err_wrap(err, "cannot save %.40s from %.40s", v->name, v->machine);
}

static void stream_begin(struct save *s, const VolumeRow *v, const char *verb) {
    CHECK(volume_reader_init(&s->reader) == 0);
    buf_init(&s->held, TAR_END_BYTES + PIECE_BYTES);
    s->progress = (struct progress){.name = v->name, .verb = verb, .total = v->bytes, .begun_ms = clock_mono_ms()};
}

int volume_download(const struct options *o, const VolumeRow *volume, FILE *out, struct err *err) {
    struct save s = {.client.o = *o, .file = "the archive", .out = out};
    stream_begin(&s, volume, "copied");
    int rc = stream_get(&s, volume, err);
    if (rc == 0) rc = output_finish(&s, err);
    buf_done(&s.held);
    volume_reader_done(&s.reader);
    return rc;
}

static void saved_tell(const struct save *s, const VolumeRow *v) {
    char size[24], time[32];
    if (s->out != stdout && s->client.o.output != OUTPUT_TABLE) print_row(s->point ? &s->point->base : &v->base);
    fprintf(s->out == stdout || s->client.o.output != OUTPUT_TABLE ? stderr : stdout, "%s on %s: saved %s in %s%s\n",
            v->name, v->machine, size_text(s->reader.bytes, size),
            duration_text((int64_t)(clock_mono_ms() - s->progress.begun_ms), time),
            s->live ? "; files modified during the save may be inconsistent" : "");
}

/* ---- the source ---- */

/* Selects a restore point, and describes it in the fields of `ret` that a transfer uses. */
static int point_select(struct save *s, const struct volume_query *q, const char *id, VolumeRow *ret) {
    PointRow *point = NULL;
    int rc = point_find(&s->client, q, id, &point);
    if (rc) return rc;
    if (point_row_is_backup(point))
        return err_set(
            &s->client.err, ERR_EXISTS,
            "restore point %s is off-site; restore it with conclave volume restore --as NAME, and save that volume",
            point->id);
    if (strcmp(point->state, "available") != 0)
        return err_set(&s->client.err, ERR_EXISTS, "restore point %s on %.64s is %s; see conclave volume history",
                       point->id, point->machine, point->state);
    s->point = point;
    *ret = (VolumeRow){.name = point->volume,
                       .role = point->role,
                       .machine = point->machine,
                       .agent_id = point->agent_id,
                       .bytes = point->bytes};
    return 0;
}

static int snapshot_select(struct save *s, VolumeRow *v) {
    const struct snapshot_request request = {&v, 1, .max_pause_ms = s->max_pause_ms, .temporary = true};
    VolumeJob *job = NULL;
    int rc = snapshot_take(&s->client, &request, &job);
    if (rc) return rc;
    if (job->n_volumes != 1) return err_set(&s->client.err, ERR_PARSE, "the master returned an incomplete snapshot");
    return point_select(s, &(struct volume_query){.name = v->name, .role = v->role}, job->volumes[0]->point, v);
}

/* A failure is harmless, because a temporary snapshot expires. */
static void snapshot_release(struct save *s) {
    struct err ignored;
    if (s->snapshot && s->point)
        (void)api_change(&s->client.o, API(delete_restore_point, NULL, .point = s->point->id), NULL, &ignored);
}

static int volume_select(struct save *s, VolumeRow *ret) {
    struct err *err = &s->client.err;
    VolumeRow *v = NULL;
    int rc = volume_find(&s->client, &s->query, &v);
    if (rc) return rc;
    if (*v->name == '/')
        return err_set(err, ERR_EXISTS, "cannot save host path %.100s; archive it with tar on %.60s", v->name,
                       v->machine);
    if (!v->agent_id)
        return err_set(err, ERR_NOT_FOUND,
                       "machine %.60s, which stores %.60s, is no longer registered; restart its agent", v->machine,
                       v->name);
    if (!strcmp(v->state, "replaced") && !s->query.machine)
        return err_set(err, ERR_EXISTS,
                       "the directory of volume %.60s has been replaced; see conclave volume show for next steps, or "
                       "pass --machine %.60s to save it anyway",
                       v->name, v->machine);
    *ret = *v;
    return 0;
}

static int volume_save(struct save *s) {
    struct err *err = &s->client.err;
    VolumeRow source, *v = &source;
    if (s->live + s->snapshot + (s->from != NULL) > 1)
        return err_set(err, ERR_INVALID, "specify only one of --snapshot, --from and --live");
    if (s->max_pause_ms && !s->snapshot) return err_set(err, ERR_INVALID, "--max-pause requires --snapshot");
    int rc = s->from ? point_select(s, &s->query, s->from, v) : volume_select(s, v);
    if (rc) return rc;
    stream_begin(s, v, "saved");
    interrupt_catch();
    interrupt_catch_hangup();
    rc = output_open(s, err);
    if (rc == 0 && s->snapshot) rc = snapshot_select(s, v);
    if (rc == 0) rc = stream_get(s, v, err);
    if (rc == 0) rc = output_finish(s, err);
    if (rc == 0) saved_tell(s, v);
    if (rc && s->out) output_spoil(s);
    if (s->out && s->out != stdout) (void)fclose(s->out);
    snapshot_release(s);
    buf_done(&s->held);
    volume_reader_done(&s->reader);
    return rc && interrupted() && !s->sys ? EXIT_INTERRUPTED : rc;
}

CLI_COMMAND("volume", "save", volume_save_main, "VOLUME FILE", .help = "save a volume's files to a tar archive",
            .about = "Use - as FILE for standard output. If tasks are writing to the volume, pass --snapshot.\nAn "
                     "existing FILE is overwritten. The archive is not compressed, regardless of its file extension.");
int volume_save_main(int argc, char **argv) {
    static struct save s = {.query.any_side = true}; /* A script that names a machine outlives a failover. */
    const struct flag table[] = {
        OPTION_FLAGS(s.client.o),
        VOLUME_FLAGS(s.query),
        {"snapshot", FLAG_BOOL, &s.snapshot, .help = "save a consistent, temporary snapshot while the services run"},
        MAX_PAUSE_FLAG(s.max_pause_ms),
        {"from", FLAG_STRING, &s.from, 1, 64, false, "POINT", "save this restore point; see conclave volume history"},
        {"live", FLAG_BOOL, &s.live, 0, 0, false, "",
         "save even while a task is writing to the volume; a database saved this way may be unusable"},
        {0}};
    int rest, code;
    if (service_client_begin(&s.client, table, argc, argv, &rest, &code)) return code;
    s.query.name = argv[rest];
    s.file = argv[rest + 1];
    return service_client_end(&s.client, volume_save(&s));
}
