/* SPDX-License-Identifier: Apache-2.0
 * conclave volume load sends a tar to an agent in pieces. The agent installs it only when it is whole. */
#include <errno.h>
#include <fcntl.h>
#include <poll.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/stat.h>
#include <unistd.h>

#include "base/check.h"
#include "base/clock.h"
#include "base/hex.h"
#include "base/rng.h"
#include "cli/client/api.h"
#include "cli/term/interrupt.h"
#include "cli/client/lookup.h"
#include "cli/term/print.h"
#include "cli/volume/transfer.h"
#include "wire/volume_stream.h"

#define PIECE_LEAST (128u << 10)
#define PIECE_MS    2000  /* Pieces grow while they take less, because a master waits only so long for a body. */
#define GATHER_MS   10000 /* An agent gives up a load that is silent for long. */
#define LISTED_MS   60000
#define LOOK_MS     50

struct load {
    struct service_client client;
    struct volume_query query;
    const char *file, *agent_id, *machine;
    int fd;
    char id[33];
    struct hash_stream *hash;
    uint64_t sent;
    size_t piece_max;
    bool at_end, empty, replaces;
    bool is_copy;  /* of another volume; the next two are used only then */
    size_t filled; /* bytes in `piece` */
    int failure;
    struct progress progress;
    uint8_t piece[VOLUME_PIECE_MAX];
};

/* ---- sending ---- */

static int piece_read(struct load *l, size_t max, size_t *ret_len) {
    uint64_t end_ms = clock_mono_ms() + GATHER_MS;
    size_t len = 0;
    while (len < max && !l->at_end && !interrupted() && clock_mono_ms() < end_ms) {
        if (poll(&(struct pollfd){.fd = l->fd, .events = POLLIN}, 1, 200) <= 0) continue;
        ssize_t n = read(l->fd, l->piece + len, max - len);
        if (n < 0 && errno != EINTR) return err_sys(&l->client.err, errno, "cannot read %.150s", l->file);
        l->at_end = n == 0;
        len += n > 0 ? (size_t)n : 0;
    }
    *ret_len = len;
    return interrupted() ? EXIT_INTERRUPTED : 0;
}

static void import_cancel(const struct load *l) {
    const struct api_call *call = API(cancel_volume_import, NULL, .agent = l->agent_id, .role = l->query.role,
                                      .name = l->query.name, .load = l->id);
    const struct request how = {.headers = {"Content-Type: " VOLUME_STREAM_TYPE}, .timeout_ms = PIECE_MS};
    (void)api_ask(&l->client.o, call, &how, NULL, &(struct err){0});
}

static int request_send(struct load *l, size_t len, struct err *err) {
    struct answer answer;
    char hash[33];
    hash128_hex(hash_stream_sum(l->hash), hash);
    const struct api_call *call =
        API(import_volume, &answer, .agent = l->agent_id, .role = l->query.role, .name = l->query.name, .load = l->id,
            .offset = l->sent, .has_offset = true, .last_chunk = l->at_end, .hash = l->at_end ? hash : NULL);
    const struct request how = {.headers = {"Content-Type: " VOLUME_STREAM_TYPE, "Expect:"},
                                .bytes = l->piece,
                                .byte_count = len,
                                .timeout_ms = TRANSFER_SILENCE_MS};
    int rc = api_ask(&l->client.o, call, &how, NULL, err);
    if (rc) return err->code = rc == ERR_INVALID ? ERR_IO : rc; /* A bad archive is no mistake of usage. */
    l->empty = answer.body.len && memmem(answer.body.data, answer.body.len, "\"empty\"", 7);
    l->replaces = answer.body.len && memmem(answer.body.data, answer.body.len, "\"replaced\"", 10);
    answer_done(&answer);
    return 0;
}

static void upload_begin(struct load *l) {
    uint8_t id[16];
    random_bytes(id, sizeof id);
    hex16_text(id, l->id);
    l->piece_max = PIECE_LEAST;
    l->hash = hash_stream_new();
    CHECK(l->hash);
}

static int piece_send(struct load *l, size_t len) {
    uint64_t began_ms = clock_mono_ms();
    hash_stream_add(l->hash, l->piece, len);
    int rc = request_send(l, len, &l->client.err);
    l->piece_max = clock_mono_ms() - began_ms < PIECE_MS ? l->piece_max * 2 : l->piece_max / 2;
    if (l->piece_max < PIECE_LEAST) l->piece_max = PIECE_LEAST;
    if (l->piece_max > VOLUME_PIECE_MAX) l->piece_max = VOLUME_PIECE_MAX;
    l->sent += len;
    return rc;
}

static int pieces_send(struct load *l) {
    int rc = 0;
    while (rc == 0 && !l->at_end) {
        size_t len = 0;
        rc = piece_read(l, l->piece_max, &len);
        if (rc == 0) rc = piece_send(l, len);
        progress_show(&l->progress, l->sent);
    }
    progress_clear(&l->progress);
    if (rc) import_cancel(l);
    return rc;
}

/* ---- what follows ---- */

static void next_tell(const struct load *l, const VolumeList *list, const VolumeRow *loaded) {
    const struct service_client *c = &l->client;
    char size[24], time[32];
    bool chosen = loaded->current && strcmp(loaded->state, "replaced") != 0;
    for (size_t i = 0; i < list->n_volumes; i++)
        chosen &= list->volumes[i] == loaded || !list->volumes[i]->current;
    if (c->o.output != OUTPUT_TABLE) print_row(&loaded->base);
    service_say(c, "%s on %s: loaded %s in %s", loaded->name, loaded->machine, size_text(l->sent, size),
                duration_text((int64_t)(clock_mono_ms() - l->progress.begun_ms), time));
    if (chosen)
        service_say(c, "The files are available to services in role %s that mount %s.", loaded->role, loaded->name);
    else
        service_say(c,
                    "The cluster has a record of another volume with this name. To use the loaded volume, run: "
                    "conclave volume choose %s --machine %s",
                    loaded->name, l->query.machine);
}

/* Returns 1 as long as the masters have not heard of the directory. */
static int listed_look(struct load *l) {
    const struct volume_query family = {.name = l->query.name, .role = l->query.role};
    VolumeList *list = NULL;
    struct arena arena;
    arena_init(&arena, CLIENT_ANSWER_MAX);
    int rc = volumes_get(&l->client, &family, &arena, &list), waits = 1;
    for (size_t i = 0; rc == 0 && waits && i < list->n_volumes; i++) {
        const VolumeRow *v = list->volumes[i];
        waits = !v->agent_id || strcmp(v->agent_id, l->agent_id) != 0 || strcmp(v->state, "missing") == 0 ||
                strcmp(v->state, "new") == 0 || (l->replaces && strcmp(v->state, "kept") == 0);
        if (!waits && !l->is_copy) next_tell(l, list, v);
    }
    arena_done(&arena);
    return rc ? rc : waits;
}

static int listed_await(struct load *l) {
    int rc;
    if (l->empty) {
        service_say(&l->client,
                    "%s on %s: the archive has no files; empty, unused volumes do not appear in conclave volume ls",
                    l->query.name, l->machine);
        return 0;
    }
    for (uint64_t end_ms = clock_mono_ms() + LISTED_MS; (rc = listed_look(l)) == 1; interrupt_sleep_ms(LOOK_MS))
        if (interrupted() || clock_mono_ms() >= end_ms)
            return err_set(
                &l->client.err, ERR_TIMEOUT,
                "%.60s was loaded on %.60s but is not registered with the masters yet; see conclave volume ls",
                l->query.name, l->machine);
    return rc;
}

/* ---- copying another volume ---- */

static ssize_t on_archive_write(void *ctx, const char *data, size_t len) {
    struct load *l = ctx;
    for (size_t at = 0, n; at < len && !l->failure; at += n) {
        n = len - at < l->piece_max - l->filled ? len - at : l->piece_max - l->filled;
        memcpy(l->piece + l->filled, data + at, n);
        l->filled += n;
        if (l->filled < l->piece_max) continue;
        l->failure = piece_send(l, l->filled);
        l->filled = 0;
    }
    if (!l->failure) return (ssize_t)len;
    errno = EIO;
    return 0;
}

/* The agent installs the volume at the last piece, which is sent only after the download has been verified. */
static int copy_send(struct load *l, const VolumeRow *volume) {
    struct err err = {0};
    FILE *out = fopencookie(l, "w", (cookie_io_functions_t){.write = on_archive_write});
    CHECK(out);
    int rc = volume_download(&l->client.o, volume, out, &err);
    (void)fclose(out);
    if (l->failure) return l->failure;
    if (rc) {
        l->client.err = err;
        return rc;
    }
    l->at_end = true;
    return piece_send(l, l->filled);
}

int volume_copy_to_role(const struct options *o, const VolumeRow *volume, const char *role, struct err *err) {
    struct load *l = calloc(1, sizeof *l);
    CHECK(l);
    l->client.o = *o;
    l->query = (struct volume_query){.name = volume->name, .role = role};
    l->agent_id = volume->agent_id;
    l->machine = volume->machine;
    l->is_copy = true;
    upload_begin(l);
    int rc = copy_send(l, volume);
    if (rc) import_cancel(l);
    if (rc == 0 && !l->empty) rc = listed_await(l);
    *err = l->client.err;
    hash_stream_free(l->hash);
    free(l);
    return rc;
}

/* ---- the command ---- */

/* Without --role it is the role that has a volume of that name, or else the default one. */
static int place_find(struct load *l) {
    struct service_client *c = &l->client;
    ProtobufCMessage *agent = NULL;
    VolumeList *list = NULL;
    int rc = volumes_get(c, &(struct volume_query){.name = l->query.name, .role = l->query.role}, &c->arena, &list);
    if (rc == 0) rc = lookup(&c->o, "agent", l->query.machine, NULL, &c->arena, &agent, &c->err);
    if (rc) return rc;
    l->agent_id = lookup_text(agent, "id");
    l->machine = lookup_text(agent, "hostname");
    if (!l->query.role) l->query.role = list->n_volumes ? list->volumes[0]->role : "*";
    for (size_t i = 0; i < list->n_volumes; i++)
        if (strcmp(list->volumes[i]->role, l->query.role) != 0)
            return err_set(&c->err, ERR_EXISTS,
                           "roles %.40s and %.40s both have a volume named %.60s; select one with --role",
                           l->query.role, list->volumes[i]->role, l->query.name);
    return 0;
}

static int volume_load(struct load *l) {
    struct err *err = &l->client.err;
    struct stat st;
    l->fd = strcmp(l->file, "-") == 0 ? STDIN_FILENO : open(l->file, O_RDONLY | O_CLOEXEC);
    if (l->fd < 0 || fstat(l->fd, &st) != 0) return err_sys(err, errno, "cannot read %.150s", l->file);
    if (isatty(l->fd))
        return err_set(err, ERR_INVALID, "cannot read a tar archive from a terminal: specify a file or use a pipe");
    int rc = place_find(l);
    if (rc) return rc;
    l->progress = (struct progress){.name = l->query.name,
                                    .verb = "sent",
                                    .total = S_ISREG(st.st_mode) ? (uint64_t)st.st_size : 0,
                                    .begun_ms = clock_mono_ms()};
    upload_begin(l);
    interrupt_catch();
    rc = pieces_send(l);
    hash_stream_free(l->hash);
    return rc ? rc : listed_await(l);
}

CLI_COMMAND("volume", "load", volume_load_main, "VOLUME FILE",
            .help = "create a volume from a tar archive on the specified --machine",
            .about = "Use - as FILE for standard input. The archive can be compressed with gzip, bzip2, xz or "
                     "zstd.\nExisting files are never overwritten.");
int volume_load_main(int argc, char **argv) {
    static struct load l;
    const struct flag table[] = {
        OPTION_FLAGS(l.client.o),
        {"machine", FLAG_STRING, &l.query.machine, 1, 255, false, "AGENT", "machine to load the volume onto"},
        {"role", FLAG_STRING, &l.query.role, 1, 255, false, "ROLE",
         "role that owns the volume (default: the role of an existing volume with this name, or *)"},
        {0}};
    int rest, code;
    if (service_client_begin(&l.client, table, argc, argv, &rest, &code)) return code;
    l.query.name = argv[rest];
    l.file = argv[rest + 1];
    if (!l.query.machine) {
        (void)err_set(&l.client.err, ERR_INVALID,
                      "--machine: a destination machine is required; see conclave agent ls");
        return usage_error(&l.client.err);
    }
    return service_client_end(&l.client, volume_load(&l));
}
