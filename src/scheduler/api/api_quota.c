/* SPDX-License-Identifier: Apache-2.0
 * Weights and quota: the calls of Mesos, its addresses /weights and /quota, and POST /conclave/v1/roles. Each change
 * becomes one RoleSet, and apply judges it. */
#include "scheduler/api/api_quota.h"

#include <stdio.h>
#include <string.h>

#include "conclave/roles.pb-c.h"
#include "mesos/v1/master.pb-c.h"
#include "scheduler/api/changes/proposal.h"
#include "scheduler/api/handlers.h"
#include "scheduler/state/batches/identity.h"
#include "scheduler/state/holdings.h"
#include "scheduler/state/images.h"
#include "scheduler/state/quota.h"
#include "services/spec/spec_storage.h"
#include "wire/json.h"
#include "wire/resources_mesos.h"

#define BODY_BYTES_MAX (256u << 10) /* it is parsed on the state thread */

static const Mesos__V1__Master__Call *body(const struct operator_call *op) {
    return op->message;
}

static const struct role *role_after(const struct state *state, const struct role *role) {
    return state_quota_roles(state) ? state_role_next(state, role ? role->number : 0) : NULL;
}

/* ---- changes ---- */

static void answer(struct http_exchange *x, int status, const struct outcome *outcome, int conflict) {
    if (status)
        reply_outcome_unknown(x);
    else if (outcome->code == OUTCOME_OK || outcome->code == OUTCOME_NO_CHANGE)
        http_reply_text(x, 200, NULL);
    else
        http_reply_text(x, outcome->code == OUTCOME_CONFLICT ? conflict : 400, outcome->reason);
}

/* What `force` would allow is 400 for UPDATE_QUOTA, as in Mesos, and 409 for all others. */
static void updated(void *x, int status, const struct outcome *outcome) {
    answer(x, status, outcome, 400);
}

static void changed(void *x, int status, const struct outcome *outcome) {
    answer(x, status, outcome, 409);
}

/* Returns a command with so many empty terms, or NULL: the call is answered. */
static Conclave__Log__RoleSet *set_begin(const struct call *call, size_t count, bool force) {
    Conclave__Log__RoleSet *set = ARENA_MESSAGE(call->arena, Conclave__Log__RoleSet, CONCLAVE__LOG__ROLE_SET__INIT);
    Conclave__Log__RoleTerms **list = arena_alloc(call->arena, (count + 1) * sizeof(Conclave__Log__RoleTerms *));
    Conclave__Log__RoleTerms *terms = arena_alloc(call->arena, (count + 1) * sizeof *terms);
    if (!set || !list || !terms) {
        reply_unavailable(call->x, "Out of memory");
        return NULL;
    }
    for (size_t i = 0; i < count; i++)
        conclave__log__role_terms__init(list[i] = &terms[i]);
    set->n_roles = count;
    set->roles = list;
    set->has_force = set->force = force;
    return set;
}

/* `rc` says whether the request could be read. */
static void set_propose(const struct call *call, Conclave__Log__RoleSet *set, proposal_done done, int rc,
                        const struct err *err) {
    if (rc)
        call_reply_text(call, 400, err->text);
    else if (call->operation)
        call_propose(call, COMMAND_OF(role_set, set), NULL);
    else if ((rc = leader_propose(call->lead, call->principal, COMMAND_OF(role_set, set), done, call->x)))
        call_reply_not_proposed(call, rc);
}

static int weight_read(double weight, Conclave__Log__RoleTerms *ret, struct err *err) {
    int64_t milli = 0;
    if (scalar_to_milli(weight, "weight", &milli, NULL) || milli == 0 || milli > WEIGHT_MAX)
        return err_set(err, ERR_INVALID, "The weight of '%.60s' must be from 0.001 to 1000000", ret->role);
    ret->has_weight_milli = true;
    ret->weight_milli = (uint32_t)milli;
    return 0;
}

/* Appends to the text of a guarantee or a limit. */
static int amount_add(const struct call *call, char **text, const char *name, const Mesos__V1__Value__Scalar *scalar,
                      struct err *err) {
    char one[RESOURCES_AMOUNT_BYTES], all[RESOURCES_AMOUNTS_BYTES];
    int64_t milli = 0;
    if (!name || !*name || strlen(name) > RESOURCES_NAME_MAX || strpbrk(name, ":; \t"))
        return err_set(err, ERR_INVALID, "Invalid resource name '%.60s'", name ? name : "");
    if (!scalar)
        return err_set(err, ERR_INVALID, "Quotas apply only to scalar resources, and '%s' has no scalar value", name);
    int rc = scalar_to_milli(scalar->value, name, &milli, err);
    if (rc) return rc;
    int len = snprintf(all, sizeof all, "%s%s%s", *text, **text ? ";" : "", resources_amount_text(name, milli, one));
    if (len < 0 || (size_t)len >= sizeof all)
        return err_set(err, ERR_LIMIT, "A quota can specify at most %d resources", QUOTA_NAMES_MAX);
    *text = arena_strndup(call->arena, all, (size_t)len);
    return *text ? 0 : err_set(err, ERR_NOMEM, "The request is too large");
}

static void weights_change(const struct call *call, const Mesos__V1__Master__Call__UpdateWeights *c) {
    Conclave__Log__RoleSet *set = set_begin(call, c->n_weight_infos, false);
    struct err err;
    int rc = 0;
    if (!set) return;
    for (size_t i = 0; i < c->n_weight_infos && rc == 0; i++) {
        set->roles[i]->role = c->weight_infos[i]->role ? c->weight_infos[i]->role : (char *)"";
        rc = weight_read(c->weight_infos[i]->weight, set->roles[i], &err);
    }
    set_propose(call, set, changed, rc, &err);
}

void update_weights(struct call *call, const struct operator_call *op) {
    weights_change(call, body(op)->update_weights);
}

void update_quota(struct call *call, const struct operator_call *op) {
    const Mesos__V1__Master__Call__UpdateQuota *c = body(op)->update_quota;
    Conclave__Log__RoleSet *set = set_begin(call, c->n_quota_configs, c->force);
    struct err err;
    int rc = 0;
    if (!set) return;
    for (size_t i = 0; i < c->n_quota_configs && rc == 0; i++) {
        const Mesos__V1__Quota__QuotaConfig *config = c->quota_configs[i];
        Conclave__Log__RoleTerms *terms = set->roles[i];
        terms->role = config->role;
        terms->guarantee = terms->limit = (char *)"";
        for (size_t k = 0; k < config->n_guarantees && rc == 0; k++)
            rc = amount_add(call, &terms->guarantee, config->guarantees[k]->key, config->guarantees[k]->value, &err);
        for (size_t k = 0; k < config->n_limits && rc == 0; k++)
            rc = amount_add(call, &terms->limit, config->limits[k]->key, config->limits[k]->value, &err);
    }
    set_propose(call, set, updated, rc, &err);
}

static bool has_quota(const struct call *call, const char *name) {
    const struct role *role = state_role_by_name(call->lead->state, name);
    return role && role_has_quota(role);
}

static int guarantee_add(const struct call *call, char **text, const Mesos__V1__Resource *r, struct err *err) {
    if (r->n_reservations || r->reservation || (r->role && strcmp(r->role, "*") != 0) || r->disk || r->revocable ||
        r->shared)
        return err_set(err, ERR_INVALID, "The guarantee for '%.60s' must not include role or disk information",
                       r->name);
    return amount_add(call, text, r->name, r->type == MESOS__V1__VALUE__TYPE__SCALAR ? r->scalar : NULL, err);
}

/* The quota of Mesos before 1.9: a guarantee that is also the limit. */
static void old_quota_set(const struct call *call, const Mesos__V1__Quota__QuotaRequest *c) {
    Conclave__Log__RoleSet *set = set_begin(call, 1, c->force);
    char *text = (char *)"";
    struct err err;
    int rc = 0;
    if (!set) return;
    if (!c->role || c->n_guarantee == 0)
        rc = err_set(&err, ERR_INVALID, "A quota request requires 'role' and 'guarantee'");
    else if (has_quota(call, c->role))
        rc = err_set(&err, ERR_EXISTS, "Role '%.60s' already has a quota: remove the quota, or use UPDATE_QUOTA",
                     c->role);
    for (size_t i = 0; i < c->n_guarantee && rc == 0; i++)
        rc = guarantee_add(call, &text, c->guarantee[i], &err);
    set->roles[0]->role = c->role;
    set->roles[0]->guarantee = set->roles[0]->limit = text;
    set_propose(call, set, changed, rc, &err);
}

static void old_quota_remove(const struct call *call, const char *role) {
    Conclave__Log__RoleSet *set = set_begin(call, 1, false);
    struct err err;
    if (!set) return;
    int rc = has_quota(call, role) ? 0 : err_set(&err, ERR_NOT_FOUND, "The role '%.60s' has no quota", role);
    set->roles[0]->role = (char *)role;
    set->roles[0]->guarantee = set->roles[0]->limit = (char *)"";
    set_propose(call, set, changed, rc, &err);
}

void set_quota(struct call *call, const struct operator_call *op) {
    old_quota_set(call, body(op)->set_quota->quota_request);
}

void remove_quota(struct call *call, const struct operator_call *op) {
    old_quota_remove(call, body(op)->remove_quota->role);
}

static bool body_fits(const struct call *call) {
    if (call->request->body_len <= BODY_BYTES_MAX) return true;
    call_reply_text(call, 413, "The request body exceeds 256 KiB"); /* which frees the request */
    return false;
}

void serve_update_roles(struct call *call) {
    struct err err;
    if (!body_fits(call)) return;
    const Conclave__Roles__Change *c = call_body(call, &err);
    int rc = c ? 0 : err.code;
    Conclave__Log__RoleSet *set = set_begin(call, c ? c->n_roles : 0, c && c->force);
    if (!set) return;
    for (size_t i = 0; c && i < set->n_roles && rc == 0; i++) {
        const Conclave__Roles__Terms *from = c->roles[i];
        Conclave__Log__RoleTerms *to = set->roles[i];
        to->role = from->role;
        to->guarantee = from->guarantee;
        to->limit = from->limit;
        to->mounts = from->mounts;
        if (from->mounts && *from->mounts && !caller_may(call->caller, RIGHT_ADMIN)) {
            call_reply_text(call, 403, "Only an administrator can change a role's allowed mounts");
            return;
        }
        /* Below that level no role has any to take away. */
        if (from->mounts && !*from->mounts && state_config(call->lead->state)->level < STORAGE_LEVEL) to->mounts = NULL;
        to->has_max_services = from->has_max_services, to->max_services = from->max_services;
        to->has_max_copies = from->has_max_copies, to->max_copies = from->max_copies;
        to->has_max_volumes = from->has_max_volumes, to->max_volumes = from->max_volumes;
        to->max_image_mb = from->max_image_mb;
        to->has_max_image_mb = from->max_image_mb ||
                               (from->has_max_image_mb && state_config(call->lead->state)->level >= IMAGE_LIMITS_LEVEL);
        to->multi_node = from->multi_node;
        to->has_multi_node =
            from->multi_node || (from->has_multi_node && state_config(call->lead->state)->level >= MULTI_NODE_LEVEL);
        to->cpu_binding = from->cpu_binding;
        to->has_cpu_binding =
            from->cpu_binding || (from->has_cpu_binding && state_config(call->lead->state)->level >= CPU_BINDING_LEVEL);
        if (from->identity && (*from->identity || state_config(call->lead->state)->level >= JOB_IDENTITY_LEVEL))
            to->identity = from->identity;
        to->elastic = from->elastic;
        to->has_elastic =
            from->elastic || (from->has_elastic && state_config(call->lead->state)->level >= ELASTIC_LEVEL);
        to->has_weight_milli = from->has_weight;
        if (from->weight != 0) rc = weight_read(from->weight, to, &err);
    }
    set_propose(call, set, changed, rc, &err);
}

/* ---- reads ---- */

void get_weights(struct call *call, const struct operator_call *op) {
    struct operator_response response;
    struct message_writer *w = operator_response_begin(op, &response);
    for (const struct role *role = NULL; (role = role_after(call->lead->state, role));) {
        if (!role->weight_milli) continue;
        field_open(w, "weight_infos");
        field_double(w, "weight", scalar_from_milli(role->weight_milli));
        field_string(w, "role", role->name);
        field_close(w);
    }
    operator_response_send(op, &response);
}

static void info_write(struct message_writer *w, const struct role *role) {
    struct resources guarantee = {0};
    field_open(w, "infos");
    field_string(w, "role", role->name);
    if (resources_parse_text(role->guarantee, &guarantee, NULL) == 0) field_resources(w, "guarantee", &guarantee, NULL);
    resources_done(&guarantee);
    field_close(w);
}

/* The writer knows no maps, so this is made as a message. */
static void config_write(struct message_writer *w, const struct role *role) {
    const struct resources_amounts *guarantee = &role->quota->guarantee, *limit = &role->quota->limit;
    Mesos__V1__Quota__QuotaConfig config = MESOS__V1__QUOTA__QUOTA_CONFIG__INIT;
    Mesos__V1__Quota__QuotaConfig__GuaranteesEntry guarantees[QUOTA_NAMES_MAX], *guarantee_list[QUOTA_NAMES_MAX];
    Mesos__V1__Quota__QuotaConfig__LimitsEntry limits[QUOTA_NAMES_MAX], *limit_list[QUOTA_NAMES_MAX];
    Mesos__V1__Value__Scalar values[2 * QUOTA_NAMES_MAX], *value = values;
    for (uint32_t i = 0; i < guarantee->count; i++, value++) {
        mesos__v1__quota__quota_config__guarantees_entry__init(guarantee_list[i] = &guarantees[i]);
        mesos__v1__value__scalar__init(guarantees[i].value = value);
        guarantees[i].key = (char *)guarantee->items[i].name;
        value->value = scalar_from_milli(guarantee->items[i].milli);
    }
    for (uint32_t i = 0; i < limit->count; i++, value++) {
        mesos__v1__quota__quota_config__limits_entry__init(limit_list[i] = &limits[i]);
        mesos__v1__value__scalar__init(limits[i].value = value);
        limits[i].key = (char *)limit->items[i].name;
        value->value = scalar_from_milli(limit->items[i].milli);
    }
    config.role = role->name;
    config.n_guarantees = guarantee->count;
    config.guarantees = guarantee_list;
    config.n_limits = limit->count;
    config.limits = limit_list;
    field_message(w, "configs", &config);
}

static void status_write(struct message_writer *w, const struct state *state) {
    for (const struct role *role = NULL; (role = role_after(state, role));)
        if (role_has_quota(role)) info_write(w, role);
    for (const struct role *role = NULL; (role = role_after(state, role));)
        if (role_has_quota(role)) config_write(w, role);
}

void get_quota(struct call *call, const struct operator_call *op) {
    struct operator_response response;
    struct message_writer *w = operator_response_begin(op, &response);
    field_open(w, "status");
    status_write(w, call->lead->state);
    operator_response_send(op, &response);
}

static void figures_amounts(struct figures *f, const struct role *role, const struct resources_amounts *amounts,
                            const char *what) {
    char key[STATE_ID_MAX + RESOURCES_NAME_MAX + 80];
    for (uint32_t i = 0; i < amounts->count; i++) {
        (void)snprintf(key, sizeof key, "allocator/mesos/quota/roles/%s/resources/%s/%s", role->name,
                       amounts->items[i].name, what);
        figure_put(f, key, scalar_from_milli(amounts->items[i].milli));
    }
}

void figures_quota(struct figures *f, const struct state *state) {
    for (const struct role *role = NULL; (role = role_after(state, role));) {
        if (role->quota) figures_amounts(f, role, &role->quota->guarantee, "guarantee");
        if (role->quota) figures_amounts(f, role, &role->quota->limit, "limit");
    }
}

/* ---- the old addresses ---- */

static void weights_reply(const struct call *call) {
    struct json_writer w;
    struct buf text;
    buf_init(&text, CALL_ANSWER_MAX);
    json_writer_init(&w, &text);
    json_begin_array(&w);
    for (const struct role *role = NULL; (role = role_after(call->lead->state, role));) {
        if (!role->weight_milli) continue;
        json_begin_object(&w);
        member_string(&w, "role", role->name);
        json_key(&w, "weight");
        json_milli(&w, role->weight_milli);
        json_end_object(&w);
    }
    json_end_array(&w);
    call_reply_json(call, &text);
    buf_done(&text);
}

/* The body is the bare list of UPDATE_WEIGHTS. */
static void weights_put(const struct call *call) {
    const struct http_request *r = call->request;
    ProtobufCMessage *message = NULL;
    struct err err;
    struct buf text;
    buf_init(&text, BODY_BYTES_MAX + 64);
    (void)buf_append_str(&text, "{\"weight_infos\":");
    size_t begin = text.len;
    (void)buf_append(&text, r->body, r->body_len);
    if (buf_append(&text, "}", 2) || text.data[begin + strspn((const char *)text.data + begin, " \t\r\n")] != '[')
        call_reply_text(call, 400, "Expecting a list such as [{\"role\": \"dev\", \"weight\": 2}] in the body");
    else if (json_parse(&mesos__v1__master__call__update_weights__descriptor, text.data, text.len - 1, call->arena,
                        &message, &err))
        call_reply_text(call, 400, err.text);
    else
        weights_change(call, (const Mesos__V1__Master__Call__UpdateWeights *)message);
    buf_done(&text);
}

void api_weights(struct call *call) {
    if (!strcmp(call->request->method, "GET"))
        weights_reply(call);
    else if (strcmp(call->request->method, "PUT") != 0)
        operator_reply_method(call->request, "GET, PUT");
    else if (body_fits(call))
        weights_put(call);
}

static void quota_reply(const struct call *call) {
    struct message_writer w;
    struct buf text;
    buf_init(&text, CALL_ANSWER_MAX);
    message_begin(&w, &mesos__v1__quota__quota_status__descriptor, ENCODING_JSON, &text);
    status_write(&w, call->lead->state);
    message_end(&w);
    call_reply_json(call, &text);
    buf_done(&text);
}

static void quota_post(const struct call *call) {
    const struct http_request *r = call->request;
    ProtobufCMessage *message = NULL;
    struct err err;
    if (json_parse(&mesos__v1__quota__quota_request__descriptor, r->body, r->body_len, call->arena, &message, &err))
        call_reply_text(call, 400, err.text);
    else
        old_quota_set(call, (const Mesos__V1__Quota__QuotaRequest *)message);
}

void api_quota(struct call *call) {
    const struct http_request *r = call->request;
    const char *role = strstr(r->path, "/quota/");
    if (!strcmp(r->method, "GET"))
        quota_reply(call);
    else if (!strcmp(r->method, "DELETE") && role)
        old_quota_remove(call, role + strlen("/quota/"));
    else if (!strcmp(r->method, "DELETE"))
        call_reply_text(call, 400, "Specify the role in the path: DELETE /quota/ROLE");
    else if (strcmp(r->method, "POST") != 0)
        operator_reply_method(r, "GET, POST, DELETE");
    else if (body_fits(call))
        quota_post(call);
}
