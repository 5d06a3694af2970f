/* SPDX-License-Identifier: Apache-2.0
 * Operators change reservations and persistent volumes: by the calls of Mesos, at its older addresses, and at
 * /conclave/v1/reservations. Each becomes one AgentOperate, and is answered when that is applied. */
#include <string.h>

#include "conclave/catalog.pb-c.h"
#include "mesos/v1/master.pb-c.h"
#include "scheduler/api/answer.h"
#include "scheduler/api/changes/proposal.h"
#include "scheduler/api/handlers.h"
#include "wire/json.h"
#include "wire/resources_operation.h"
#include "wire/utf8.h"

#define SUMMARY_BYTES 300

struct conversion_call {
    uint32_t type;
    const struct agent *agent;
    struct resources from, to;
};

static void mesos_applied(void *x, int status, const struct outcome *outcome) {
    if (status)
        reply_outcome_unknown(x);
    else if (outcome->code != OUTCOME_OK)
        http_reply_text(x, 409, outcome->reason);
    else
        http_reply_text(x, 202, NULL);
}

static void summary_write(const struct conversion_call *c, char ret[SUMMARY_BYTES]) {
    struct buf text;
    buf_init(&text, RESOURCES_RESERVED_BYTES_MAX);
    (void)resources_print_text(c->type == CONVERSION_UNRESERVE || c->type == CONVERSION_DESTROY ? &c->from : &c->to,
                               &text);
    size_t len = text.len < SUMMARY_BYTES ? text.len : SUMMARY_BYTES - 1;
    if (len > 0) memcpy(ret, text.data, len);
    ret[len] = '\0';
    (void)utf8_repair(ret);
    buf_done(&text);
}

static void propose(const struct call *call, const struct conversion_call *c, bool of_mesos) {
    Conclave__Log__Resources *from = resources_to_log(&c->from, &call->arena->allocator);
    Conclave__Log__Resources *to = resources_to_log(&c->to, &call->arena->allocator);
    Conclave__Catalog__ReservationChanged draft = CONCLAVE__CATALOG__RESERVATION_CHANGED__INIT;
    char summary[SUMMARY_BYTES];
    summary_write(c, summary);
    draft.resources = summary;
    const struct command *command =
        COMMAND(agent_operate, .agent_id = c->agent->id, .type = c->type, .from = from, .to = to, .summary = summary);
    int rc = from && to ? 0 : ERR_NOMEM;
    if (rc == 0 && of_mesos)
        rc = leader_propose(call->lead, call->principal, command, mesos_applied, call->x);
    else if (rc == 0)
        call_propose(call, command, &draft.base);
    if (rc) call_reply_not_proposed(call, rc);
}

/* ---- the calls of Mesos ---- */

static void mesos_serve(const struct call *call, const char *agent_id, const Mesos__V1__Offer__Operation *op) {
    const struct conversion_asker asker = {NULL, call->principal};
    struct conversion_call c = {.type = op->type, .agent = state_agent_by_id(call->lead->state, agent_id)};
    struct err err = {0};
    if (!c.agent || agent_given_up(c.agent))
        call_reply_format(call, 400, "Agent '%.255s' was not found or is marked as gone: see /slaves", agent_id);
    else if (conversion_from_mesos(op, &asker, &c.from, &c.to, &err))
        call_reply_format(call, 400, "Invalid %s operation: %s", conversion_name(c.type), err.text);
    else if (c.type == CONVERSION_CREATE && !agents_keep_volumes(call->parts->agents, c.agent))
        call_reply_text(call, 409,
                        "The agent is too old to support persistent volumes: upgrade it, or choose another agent");
    else
        propose(call, &c, true);
    resources_done(&c.from);
    resources_done(&c.to);
}

struct operation_draft { /* has every member, and its type says which one counts */
    Mesos__V1__Offer__Operation op;
    Mesos__V1__Offer__Operation__Reserve reserve;
    Mesos__V1__Offer__Operation__Unreserve unreserve;
    Mesos__V1__Offer__Operation__Create create;
    Mesos__V1__Offer__Operation__Destroy destroy;
    Mesos__V1__Offer__Operation__GrowVolume grow;
    Mesos__V1__Offer__Operation__ShrinkVolume shrink;
};

static void draft_init(struct operation_draft *d, enum conversion type, size_t n, Mesos__V1__Resource **resources) {
    *d = (struct operation_draft){
        .op = {.type = (Mesos__V1__Offer__Operation__Type)type,
               .reserve = &d->reserve,
               .unreserve = &d->unreserve,
               .create = &d->create,
               .destroy = &d->destroy,
               .grow_volume = &d->grow,
               .shrink_volume = &d->shrink},
        .reserve = {.n_resources = n, .resources = resources},
        .unreserve = {.n_resources = n, .resources = resources},
        .create = {.n_volumes = n, .volumes = resources},
        .destroy = {.n_volumes = n, .volumes = resources},
    };
}

/* Fills the draft from the member of the call's type, and returns the agent that it names, or NULL. */
static const Mesos__V1__AgentID *draft_of(const Mesos__V1__Master__Call *c, struct operation_draft *d) {
    switch (c->type) {
    case MESOS__V1__MASTER__CALL__TYPE__RESERVE_RESOURCES:
        draft_init(d, CONVERSION_RESERVE, c->reserve_resources->n_resources, c->reserve_resources->resources);
        d->reserve.n_source = c->reserve_resources->n_source;
        d->reserve.source = c->reserve_resources->source;
        return c->reserve_resources->agent_id;
    case MESOS__V1__MASTER__CALL__TYPE__UNRESERVE_RESOURCES:
        draft_init(d, CONVERSION_UNRESERVE, c->unreserve_resources->n_resources, c->unreserve_resources->resources);
        return c->unreserve_resources->agent_id;
    case MESOS__V1__MASTER__CALL__TYPE__CREATE_VOLUMES:
        draft_init(d, CONVERSION_CREATE, c->create_volumes->n_volumes, c->create_volumes->volumes);
        return c->create_volumes->agent_id;
    case MESOS__V1__MASTER__CALL__TYPE__DESTROY_VOLUMES:
        draft_init(d, CONVERSION_DESTROY, c->destroy_volumes->n_volumes, c->destroy_volumes->volumes);
        return c->destroy_volumes->agent_id;
    case MESOS__V1__MASTER__CALL__TYPE__GROW_VOLUME:
        draft_init(d, CONVERSION_GROW, 0, NULL);
        d->grow.volume = c->grow_volume->volume;
        d->grow.addition = c->grow_volume->addition;
        return c->grow_volume->agent_id;
    default:
        draft_init(d, CONVERSION_SHRINK, 0, NULL);
        d->shrink.volume = c->shrink_volume->volume;
        d->shrink.subtract = c->shrink_volume->subtract;
        return c->shrink_volume->agent_id;
    }
}

void operator_convert(struct call *call, const struct operator_call *op) {
    struct operation_draft d;
    if (!state_reserves(call->lead->state)) {
        operator_reply_unbuilt(op->x, op->type);
        return;
    }
    const Mesos__V1__AgentID *agent = draft_of(op->message, &d);
    if (agent)
        mesos_serve(call, agent->value, &d.op);
    else
        call_reply_text(call, 400, "Expecting 'agent_id' to be present: storage providers are not supported");
}

/* ---- its older addresses ---- */

/* Reads a field of the form that is a JSON array of resources. ERR_NOT_FOUND: the form has no such field. */
static int form_resources(const struct call *call, const char *form, const char *name, size_t *ret_n,
                          Mesos__V1__Resource ***ret, struct err *err) {
    static const char head[] = "{\"resources\":";
    size_t size = sizeof head + strlen(form) + 1;
    char *text = arena_alloc(call->arena, size);
    ProtobufCMessage *parsed = NULL;
    if (!text) return err_set(err, ERR_LIMIT, "The form data is too large");
    memcpy(text, head, sizeof head);
    int rc = http_query_get(form, name, text + strlen(head), size - strlen(head) - 1);
    if (rc) return err_set(err, rc, "Expecting '%s' in the form: a JSON array of resources", name);
    size_t len = strlen(text);
    text[len++] = '}';
    if (json_parse(&mesos__v1__offer__operation__unreserve__descriptor, (uint8_t *)text, len, call->arena, &parsed,
                   err))
        return err_wrap(err, "In '%s'", name);
    *ret_n = ((Mesos__V1__Offer__Operation__Unreserve *)parsed)->n_resources;
    *ret = ((Mesos__V1__Offer__Operation__Unreserve *)parsed)->resources;
    return 0;
}

static void form_serve(struct call *call, enum conversion type, const char *field) {
    const struct http_request *r = call->request;
    struct operation_draft d;
    struct err err = {0};
    Mesos__V1__Resource **resources = NULL;
    size_t n = 0;
    char id[STATE_ID_MAX + 1];
    const char *form =
        r->body_len <= OPERATOR_CALL_BYTES_MAX ? arena_strndup(call->arena, (const char *)r->body, r->body_len) : NULL;
    if (!state_reserves(call->lead->state)) {
        api_unbuilt(call);
    } else if (strcmp(r->method, "POST") != 0) {
        operator_reply_method(r, "POST");
    } else if (!form || strlen(form) != r->body_len || http_query_get(form, "slaveId", id, sizeof id)) {
        call_reply_format(call, 400, "Expecting the form 'slaveId=ID&%s=[...]' in the body", field);
    } else {
        int rc = form_resources(call, form, field, &n, &resources, &err);
        draft_init(&d, type, n, resources);
        if (rc == 0 && type == CONVERSION_RESERVE) {
            rc = form_resources(call, form, "source", &d.reserve.n_source, &d.reserve.source, &err);
            if (rc == ERR_NOT_FOUND) rc = 0;
        }
        if (rc)
            call_reply_text(call, 400, err.text);
        else
            mesos_serve(call, id, &d.op);
    }
}

void api_reserve(struct call *call) {
    form_serve(call, CONVERSION_RESERVE, "resources");
}

void api_unreserve(struct call *call) {
    form_serve(call, CONVERSION_UNRESERVE, "resources");
}

void api_create_volumes(struct call *call) {
    form_serve(call, CONVERSION_CREATE, "volumes");
}

void api_destroy_volumes(struct call *call) {
    form_serve(call, CONVERSION_DESTROY, "volumes");
}

/* ---- /conclave/v1/reservations ---- */

struct wanted {
    const Conclave__Catalog__ReservationChange *body;
    bool adds;
    struct resources amounts;
    Conclave__Log__Reservation reservation;
    Conclave__Log__ReservationLabel labels[RESERVATION_LABELS_MAX], *list[RESERVATION_LABELS_MAX];
};

static int wanted_read(const struct call *call, struct wanted *w, struct err *err) {
    if (call->request->body_len > OPERATOR_CALL_BYTES_MAX)
        return err_set(err, ERR_LIMIT, "The request body is too large");
    const Conclave__Catalog__ReservationChange *body = w->body = call_body(call, err);
    if (!body) return err->code == ERR_LIMIT ? ERR_LIMIT : ERR_INVALID;
    if (!role_valid(body->role) || !strcmp(body->role, "*"))
        return err_set(err, ERR_INVALID, "role: must be a valid role name other than *");
    if (body->n_labels > RESERVATION_LABELS_MAX) return err_set(err, ERR_INVALID, "labels: at most 32 are allowed");
    if (body->from && !w->adds)
        return err_set(err, ERR_INVALID, "from: this field is only valid when adding a reservation");
    if (body->resources && resources_parse_text(body->resources, &w->amounts, err)) return err->code;
    if (resources_empty(&w->amounts) && (w->adds || body->resources))
        return err_set(err, ERR_INVALID, "resources: required; use the same format as the agent's --resources flag");
    w->reservation.role = body->role;
    w->reservation.principal = *call->principal ? (char *)call->principal : NULL;
    w->reservation.labels = w->list;
    for (size_t i = 0; i < body->n_labels; i++) {
        char *sign = strchr(body->labels[i], '=');
        conclave__log__reservation_label__init(w->list[w->reservation.n_labels++] = &w->labels[i]);
        if (sign) *sign = '\0';
        w->labels[i].key = body->labels[i];
        w->labels[i].value = sign ? sign + 1 : NULL;
    }
    return 0;
}

static bool has_label(const Conclave__Log__Reservation *r, const Conclave__Log__ReservationLabel *wanted) {
    for (size_t i = 0; i < r->n_labels; i++) {
        const Conclave__Log__ReservationLabel *l = r->labels[i];
        if (!strcmp(l->key, wanted->key) && (!wanted->value || (l->value && !strcmp(l->value, wanted->value))))
            return true;
    }
    return false;
}

static bool is_source(const struct wanted *w, const struct resources_part *part) {
    const char *role = w->adds ? w->body->from : w->body->role;
    if (!role || !part->role) return !role && !part->role;
    if (part->volume || strcmp(part->role, role) != 0 || (!w->adds && !part->dynamic)) return false;
    for (size_t i = 0; !w->adds && i < w->reservation.n_labels; i++)
        if (!has_label(part->last, w->list[i])) return false;
    return true;
}

/* What is on offer counts as free, because the offers are rescinded. */
static bool source_find(const struct wanted *w, const struct agent *agent, struct resources *ret) {
    struct resources free_now = {0}, sources = {0};
    resources_copy(&free_now, agent_stock(agent));
    resources_remain(&free_now, &agent->used);
    for (uint32_t i = 0; i < resources_count(&free_now); i++) {
        const struct resources_part part = resources_part(&free_now, i);
        if (is_source(w, &part)) (void)resources_add(&sources, &part.alone);
    }
    if (resources_empty(&w->amounts))
        resources_copy(ret, &sources);
    else
        (void)resources_draw(&sources, &w->amounts, ret);
    resources_done(&free_now);
    resources_done(&sources);
    return !resources_empty(ret);
}

/* Returns a scalar that is wanted, and of which the agent has nothing at all; or NULL. */
static const char *name_unknown(const struct wanted *w, const struct agent *agent) {
    for (uint32_t i = 0; i < resources_count(&w->amounts); i++) {
        const char *name = resources_part(&w->amounts, i).name;
        if (resources_amount(&w->amounts, name) > 0 && resources_amount(agent_stock(agent), name) == 0) return name;
    }
    return NULL;
}

/* Returns a role that has refined the reservation of `role`, or NULL. */
static const char *refiner_of(const struct agent *agent, const char *role) {
    for (uint32_t i = 0; i < resources_count(&agent->stock); i++) {
        const struct resources_part part = resources_part(&agent->stock, i);
        if (part.refined_from && !strcmp(part.refined_from, role)) return part.role;
    }
    return NULL;
}

static void shortage_tell(const struct call *call, const struct wanted *w, const struct agent *agent) {
    const char *role = w->adds ? w->body->from : w->body->role;
    const char *unknown = name_unknown(w, agent), *refiner = role ? refiner_of(agent, role) : NULL;
    if (unknown) {
        call_reply_format(call, 409, "%.64s has no resource '%s': see conclave agent ls", agent->hostname, unknown);
        return;
    }
    const char *more = refiner   ? ". Some are reserved for a child role, so first release the reservation for "
                       : w->adds ? " and conclave agent ls"
                                 : ". To remove a static reservation, change the agent's --resources";
    call_reply_format(call, 409,
                      "%.64s has insufficient resources that are %s%.100s and not used by tasks or volumes: see "
                      "conclave reservation ls%s%.100s",
                      agent->hostname, role ? "reserved for " : "unreserved", role ? role : "", more,
                      refiner ? refiner : "");
}

static void wanted_serve(const struct call *call, const struct wanted *w, struct conversion_call *c) {
    struct err err = {0};
    if (!source_find(w, c->agent, &c->from)) {
        shortage_tell(call, w, c->agent);
        return;
    }
    if (!w->adds) resources_map(&c->from, RESOURCES_POPPED, &c->to);
    if (w->adds && resources_push_reservation(&c->from, &w->reservation, &c->to, &err))
        call_reply_text(call, 400, err.text);
    else
        propose(call, c, false);
}

void serve_reservation_action(struct call *call) {
    bool adds = call->operation->id == API_add_reservation;
    struct wanted w = {.adds = adds, .reservation = CONCLAVE__LOG__RESERVATION__INIT};
    struct conversion_call c = {.type = adds ? CONVERSION_RESERVE : CONVERSION_UNRESERVE};
    struct err err = {0};
    if (wanted_read(call, &w, &err))
        call_reply_text(call, err_http_status(err.code), err.text);
    else if ((c.agent = call_machine(call, w.body->machine)))
        wanted_serve(call, &w, &c);
    resources_done(&w.amounts);
    resources_done(&c.from);
    resources_done(&c.to);
}

void serve_list_reservations(struct call *call) {
    call_answer_kind(call, QUESTION_RESERVATIONS);
}
