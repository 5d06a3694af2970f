/* SPDX-License-Identifier: Apache-2.0 */
#include "cli/volume/notes.h"

#include <stdio.h>
#include <string.h>

#include "base/check.h"
#include "cli/plain.h"
#include "cli/volume/find.h"
#include "scheduler/state/volumes.h"

#define TOLD_MAX 20

static void note_print(const VolumeRow *v, const char *what) {
    char line[600], size[24];
    (void)snprintf(line, sizeof line, "the volume %.60s (%s) on %.64s %s", v->name, size_text(v->bytes, size),
                   v->machine, what);
    text_plain(line);
    fprintf(stderr, "conclave: note: %s\n", line);
}

/* Prints a note for each current volume of the query. */
static void notes_print(struct service_client *c, const struct volume_query *q, const char *what) {
    VolumeList *list = NULL;
    unsigned told = 0;
    if (volumes_get(c, q, &c->arena, &list)) return;
    for (size_t i = 0; i < list->n_volumes; i++)
        if (list->volumes[i]->current && told++ < TOLD_MAX) note_print(list->volumes[i], what);
    if (told > TOLD_MAX)
        fprintf(stderr, "conclave: note: so do %u more; conclave volume ls lists them\n", told - TOLD_MAX);
}

void volumes_tell_kept(struct service_client *c, const char *service) {
    notes_print(c, &(struct volume_query){.service = service}, "stays; only conclave volume rm deletes it");
}

void volumes_tell_stranded(const struct options *o, const char *agent_id) {
    struct service_client c = {.o = *o};
    arena_init(&c.arena, CLIENT_ANSWER_MAX);
    notes_print(
        &c, &(struct volume_query){.machine = agent_id},
        "is stranded by this: its directory stays there, and its copies wait until conclave volume abandon or choose");
    arena_done(&c.arena);
}

struct volumes_left volumes_left_on(const struct options *o, const char *agent_id, bool tell) {
    struct service_client c = {.o = *o};
    struct volumes_left left = {0};
    VolumeList *list = NULL;
    arena_init(&c.arena, CLIENT_ANSWER_MAX);
    int rc = volumes_get(&c, &(struct volume_query){.machine = agent_id}, &c.arena, &list);
    for (size_t i = 0; rc == 0 && i < list->n_volumes; i++) {
        const VolumeRow *v = list->volumes[i];
        char what[400];
        if (!v->current) continue;
        left.moving |= v->moving_to != NULL;
        (void)snprintf(what, sizeof what, "is still there%s%.300s", *v->reason ? ". " : "", v->reason);
        if (left.count++ < TOLD_MAX && tell) note_print(v, what);
    }
    arena_done(&c.arena);
    return left;
}

/* ---- a single task ---- */

static const char *running_writer(const VolumeRow *v) {
    for (size_t i = 0; i < v->n_users; i++)
        if (v->users[i]->writes && v->users[i]->task) return v->users[i]->service;
    return NULL;
}

/* Sets *ret to NULL if there is no such volume yet. */
static int mount_find(struct service_client *c, const char *role, const char *mount, const VolumeRow **ret) {
    const struct volume_query q = {.name = arena_strndup(&c->arena, mount, strcspn(mount, ":")), .role = role};
    VolumeList *list = NULL;
    CHECK(q.name);
    *ret = NULL;
    int rc = volume_name_valid(q.name) ? volumes_get(c, &q, &c->arena, &list) : ERR_INCOMPATIBLE;
    if (rc) return rc == ERR_INCOMPATIBLE ? 0 : rc;
    if (list->n_volumes == 0 || !list->volumes[0]->current) return 0;
    const VolumeRow *v = *ret = list->volumes[0];
    const char *mode = strrchr(mount, ':');
    if (list->n_volumes > 1 && list->volumes[1]->current)
        return err_set(&c->err, ERR_EXISTS,
                       "%.40s and %.40s both have a volume %.60s; name one with --host, or say by conclave volume "
                       "choose which one counts",
                       v->machine, list->volumes[1]->machine, v->name);
    if (!v->agent_id || v->moving_to)
        return err_set(&c->err, ERR_EXISTS, "the volume %.60s cannot be used now; conclave volume show says why",
                       v->name);
    if (running_writer(v) && !(mode && !strcmp(mode, ":ro")))
        return err_set(&c->err, ERR_EXISTS,
                       "%.40s writes the volume %.40s: mount it with :ro, stop that service, or write beside it on "
                       "purpose with --host %.40s",
                       running_writer(v), v->name, v->machine);
    return 0;
}

int volumes_machine_for(struct service_client *c, const char *role, struct flag_list volumes, const char **ret) {
    const VolumeRow *first = NULL, *v;
    *ret = NULL;
    for (size_t i = 0; i < volumes.count; i++) {
        int rc = mount_find(c, role ? role : "*", volumes.items[i], &v);
        if (rc) return rc;
        if (v && first && strcmp(v->agent_id, first->agent_id) != 0)
            return err_set(&c->err, ERR_EXISTS,
                           "%.40s lies on %.40s, and %.40s on %.40s; conclave volume move brings them together",
                           first->name, first->machine, v->name, v->machine);
        if (!first) first = v;
    }
    if (first) *ret = first->agent_id;
    return 0;
}
