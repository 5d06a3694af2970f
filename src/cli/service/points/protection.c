/* SPDX-License-Identifier: Apache-2.0 */
#include "cli/service/points/protection.h"

#include <inttypes.h>

#include "base/check.h"
#include "cli/service/deployment.h"
#include "cli/service/notes/note_filter.h"
#include "cli/service/points/client.h"
#include "cli/service/points/trash_notes.h"
#include "cli/service/stack_client.h"
#include "scheduler/state/points/protections.h"
#include "services/spec/spec_order.h"

/* A busy database that cannot be cloned is paused for about a second per gigabyte. The note comes at half the limit. */
#define NOTED_BYTES_PER_PAUSE_MS (UINT64_C(1) << 19)

_Static_assert(BACKUP_KEEP_MAX == SNAPSHOT_KEEP_MAX && BACKUP_SCHEDULE_MAX == SNAPSHOT_SCHEDULE_MAX &&
                   BACKUP_PAUSE_MAX_MS == SNAPSHOT_PAUSE_MAX_MS,
               "the masters must accept every setting that a file can have");

typedef Conclave__PointApi__Protection Protection;
typedef Conclave__PointApi__Protections Protections;

struct role_plan {
    struct role_plan *next;
    const char *role;
    Protections *stored;
    Protections wanted, changes;
    struct snapshot_request snapshot;
    bool snapshot_required;
};

static bool texts_equal(const char *a, const char *b) {
    return !strcmp(a ? a : "", b ? b : "");
}

/* A service without x-role keeps the role that it has. */
static const char *role_of(const struct service_change *change) {
    if (change->put->role) return change->put->role;
    return change->before ? change->before->services[0]->role : "*";
}

static const struct stack *file_of(const struct project *p) {
    return p->is_stack ? &p->stack : &p->plain;
}

/* ---- settings ---- */

/* The name "" stands for all volumes that the source writes. */
static Protection *setting_find(const Protections *list, const char *volume, const char *source) {
    for (size_t i = 0; i < list->n_protections; i++) {
        Protection *entry = list->protections[i];
        if (!strcmp(entry->volume, volume) && (*volume || texts_equal(entry->stack, source))) return entry;
    }
    return NULL;
}

static void settings_reserve(struct arena *arena, Protections *list, size_t capacity) {
    conclave__point_api__protections__init(list);
    list->protections = arena_alloc(arena, capacity * sizeof(Protection *));
    CHECK(list->protections);
}

static void setting_add(struct project *p, Protections *list, const char *volume, const struct stack_backup *backup) {
    Protection *entry = list->protections[list->n_protections++] = arena_alloc(&p->client->arena, sizeof *entry);
    CHECK(entry);
    conclave__point_api__protection__init(entry);
    entry->volume = (char *)volume;
    entry->stack = (char *)p->source;
    entry->has_enabled = backup->is_set;
    entry->enabled = backup->enabled;
    entry->schedule = (char *)backup->schedule;
    entry->has_keep = backup->keep != 0;
    entry->keep = (uint32_t)backup->keep;
    entry->has_max_pause_ms = backup->max_pause_ms != 0;
    entry->max_pause_ms = backup->max_pause_ms;
}

static bool settings_equal(const Protection *a, const Protection *b) {
    return b && a->enabled == b->enabled && a->keep == b->keep && a->max_pause_ms == b->max_pause_ms &&
           texts_equal(a->schedule, b->schedule);
}

static void schedule_print(const struct service_client *c, const char *subject, const struct stack_backup *backup) {
    const char *schedule = backup->schedule ? backup->schedule : "daily";
    service_say(c, "%s: the schedule is %s, and the last %" PRIu64 " snapshots are kept", subject,
                schedule + (*schedule == '@'), backup->keep ? backup->keep : SNAPSHOT_KEEP_DEFAULT);
}

/* A volume that no enabled service mounts keeps its setting, because another profile may use it. */
static void setting_compare(struct project *p, struct role_plan *plan, const char *volume,
                            const struct stack_backup *backup) {
    const Protection *stored = setting_find(plan->stored, volume, p->source);
    const char *action = "remove the snapshot settings";
    if (backup->is_set) {
        setting_add(p, &plan->wanted, volume, backup);
        if (settings_equal(plan->wanted.protections[plan->wanted.n_protections - 1], stored)) return;
        action = stored && stored->enabled ? "update the snapshot settings" : "enable snapshots";
        if (!backup->enabled) action = "disable snapshots";
    } else if (!stored || !texts_equal(stored->stack, p->source)) {
        return;
    }
    setting_add(p, &plan->changes, volume, backup);
    service_say(p->client, "%s: %s", *volume ? volume : "x-backup", action);
    if (backup->enabled) schedule_print(p->client, *volume ? volume : "x-backup", backup);
}

static void plan_reserve(struct project *p, struct role_plan *plan) {
    size_t count = 1;
    for (const struct stack_volume *v = file_of(p)->volumes; v; v = v->next)
        count++;
    settings_reserve(&p->client->arena, &plan->wanted, count);
    settings_reserve(&p->client->arena, &plan->changes, count);
}

static void settings_plan(struct project *p, struct role_plan *plan) {
    const struct stack *file = file_of(p);
    plan_reserve(p, plan);
    setting_compare(p, plan, "", &file->backup);
    for (const struct stack_volume *v = file->volumes; v; v = v->next)
        setting_compare(p, plan, v->name, &v->backup);
}

int protection_settings_store(struct project *p, const struct protection_plan *plan) {
    struct service_client *c = p->client;
    for (const struct role_plan *r = plan->roles; r; r = r->next) {
        if (r->changes.n_protections == 0) continue;
        const struct api_call *call =
            API_BODY(set_volume_protections, &r->changes, NULL, .role = r->role, .source = p->source);
        if (service_post(c, call, NULL) == 0) continue;
        (void)err_wrap(&c->err, "cannot store the x-backup settings");
        return c->err.code;
    }
    return 0;
}

/* ---- the snapshot ---- */

/* An unchanged migration may run again. That counts only in a deployment that changes something else, so that
 * repeating `up` does not push the snapshot from before the first run out of the retention. */
static bool runs_migration(const struct project *p, struct planned_services services) {
    bool changes = false, migrates = false;
    for (size_t i = 0; i < services.count; i++) {
        const struct service_change *change = &services.changes[i];
        const ServiceRow *kept = services.keeps_version[i] ? change->before->services[0] : NULL;
        bool is_done = kept && kept->job && !p->as_compose && !strcmp(kept->status, "finished");
        changes |= !kept;
        if (!kept || (!kept->running && !is_done))
            migrates |= spec_is_migration(change->put->spec, change->put->has_count && !change->put->count);
    }
    return changes && migrates;
}

static bool changes_image(const struct service_change *change) {
    if (!change->before || change->pull) return true;
    return !texts_equal(service_wanted(change->before).spec->image, change->put->spec->image);
}

/* The volumes that an image declares are not in the specification, but list the service as their writer. */
static bool writes_volume(const struct compose_service *service, const VolumeRow *volume) {
    size_t len = strlen(volume->name);
    for (size_t i = 0; i < volume->n_users; i++)
        if (volume->users[i]->writes && volume->users[i]->exists && !strcmp(volume->users[i]->service, service->name))
            return true;
    for (size_t i = 0; i < service->spec->n_volumes; i++) {
        const char *mount = service->spec->volumes[i];
        if (!strncmp(mount, volume->name, len) && mount[len] == ':' && strcmp(strrchr(mount, ':'), ":ro") != 0)
            return true;
    }
    return false;
}

static bool is_written_by_file(const struct project *p, const VolumeRow *volume) {
    for (size_t i = 0; i < volume->n_users; i++)
        if (volume->users[i]->writes && volume->users[i]->exists && texts_equal(volume->users[i]->source, p->source))
            return true;
    for (size_t i = 0; i < p->file.count; i++)
        if (writes_volume(&p->file.services[i], volume)) return true;
    return false;
}

static const Protection *stored_setting(const Protections *stored, const char *volume, const char *source) {
    static const Protection cluster_default = {.enabled = true};
    const Protection *setting = setting_find(stored, volume, NULL);
    if (!setting) setting = setting_find(stored, "", source);
    return !setting && stored->by_default ? &cluster_default : setting;
}

/* Returns the setting that applies to the volume during this deployment, or NULL. One that the deployment removes still
 * applies, so that deploying an old checkout is protected too. */
static const Protection *setting_in_effect(const struct project *p, const struct role_plan *plan, const char *volume,
                                           bool *ret_of_file) {
    const Protection *own = setting_find(&plan->wanted, volume, NULL);
    const Protection *stored = setting_find(plan->stored, volume, NULL);
    bool stored_stays = stored && !setting_find(&plan->changes, volume, NULL);
    if (!own && !stored_stays) own = setting_find(&plan->wanted, "", p->source);
    *ret_of_file = own != NULL;
    return own ? own : stored_setting(plan->stored, volume, p->source);
}

static bool setting_is_lenient(const struct project *p, const char *volume) {
    const struct stack_backup *top = &file_of(p)->backup;
    for (const struct stack_volume *v = file_of(p)->volumes; v; v = v->next)
        if (v->backup.is_set && !strcmp(v->name, volume))
            return v->backup.is_lenient && (!top->enabled || top->is_lenient);
    return top->is_lenient;
}

/* A replicated volume has its own file system, so its files are never cloned. */
static bool is_cloned(const Protections *stored, const VolumeRow *volume) {
    for (size_t i = 0; !volume->replication && i < stored->n_reflink_agents; i++)
        if (texts_equal(stored->reflink_agents[i], volume->agent_id)) return true;
    return false;
}

static void size_note(const struct service_client *c, const VolumeRow *volume, const Protection *setting) {
    uint64_t limit_ms = setting->max_pause_ms ? setting->max_pause_ms : SNAPSHOT_PAUSE_DEFAULT_MS;
    char limit[32];
    if (volume->bytes < limit_ms * NOTED_BYTES_PER_PAUSE_MS) return;
    service_note(c,
                 "volume %s is so large that its snapshots may exceed the pause limit of %s while it is busy; raise "
                 "max-pause in x-backup, %sor protect a dump in a separate volume instead",
                 volume->name, duration_text((int64_t)limit_ms, limit),
                 volume->replication ? "" : "keep the agent's work directory on XFS or btrfs, ");
}

int protection_size_notes_print(struct service_client *c) {
    const Protections *stored = NULL;
    const char *role = "";
    VolumeList *list = NULL;
    int rc = volumes_get(c, &(struct volume_query){0}, &c->arena, &list);
    if (rc) return rc;
    for (size_t i = 0; i < list->n_volumes; i++) {
        const VolumeRow *volume = list->volumes[i];
        if (!volume_row_has_data(volume) || !volume->n_users) continue;
        if (!stored || strcmp(role, volume->role) != 0) {
            role = volume->role;
            rc = service_get(c, API(list_volume_protections, &stored, .role = role));
            if (rc) return rc;
        }
        const Protection *setting = stored_setting(stored, volume->name, volume->users[0]->source);
        if (setting && setting->enabled && !is_cloned(stored, volume)) size_note(c, volume, setting);
    }
    return 0;
}

static void volume_include(struct snapshot_request *request, VolumeList *list, VolumeRow *volume,
                           const Protection *setting) {
    list->volumes[request->count++] = volume;
    if (setting->max_pause_ms && (!request->max_pause_ms || setting->max_pause_ms < request->max_pause_ms))
        request->max_pause_ms = setting->max_pause_ms;
}

static int snapshot_plan(struct project *p, struct planned_services services, bool no_snapshot,
                         struct role_plan *plan) {
    struct service_client *c = p->client;
    struct snapshot_request *request = &plan->snapshot;
    VolumeList *list = NULL;
    if (!plan->wanted.n_protections && !plan->stored->n_protections && !plan->stored->by_default) return 0;
    int rc = volumes_get(c, &(struct volume_query){.role = plan->role}, &c->arena, &list);
    if (rc) return rc;
    bool migrates = runs_migration(p, services);
    *request = (struct snapshot_request){list->volumes, .ticket = c->ticket, .stack = p->is_stack ? p->source : NULL};
    for (size_t i = 0; i < list->n_volumes; i++) {
        VolumeRow *volume = list->volumes[i];
        bool of_file, at_risk = migrates;
        if (!volume_row_has_data(volume) || !is_written_by_file(p, volume)) continue;
        const Protection *setting = setting_in_effect(p, plan, volume->name, &of_file);
        if (!setting || !setting->enabled) continue;
        if (!is_cloned(plan->stored, volume)) size_note(c, volume, setting);
        for (size_t k = 0; !at_risk && k < services.count; k++)
            at_risk = changes_image(&services.changes[k]) && writes_volume(services.changes[k].put, volume);
        if (!at_risk || no_snapshot) continue;
        service_say(c, "%s on %s: take a snapshot first", volume->name, volume->machine);
        volume_include(request, list, volume, setting);
        plan->snapshot_required |= of_file && !setting_is_lenient(p, volume->name);
    }
    /* Otherwise the masters would apply the limit that this deployment removes. */
    if (!request->max_pause_ms) request->max_pause_ms = SNAPSHOT_PAUSE_DEFAULT_MS;
    return 0;
}

int protection_snapshots_take(struct project *p, const struct protection_plan *plan) {
    struct service_client *c = p->client;
    for (const struct role_plan *r = plan->roles; r; r = r->next) {
        VolumeJob *job = NULL;
        int rc = r->snapshot.count ? snapshot_take(c, &r->snapshot, &job) : 0;
        if (rc == 0) continue;
        if (rc > 0 || rc == ERR_NO_QUORUM) return rc;
        if (!job) stack_report("%s", c->err.text);
        if (r->snapshot_required)
            return err_set(&c->err, ERR_IO,
                           "nothing was changed, because the snapshot before the deployment has failed; to deploy "
                           "without one, run up with --no-snapshot");
        service_warn("the snapshot has failed, so a rollback of this deployment cannot restore the data");
    }
    return 0;
}

/* ---- one-off commands ---- */

/* The command stores no settings, but those of the file apply to it as they would to a deployment. */
static void settings_assume(struct project *p, struct role_plan *plan) {
    const struct stack *file = file_of(p);
    plan_reserve(p, plan);
    if (file->backup.is_set) setting_add(p, &plan->wanted, "", &file->backup);
    for (const struct stack_volume *v = file->volumes; v; v = v->next)
        if (v->backup.is_set) setting_add(p, &plan->wanted, v->name, &v->backup);
}

static int command_snapshot_plan(struct project *p, const struct compose_service *service, bool migrates,
                                 struct role_plan *plan) {
    struct service_client *c = p->client;
    VolumeList *list = NULL;
    int rc = service_get(c, API(list_volume_protections, &plan->stored, .role = plan->role));
    if (rc == ERR_NOT_FOUND || (rc && revisions_unsupported(c))) return 0;
    if (rc) return rc;
    settings_assume(p, plan);
    if (!plan->wanted.n_protections && !plan->stored->n_protections && !plan->stored->by_default) return 0;
    rc = volumes_get(c, &(struct volume_query){.role = plan->role}, &c->arena, &list);
    if (rc) return rc;
    plan->snapshot = (struct snapshot_request){list->volumes, .stack = service->spec->stack};
    for (size_t i = 0; i < list->n_volumes; i++) {
        VolumeRow *volume = list->volumes[i];
        bool of_file, at_risk = writes_volume(service, volume);
        if (migrates && p->source) at_risk |= is_written_by_file(p, volume);
        if (!at_risk || !volume_row_has_data(volume)) continue;
        const Protection *setting = setting_in_effect(p, plan, volume->name, &of_file);
        if (setting && setting->enabled) volume_include(&plan->snapshot, list, volume, setting);
    }
    return 0;
}

int protection_command_snapshot_take(struct project *p, const struct compose_service *service, bool migrates) {
    struct service_client *c = p->client;
    struct role_plan plan = {.role = service->role};
    VolumeJob *job = NULL;
    int rc = command_snapshot_plan(p, service, migrates, &plan);
    if (rc || !plan.snapshot.count) return rc;
    rc = order_begin(c);
    if (rc) return rc;
    /* Without a ticket, the snapshot would be a manual one, which never expires. */
    if (!c->ticket) return err_set(&c->err, ERR_IO, "the masters did not issue a deployment ticket");
    plan.snapshot.ticket = c->ticket;
    return snapshot_take(c, &plan.snapshot, &job);
}

/* ---- the intent ---- */

static void snapshot_describe(const struct role_plan *r, struct intent *intent) {
    Conclave__Deployments__Intent *m = &intent->message;
    struct arena *arena = &intent->client->arena;
    Conclave__Deployments__Snapshot *s =
        ARENA_MESSAGE(arena, Conclave__Deployments__Snapshot, CONCLAVE__DEPLOYMENTS__SNAPSHOT__INIT);
    CHECK(s && (s->volumes = arena_alloc(arena, r->snapshot.count * sizeof *s->volumes)));
    for (; s->n_volumes < r->snapshot.count; s->n_volumes++)
        s->volumes[s->n_volumes] = r->snapshot.volumes[s->n_volumes]->number;
    s->has_max_pause_ms = true;
    s->max_pause_ms = r->snapshot.max_pause_ms;
    s->has_required = s->required = r->snapshot_required;
    m->snapshots = intent_list_grow(intent, m->snapshots, m->n_snapshots, sizeof(void *));
    m->snapshots[m->n_snapshots++] = s;
}

static void settings_describe(const struct role_plan *r, struct intent *intent) {
    Conclave__Deployments__Intent *m = &intent->message;
    Conclave__Deployments__Settings *s =
        ARENA_MESSAGE(&intent->client->arena, Conclave__Deployments__Settings, CONCLAVE__DEPLOYMENTS__SETTINGS__INIT);
    CHECK(s);
    s->role = (char *)r->role;
    s->protections = r->changes.protections;
    s->n_protections = r->changes.n_protections;
    m->settings = intent_list_grow(intent, m->settings, m->n_settings, sizeof(void *));
    m->settings[m->n_settings++] = s;
}

void protection_describe(const struct protection_plan *plan, struct intent *intent) {
    for (const struct role_plan *r = plan->roles; r; r = r->next) {
        if (r->snapshot.count) snapshot_describe(r, intent);
        if (r->changes.n_protections) settings_describe(r, intent);
    }
}

/* ---- the plan ---- */

static bool file_protects(const struct stack *file) {
    for (const struct stack_volume *v = file->volumes; v; v = v->next)
        if (v->backup.enabled) return true;
    return file->backup.enabled;
}

/* Releases deployed such a file, so it is not an error if the setting cannot take effect. */
static int inactive_warn(const struct project *p, const char *reason) {
    if (file_protects(file_of(p))) service_warn("x-backup has no effect, and no snapshots are taken: %s", reason);
    p->client->err = (struct err){0};
    return 0;
}

int protection_plan_make(struct project *p, struct planned_services services, bool no_snapshot,
                         struct protection_plan *ret) {
    struct service_client *c = p->client;
    *ret = (struct protection_plan){0};
    if (!p->is_stack && p->plain.backup.fault) service_note(c, "x-backup: %s", p->plain.backup.fault);
    if (!p->source) return inactive_warn(p, "a file from standard input requires the top-level key name");
    for (size_t i = 0; i < services.count; i++) {
        const char *role = role_of(&services.changes[i]);
        struct role_plan *plan = ret->roles;
        while (plan && strcmp(plan->role, role) != 0)
            plan = plan->next;
        if (plan) continue;
        plan = arena_alloc(&c->arena, sizeof *plan);
        CHECK(plan);
        *plan = (struct role_plan){.next = ret->roles, .role = role};
        int rc = service_get(c, API(list_volume_protections, &plan->stored, .role = role));
        if (rc == ERR_NOT_FOUND || (rc && revisions_unsupported(c)))
            return inactive_warn(p, "it requires feature level 5; see conclave upgrade check");
        if (rc) return rc;
        ret->roles = plan;
        settings_plan(p, plan);
        rc = snapshot_plan(p, services, no_snapshot, plan);
        if (rc == 0) rc = trash_notes_print(c, services, role);
        if (rc) return rc;
        ret->takes_snapshot |= plan->snapshot.count > 0;
    }
    return 0;
}
