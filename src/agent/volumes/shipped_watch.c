/* SPDX-License-Identifier: Apache-2.0
 * What the agent does about shipped files (disk/shipped.h): it notices that a copy has written one, and tells `up`
 * whether an edit can arrive. */
#include <errno.h>
#include <fcntl.h>
#include <libgen.h>
#include <limits.h>
#include <stdio.h>
#include <string.h>
#include <sys/file.h>
#include <sys/stat.h>
#include <unistd.h>

#include "agent/volumes/disk/shipped.h"
#include "agent/volumes/volumes_private.h"
#include "base/log.h"
#include "wire/secrets/tree.h"

#define NAMES_MAX    20 /* of each kind in an answer */
#define ANSWER_BYTES 16384

struct look {
    int notes, directory;
    Shipped *shipped; /* NULL: there is no note */
};

/* ERR_BUSY: a preparer is at work. */
static int look_begin(const struct volume *volume, struct look *ret, struct err *err) {
    *ret = (struct look){volume_notes_open(&volume->place), volume_directory_open(&volume->place), NULL};
    if (ret->directory < 0) return err_sys(err, errno, "opening %s", volume->place.directory);
    if (ret->notes < 0) return 0;
    if (flock(ret->notes, LOCK_SH | LOCK_NB) != 0) return err_set(err, ERR_BUSY, "the volume is being populated");
    int rc = shipped_load(ret->notes, &ret->shipped, err);
    return rc == ERR_NOT_FOUND ? 0 : rc;
}

static void look_end(struct look *l) {
    shipped_free(l->shipped);
    if (l->notes >= 0) (void)close(l->notes);
    if (l->directory >= 0) (void)close(l->directory);
}

/* ---- a single file ---- */

int volume_watch_begin(const struct volume *volume, struct err *err) {
    int notes = volume_notes_open(&volume->place), rc = 0;
    if (notes < 0) return errno == ENOENT ? 0 : err_sys(err, errno, "opening %s", volume->place.notes);
    if ((mknodat(notes, NOTE_WATCHED, S_IFREG | 0600, 0) != 0 && errno != EEXIST))
        rc = err_sys(err, errno, "writing metadata in %s", volume->place.notes);
    (void)close(notes);
    return rc;
}

bool volume_watch(struct volume *volume) {
    struct look l;
    if (!volume_is_placeholder(&volume->state)) return false;
    int notes = volume_notes_open(&volume->place);
    bool watched = notes >= 0 && faccessat(notes, NOTE_WATCHED, F_OK, 0) == 0;
    if (notes >= 0) (void)close(notes);
    if (!watched) return false;
    int rc = look_begin(volume, &l, NULL);
    if (rc == 0)
        rc = l.shipped ? shipped_compare(l.directory, l.shipped, NULL, NULL) : !directory_is_empty(l.directory);
    if (rc > 0 && unlinkat(l.notes, NOTE_UNWRITTEN, 0) == 0) {
        volume->state.unwritten = false;
        log_event(LOG_INFO, "file_written", "directory=%s", volume->place.directory);
    }
    look_end(&l);
    return rc == 0;
}

void volume_unwatch(struct volumes *v, struct volume *volume) {
    if (!volume_is_placeholder(&volume->state) || volume->refs || volume_in_use(volume) || !volume_watch(volume))
        return;
    if (volume_discard(&volume->place, NULL) == 0) v->deletion_waits = true;
    (void)volume_refresh(volume, NULL);
}

/* ---- the answer to `up` ---- */

struct names {
    struct buf *text;
    const char *word;
    unsigned count;
};

static bool name_add(void *ctx, const char *path) {
    struct names *n = ctx;
    if (n->count > NAMES_MAX) return false;
    size_t from = n->text->len;
    (void)buf_printf(n->text, "%s %.200s", n->word, ++n->count > NAMES_MAX ? "..." : path);
    for (size_t i = from; i < n->text->len; i++)
        if (n->text->data[i] < ' ') n->text->data[i] = '?';
    (void)buf_append_byte(n->text, '\n');
    return n->count <= NAMES_MAX;
}

static void edits_list(const Shipped *shipped, const Shipped *edited, struct shipped_changes ret) {
    for (size_t i = 0; i < edited->n_entries; i++) {
        const ShippedEntry *e = edited->entries[i], *old = shipped_find(shipped, e->path);
        if (!shipped_entries_equal(old, e) || old->mode != e->mode) (void)ret.found(ret.ctx, e->path);
    }
    for (size_t i = 0; i < shipped->n_entries; i++)
        if (!shipped_find(edited, shipped->entries[i]->path)) (void)ret.found(ret.ctx, shipped->entries[i]->path);
}

struct conflicts {
    int directory;
    const Shipped *shipped, *edited;
    struct names names;
};

/* An edited path conflicts if the volume has neither its previous nor its new content. A new file also conflicts with
 * the removal of its directory. */
static bool conflict_add(void *ctx, const char *path) {
    struct conflicts *c = ctx;
    char parent[PATH_MAX];
    if (shipped_path_is_unchanged(c->directory, c->edited, path)) return true;
    if (!shipped_path_is_unchanged(c->directory, c->shipped, path)) return name_add(&c->names, path);
    (void)snprintf(parent, sizeof parent, "%s", path);
    const char *name = dirname(parent);
    bool removed = shipped_find(c->shipped, name) && !shipped_path_is_unchanged(c->directory, c->shipped, name);
    return !removed || name_add(&c->names, name);
}

static int conflicts_list(const struct look *l, const Shipped *edited, struct buf *ret) {
    static const Shipped nothing;
    struct conflicts c = {l->directory, l->shipped ? l->shipped : &nothing, edited, {ret, SHIPPED_CHANGED, 0}};
    edits_list(c.shipped, edited, (struct shipped_changes){conflict_add, &c});
    if (l->shipped || c.names.count == 0) return 0;
    ret->len = 0;
    return buf_append_str(ret, SHIPPED_UNKNOWN "\n");
}

/* A volume that is still blank takes whatever comes. */
static int differences_list(const struct look *l, const Conclave__Secrets__Tree *tree, struct buf *ret,
                            struct err *err) {
    Shipped edited = {.entries = tree->entries, .n_entries = tree->n_entries};
    shipped_sort(&edited);
    if (l->shipped)
        edits_list(l->shipped, &edited, (struct shipped_changes){name_add, &(struct names){ret, SHIPPED_EDITED, 0}});
    if (tree->per_file) return conflicts_list(l, &edited, ret);
    if (!l->shipped) {
        bool blank = l->notes >= 0 && faccessat(l->notes, NOTE_BLANK, F_OK, 0) == 0 && directory_is_empty(l->directory);
        return buf_append_str(ret, blank ? "" : SHIPPED_UNKNOWN "\n");
    }
    const struct shipped_changes changes = {name_add, &(struct names){ret, SHIPPED_CHANGED, 0}};
    return shipped_compare(l->directory, l->shipped, &changes, err);
}

void shipped_answer(const struct volume *volume, const struct http_request *request) {
    struct err err = {0};
    struct look l;
    struct buf text;
    Conclave__Secrets__Tree *tree = secret_tree_read((const uint8_t *)request->body, request->body_len, NULL);
    if (!tree) {
        http_reply_text(request->exchange, 400, "Expecting the request body to be a conclave.secrets.Tree message");
        return;
    }
    buf_init(&text, ANSWER_BYTES);
    int rc = look_begin(volume, &l, &err);
    if (rc == 0) rc = differences_list(&l, tree, &text, &err);
    if (rc < 0 || buf_append_byte(&text, '\0'))
        http_reply_format(request->exchange, 409, "Cannot compare the volume contents: %s",
                          rc < 0 ? err.text : "out of memory");
    else
        http_reply_text(request->exchange, 200, (const char *)text.data);
    look_end(&l);
    buf_done(&text);
    conclave__secrets__tree__free_unpacked(tree, NULL);
}
