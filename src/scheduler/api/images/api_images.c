/* SPDX-License-Identifier: Apache-2.0
 * /conclave/v1/images: GET lists pushed images, POST records one that an agent has got, and DELETE removes one
 * (images.proto). Only the leader knows where the copies are, so other masters hand reads on as well. */
#include <stdio.h>
#include <string.h>

#include "base/check.h"
#include "conclave/images.pb-c.h"
#include "scheduler/agents/image_limits.h"
#include "scheduler/agents/images.h"
#include "scheduler/api/changes/proposal.h"
#include "scheduler/api/handlers.h"
#include "scheduler/api/images/image_rights.h"
#include "scheduler/api/relay.h"
#include "scheduler/state/sight.h"
#include "wire/json.h"
#include "wire/names.h"

struct listed_image {
    Conclave__Images__Image row;
    char reference[PUSHED_REFERENCE_BYTES], *machines[IMAGE_KEEPERS_MAX];
};

/* ---- reading ---- */

static Conclave__Images__Image *row_make(const struct call *call, const struct image *image) {
    const struct image_copies copies = agents_image_copies(call->parts->agents, image);
    struct listed_image *listed = arena_alloc(call->arena, sizeof *listed);
    CHECK(listed); /* PUSHED_IMAGES_MAX of them are far below CALL_ANSWER_MAX */
    Conclave__Images__Image *row = &listed->row;
    conclave__images__image__init(row);
    row->name = image->name;
    row->role = image->role;
    row->digest = image->digest;
    row->reference = (char *)pushed_reference_text(image->name, image->digest, listed->reference);
    row->has_untagged = row->untagged = image->untagged;
    row->author = *image->author ? image->author : NULL;
    row->has_privileged = row->author != NULL;
    row->privileged = image->privileged;
    row->bytes = image->bytes;
    row->pushed_wall_ms = image->pushed_wall_ms;
    row->has_expires_wall_ms = image->unused_wall_ms != 0;
    row->expires_wall_ms = image->unused_wall_ms + state_image_keep_ms(call->lead->state);
    row->machines = listed->machines;
    for (unsigned i = 0; i < copies.count; i++)
        row->machines[row->n_machines++] = copies.agents[i]->hostname;
    row->copies_wanted = copies.wanted;
    return row;
}

/* Says where a push of this name goes, and for which processors it is to be built. */
static void target_serve(const struct call *call, const char *role, const char *name) {
    Conclave__Images__Images out = CONCLAVE__IMAGES__IMAGES__INIT;
    const char *architectures[ARCHITECTURES_MAX];
    if (!image_change_admit(call, role)) return;
    agents_images_refresh(call->parts->agents);
    const struct agent *target = agents_image_target(call->parts->agents, role, name);
    out.target = target ? target->id : NULL;
    out.architectures = (char **)architectures;
    out.n_architectures = agents_architectures(call->parts->agents, architectures);
    out.store_bytes = agents_image_store_bytes(call->parts->agents);
    out.has_store_bytes = out.store_bytes != 0;
    reply_message(call->x, &out.base);
}

static void usage_list(const struct call *call, const char *role, Conclave__Images__Images *ret) {
    size_t count;
    const struct image_usage *all = agents_image_usage(call->parts->agents, &count);
    Conclave__Images__Usage *rows = arena_alloc(call->arena, (count + 1) * sizeof *rows);
    ret->usage = arena_alloc(call->arena, (count + 1) * sizeof(Conclave__Images__Usage *));
    CHECK(rows && ret->usage);
    for (size_t i = 0; i < count; i++) {
        const struct agent *agent = state_agent(call->lead->state, all[i].agent);
        if (!agent || (*role && !role_within(role, all[i].role)) || !caller_sees_role(call->caller, all[i].role))
            continue;
        conclave__images__usage__init(&rows[i]);
        rows[i].role = (char *)all[i].role;
        rows[i].bytes = all[i].bytes;
        rows[i].limit_bytes = all[i].limit_bytes;
        rows[i].machine = agent->hostname;
        ret->usage[ret->n_usage++] = &rows[i];
    }
}

void serve_list_images(struct call *call) {
    Conclave__Images__Images out = CONCLAVE__IMAGES__IMAGES__INIT;
    Conclave__Images__Image *rows[PUSHED_IMAGES_MAX];
    const char *role = call->args->role, *name = call->args->name;
    struct arena arena;
    if (!call->lead->current) {
        reply_unavailable(call->x, "Cannot reach the leader");
        return;
    }
    if (call->args->target) {
        target_serve(call, *role ? role : "*", name);
        return;
    }
    struct call own = *call; /* After a relay that has failed, the call has no arena. */
    arena_init(own.arena = &arena, CALL_ANSWER_MAX);
    out.images = rows;
    for (const struct image *i = NULL; (i = state_image_next(call->lead->state, i ? i->number : 0));)
        if ((!*role || !strcmp(i->role, role)) && (!*name || (!i->untagged && !strcmp(i->name, name))) &&
            caller_sees_role(call->caller, i->role))
            rows[out.n_images++] = row_make(&own, i);
    usage_list(&own, role, &out);
    out.has_can_prune = out.can_prune = true;
    reply_message(call->x, &out.base);
    arena_done(&arena);
}

/* ---- changes ---- */

static void on_changed(struct master_parts *parts, const Conclave__Log__Command *command) {
    const Conclave__Log__ImagePut *put = command->image_put;
    struct pushed_reference reference = {0};
    if (put) (void)snprintf(reference.name, sizeof reference.name, "%s", put->name);
    if (put) (void)snprintf(reference.digest, sizeof reference.digest, "%s", put->digest);
    const struct image *image = put ? state_image_meant(parts->lead->state, put->role, &reference) : NULL;
    if (image) agents_image_tend(parts->agents, image);
    agents_images_refresh(parts->agents);
}

static void propose(const struct call *call, const struct command *command) {
    call_propose_with(call, command, (struct proposal_options){.on_changed = on_changed});
}

void serve_register_image(struct call *call) {
    struct err err;
    uint64_t bytes = 0;
    const Conclave__Images__Put *put = call_body(call, &err);
    if (!put) {
        call_reply_format(call, 400, "The request body must contain role, name, digest and agent: %s", err.text);
        return;
    }
    if (!image_change_admit(call, put->role) || !image_tag_admit(call, put->role, put->name)) return;
    const char *fault = image_fields_fault(put->role, put->name, put->digest);
    const struct agent *agent = state_agent_by_id(call->lead->state, put->agent);
    if (fault) {
        call_reply_text(call, 400, fault);
    } else if (!agent || !agents_image_held(call->parts->agents, agent->number, put->role, put->digest, &bytes)) {
        call_reply_text(call, 404, "The agent has not confirmed that it has the complete image: push the image again");
    } else if (agents_image_records_full(call->parts->agents, put->role, put->name, put->digest)) {
        call_reply_text(
            call, 409,
            "The role has used its share of the cluster's image records: remove images with conclave image prune");
    } else {
        propose(call, COMMAND(image_put, .role = put->role, .name = put->name, .digest = put->digest, .bytes = bytes,
                              .has_ticket = put->ticket != 0, .ticket = put->ticket));
    }
}

/* The record with just that tag goes first, if a build has several. */
void serve_delete_image(struct call *call) {
    const struct state *state = call->lead->state;
    const char *role = call->args->role, *text = call->args->name;
    bool force = call->args->force, unused = call->args->unused;
    struct pushed_reference reference;
    if (!image_change_admit(call, role)) return;
    if (!pushed_reference_read(text, &reference)) {
        call_reply_text(call, 400, "name: " PUSHED_NAME_RULE ", and may end in @DIGEST");
        return;
    }
    const struct image *image = state_image_meant(state, role, &reference);
    for (const struct image *i = NULL; *reference.digest && (i = state_image_next(state, i ? i->number : 0));)
        if (image_matches(i, role, &reference) && !strcmp(i->name, reference.name)) image = i;
    bool forced = force || (unused && state_config(state)->level >= IMAGE_LIMITS_LEVEL);
    if (!image)
        call_reply_format(call, 404, "Role %.60s has no image %s: see conclave image ls", role, text);
    else if (unused && agents_image_has_task(call->parts->agents, image))
        call_reply_text(call, 409, "A task uses this image, or did so in the last few seconds");
    else
        propose(call, COMMAND(image_remove, .image = image->number, .has_force = forced, .force = forced));
}
