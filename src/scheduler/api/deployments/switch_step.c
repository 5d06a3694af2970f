/* SPDX-License-Identifier: Apache-2.0
 * The switch: one command puts all definitions, and removes the services that go with them.
 *
 * Definitions that exceed one command are split, and are then checked and put one at a time. Applying them together
 * would hold the state thread for too long. Their revision is `submitting` until the last one. */
#include <inttypes.h>
#include <string.h>

#include "base/check.h"
#include "scheduler/api/deployments/run.h"
#include "wire/json.h"

/* ---- the staged definitions ---- */

struct definitions {
    const struct run *run;
    const struct deployment_part *part;
    size_t offset;
    uint32_t entry; /* of the text at that offset */
};

/* `entry` must not be lower than at the last call. */
static const char *definition_find(struct definitions *d, uint32_t entry) {
    const struct run *r = d->run;
    for (const struct deployment_part *next;
         (next = deployment_part_next(r->state, r->record->number, d->part ? d->part->number : 0)) &&
         next->first <= entry;)
        *d = (struct definitions){r, next, 0, next->first};
    if (!d->part) return "";
    const struct bytes texts = d->part->definitions;
    for (; d->entry < entry && d->offset < texts.len; d->entry++)
        d->offset += strlen((const char *)texts.data + d->offset) + 1;
    return d->offset < texts.len ? (const char *)texts.data + d->offset : "";
}

const char *run_definition(const struct run *r, uint32_t entry) {
    return definition_find(&(struct definitions){.run = r}, entry);
}

static bool exceeds_one_request(const struct run *r) {
    uint64_t bytes = 0;
    for (const struct deployment_part *part = NULL;
         (part = deployment_part_next(r->state, r->record->number, part ? part->number : 0));)
        bytes += part->definitions.len;
    return bytes > COMPOSE_FILE_MAX;
}

/* ---- requests ---- */

static struct api_args revision_arguments(const struct run *r) {
    const Intent *intent = r->intent;
    return (struct api_args){.ticket = r->record->ticket,
                             .atomic = intent->atomic,
                             .message = intent->message,
                             .commit = intent->commit,
                             .repository = intent->repository,
                             .directory = intent->directory};
}

static struct api_args put_arguments(const struct run *r, bool is_trial) {
    const Intent *intent = r->intent;
    struct api_args args = revision_arguments(r);
    args.source = intent->source;
    args.dry_run = is_trial;
    args.claim = intent->claim;
    args.adopt = intent->adopt;
    args.no_deps = intent->no_deps;
    args.no_start = intent->no_start;
    args.no_fallback = intent->no_fallback;
    args.take_route = intent->take_route;
    args.shown_notes = intent->shown_notes;
    args.has_shown_notes = intent->shown_notes != NULL;
    return args;
}

static struct call_step leavers_list(struct run *r, bool with_removals) {
    struct call_step ret = {.replaces = run_step_memory(r, r->intent->n_services * sizeof(char *))};
    for (size_t i = 0; with_removals && i < r->intent->n_services; i++)
        if (r->intent->services[i]->remove) ret.replaces[ret.replace_count++] = r->intent->services[i]->name;
    ret.remove_count = ret.replace_count;
    for (size_t i = 0; i < r->intent->n_services; i++)
        if (r->intent->services[i]->replace) ret.replaces[ret.replace_count++] = r->intent->services[i]->name;
    return ret;
}

/* Names and digests were validated, so they need no escapes. The definitions are stored as JSON. */
static bool body_write(const struct run *r, const uint32_t *entries, size_t count, struct buf *ret) {
    struct definitions definitions = {.run = r};
    const char *separator = "";
    (void)buf_append_str(ret, "{\"services\":{");
    for (size_t i = 0; i < count; i++) {
        const char *text = definition_find(&definitions, entries[i]);
        (void)buf_printf(ret, "%s\"%s\":", i ? "," : "", r->intent->services[entries[i]]->name);
        (void)buf_append_str(ret, text);
    }
    (void)buf_append_str(ret, "},\"if_revision\":{");
    for (size_t i = 0; i < count; i++) {
        const struct api_args args = run_conditional(r, entries[i]);
        if (!args.has_if_revision) continue;
        (void)buf_printf(ret, "%s\"%s\":%" PRIu64, separator, args.name, args.if_revision);
        separator = ",";
    }
    (void)buf_append_str(ret, "},\"pull\":{");
    separator = "";
    for (size_t i = 0; i < count; i++) {
        if (!r->intent->services[entries[i]]->pull) continue;
        (void)buf_printf(ret, "%s\"%s\":1", separator, r->intent->services[entries[i]]->name);
        separator = ",";
    }
    (void)buf_append_str(ret, "},\"digest\":{");
    separator = "";
    for (size_t i = 0; i < count; i++) {
        const IntentService *service = r->intent->services[entries[i]];
        if (!service->digest) continue;
        (void)buf_printf(ret, "%s\"%s\":\"%s\"", separator, service->name, service->digest);
        separator = ",";
    }
    (void)buf_append_str(ret, "}}");
    return !ret->failed;
}

static bool is_too_large(const struct step_response *response) {
    return response->status == 413 || (response->status == 200 && strstr(response->text, "\"together\":false"));
}

static void on_all_sent(struct run *r, const struct step_response *response) {
    if (is_too_large(response))
        r->is_split = true;
    else if (response->status != 200)
        run_reject(r, response);
    else
        r->position = (uint32_t)r->intent->n_services;
}

/* Returns false if the definitions do not fit into one request. */
static bool all_send(struct run *r, bool is_trial) {
    const size_t size = r->intent->n_services;
    uint32_t *entries = run_step_memory(r, size * sizeof *entries);
    bool *no_start = run_step_memory(r, size * sizeof *no_start);
    struct buf body;
    struct run_step step = {API_put_services,          put_arguments(r, is_trial), .json = &body,
                            .is_trial = is_trial,      .entries = entries,         .marks = MARK_SWITCHED,
                            .on_response = on_all_sent};
    if (r->is_split || exceeds_one_request(r)) return false;
    for (uint32_t i = 0; i < size; i++) {
        if (!intent_defines(r->intent->services[i])) continue;
        no_start[step.entry_count] = r->intent->services[i]->no_start;
        entries[step.entry_count++] = i;
    }
    buf_init(&body, COMPOSE_FILE_MAX);
    if (!body_write(r, entries, step.entry_count, &body)) {
        buf_done(&body);
        return false;
    }
    for (uint32_t i = 0; i < size; i++) /* These follow the puts, whose results are recorded by position. */
        if (r->intent->services[i]->remove) entries[step.entry_count++] = i;
    step.extras = leavers_list(r, true);
    step.extras.no_start = no_start;
    run_call(r, &step);
    return true;
}

static void on_one_sent(struct run *r, const struct step_response *response) {
    if (response->status == 200)
        r->position++;
    else
        run_fail(r, response->status, NULL, "%s: %s", r->intent->services[r->position]->name, response->text);
}

static void one_send(struct run *r, uint32_t entry, bool is_trial) {
    const IntentService *service = r->intent->services[entry];
    const struct api_args condition = run_conditional(r, entry);
    struct buf body;
    struct run_step step = {API_put_service,        put_arguments(r, is_trial), .json = &body,
                            .is_trial = is_trial,   .entries = &entry,          .entry_count = 1,
                            .marks = MARK_SWITCHED, .on_response = on_one_sent};
    for (size_t i = entry + 1; i < r->intent->n_services && !step.args.more; i++)
        step.args.more = intent_defines(r->intent->services[i]);
    step.args.name = service->name;
    step.args.has_if_revision = condition.has_if_revision;
    step.args.if_revision = condition.if_revision;
    step.args.pull = service->pull;
    step.args.digest = service->digest;
    step.args.no_start |= service->no_start;
    if (is_trial || !step.args.more) step.extras = leavers_list(r, is_trial);
    buf_init(&body, COMMAND_BYTES_MAX);
    CHECK(buf_append_str(&body, run_definition(r, entry)) == 0);
    run_call(r, &step);
}

static bool definitions_advance(struct run *r, bool is_trial) {
    for (; r->position < r->intent->n_services; r->position++) {
        if (!intent_defines(r->intent->services[r->position]) || (run_marks(r, r->position) & MARK_SWITCHED)) continue;
        one_send(r, r->position, is_trial);
        return false;
    }
    return true;
}

/* Dependents go first, because the planner keeps the order only among the removals that it knows of. */
static bool removals_advance(struct run *r) {
    Conclave__Catalog__Change body = CONCLAVE__CATALOG__CHANGE__INIT;
    for (uint32_t i = (uint32_t)r->intent->n_services; i-- > 0;) {
        if (!r->intent->services[i]->remove || !run_service(r, i) || (run_marks(r, i) & MARK_SWITCHED)) continue;
        const struct api_args condition = run_conditional(r, i);
        struct run_step step = {API_delete_service, .entries = &i, .entry_count = 1, .marks = MARK_SWITCHED};
        if (r->has_definitions) step.args = revision_arguments(r);
        body.has_ticket = !r->has_definitions;
        body.ticket = r->record->ticket;
        step.message = &body;
        step.args.more = r->has_definitions;
        step.args.name = condition.name;
        step.args.has_if_revision = condition.has_if_revision;
        step.args.if_revision = condition.if_revision;
        run_call(r, &step);
        return false;
    }
    return true;
}

bool switch_trial_advance(struct run *r) {
    if (!r->has_definitions || r->position >= r->intent->n_services) return true;
    if (all_send(r, true)) return false;
    r->is_split = true;
    return definitions_advance(r, true);
}

bool switch_advance(struct run *r) {
    if (r->has_definitions && !r->record->switched && !r->is_checked) {
        if (all_send(r, false)) return false;
        r->is_split = true;
        if (!definitions_advance(r, true)) return false;
        r->is_checked = true;
        r->position = 0;
    }
    return removals_advance(r) && definitions_advance(r, false);
}
