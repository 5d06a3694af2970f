/* SPDX-License-Identifier: Apache-2.0
 * Lists and changes the x-backup settings of a role's volumes. */
#include "base/check.h"
#include "conclave/point_api.pb-c.h"
#include "scheduler/api/changes/proposal.h"
#include "scheduler/api/handlers.h"
#include "scheduler/api/volumes/volume_rights.h"
#include "scheduler/state/backups/backups.h"
#include "scheduler/state/points/protections.h"
#include "services/spec/authority.h"

static void row_write(struct json_writer *w, const struct protection *p) {
    json_begin_object(w);
    member_string(w, "volume", p->name);
    member_bool(w, "enabled", p->enabled);
    if (*p->schedule) member_string(w, "schedule", p->schedule);
    if (p->keep) member_u64(w, "keep", p->keep);
    if (p->max_pause_ms) member_u64(w, "max_pause_ms", p->max_pause_ms);
    if (p->lease_ms) member_u64(w, "lease_ms", p->lease_ms);
    if (*p->stack) member_string(w, "stack", p->stack);
    json_end_object(w);
}

static void reflink_agents_write(struct json_writer *w, const struct call *call) {
    const struct state *state = call->lead->state;
    member_array(w, "reflink_agents");
    for (const struct agent *a = NULL; call->lead->current && (a = state_agent_next(state, a ? a->number : 0));)
        if (agents_have_reflinks(call->parts->agents, a) && state_volumes_of(state, a)) json_string(w, a->id);
    json_end_array(w);
}

void serve_list_volume_protections(struct call *call) {
    const char *role = call->args->role;
    bool sees_role = caller_sees_role(call->caller, role);
    struct json_writer w;
    struct buf body;
    buf_init(&body, CALL_ANSWER_MAX);
    json_writer_init(&w, &body);
    json_begin_object(&w);
    member_array(&w, "protections");
    const struct protection *p = NULL;
    while (sees_role && (p = state_protection_next(call->lead->state, p ? p->number : 0)))
        if (!strcmp(p->role, role)) row_write(&w, p);
    json_end_array(&w);
    reflink_agents_write(&w, call);
    if (state_backup_target(call->lead->state)) member_bool(&w, "by_default", true);
    json_end_object(&w);
    call_reply_json(call, &body);
    buf_done(&body);
}

static int command_fill(const Conclave__PointApi__Protections *body, struct arena *arena,
                        Conclave__Log__ProtectionSet *ret, struct err *err) {
    size_t count = body->n_protections;
    if (count == 0 || count > COMMAND_PROTECTIONS_MAX)
        return err_set(err, ERR_INVALID, "protections: expected 1 to %d entries", COMMAND_PROTECTIONS_MAX);
    Conclave__Log__Protection *entries = arena_alloc(arena, count * sizeof *entries);
    ret->protections = arena_alloc(arena, count * sizeof(Conclave__Log__Protection *));
    ret->cleared = arena_alloc(arena, count * sizeof(char *));
    CHECK(entries && ret->protections && ret->cleared);
    for (size_t i = 0; i < count; i++) {
        const Conclave__PointApi__Protection *given = body->protections[i];
        Conclave__Log__Protection *entry = &entries[i];
        conclave__log__protection__init(entry);
        entry->volume = given->volume;
        entry->enabled = given->enabled;
        entry->schedule = given->schedule;
        entry->has_keep = given->has_keep;
        entry->keep = given->keep;
        entry->has_max_pause_ms = given->has_max_pause_ms;
        entry->max_pause_ms = given->max_pause_ms;
        entry->has_lease_ms = given->has_lease_ms;
        entry->lease_ms = given->lease_ms;
        if (!given->has_enabled && (given->schedule || given->has_keep || given->has_max_pause_ms))
            return err_set(err, ERR_INVALID, "enabled: this field is required with schedule, keep and max_pause_ms");
        if (protection_check(entry, err)) return err->code;
        if (given->has_enabled)
            ret->protections[ret->n_protections++] = entry;
        else
            ret->cleared[ret->n_cleared++] = given->volume;
    }
    return 0;
}

void serve_set_volume_protections(struct call *call) {
    Conclave__Log__ProtectionSet set = CONCLAVE__LOG__PROTECTION_SET__INIT;
    struct err err;
    if (!call_owns_volumes(call, call->args->role)) return;
    const Conclave__PointApi__Protections *body = call_body_or_reply(call);
    if (!body) return;
    for (size_t i = 0; i < body->n_protections; i++)
        if (!call_may_change_volume(call, call->args->role, body->protections[i]->volume)) return;
    if (!strcmp(call->args->source, PROXY_STACK) && !call_may_change_volume(call, call->args->role, PROXY_VOLUME))
        return; /* The stack's default applies to that volume. */
    set.role = (char *)call->args->role;
    set.stack = *call->args->source ? (char *)call->args->source : NULL;
    if (command_fill(body, call->arena, &set, &err))
        call_reply_text(call, 400, err.text);
    else
        call_propose(call, COMMAND_OF(protection_set, &set), NULL);
}
