/* SPDX-License-Identifier: Apache-2.0 */
#include "cli/service/client.h"

#include <stdlib.h>

#include "base/check.h"
#include "base/clock.h"
#include "cli/service/notes/note_filter.h"
#include "cli/service/stray_copies.h"
#include "cli/term/plain.h"
#include "wire/container_values.h"

#define ANSWER_MS 10000
#define LEADER_MS 30000 /* without a leader, until a command gives up */
#define NOTE_MS   2000  /* without a leader, until a command says so */

#define DISTANT_MS 10 /* with a shorter round trip, one connection is cheaper than many */

#define RESCALED_ATTEMPTS 10

int service_client_begin(struct service_client *c, const struct flag *table, int argc, char **argv, int *ret_rest,
                         int *ret_exit) {
    arena_init(&c->arena, CLIENT_ANSWER_MAX);
    return options_parse(table, &c->o, argc, argv, ret_rest, ret_exit);
}

int service_client_end(struct service_client *c, int rc) {
    prefetch_clear(&c->prefetch);
    arena_done(&c->arena);
    text_plain(c->err.text);
    if (rc == ERR_NO_QUORUM && c->answered && !c->sent && !c->shows_only)
        (void)err_wrap(&c->err, "nothing was changed (see conclave status)");
    if (rc) return rc > 0 ? rc : fail(&c->err);
    if (c->stale)
        fprintf(stderr,
                "conclave: the cluster has no leader, so this output may be out of date; see conclave status\n");
    return c->stale ? EXIT_NO_QUORUM : 0;
}

bool stack_roles_have(const struct stack_roles *roles, const char *role) {
    for (size_t i = 0; i < roles->count; i++)
        if (!strcmp(roles->items[i], role)) return true;
    return false;
}

bool service_role_meant(const struct service_client *c, const char *role) {
    return c->role ? !strcmp(c->role, role) : c->roles.count == 0 || stack_roles_have(&c->roles, role);
}

void service_say(const struct service_client *c, const char *fmt, ...) {
    if (c->quiet) return;
    FILE *out = c->o.output == OUTPUT_TABLE && !c->says_on_stderr ? stdout : stderr;
    char *line;
    va_list ap;
    va_start(ap, fmt);
    int len = vasprintf(&line, fmt, ap);
    va_end(ap);
    CHECK(len >= 0);
    text_plain(line);
    fprintf(out, "%s\n", line);
    (void)fflush(out);
    free(line);
}

void service_say_lines(const struct service_client *c, const struct buf *text) {
    for (size_t begin = 0, end = 0; end < text->len; end++) {
        if (text->data[end] != '\n') continue;
        service_say(c, "  %.*s", (int)(end - begin), (const char *)text->data + begin);
        begin = end + 1;
    }
}

/* ---- requests ---- */

struct asking {
    struct service_client *c;
    struct request request;
    struct options masters; /* those that the next attempt asks */
    uint64_t begin_ms;      /* before the search for a leader, which takes long if masters hang */
    bool noted;
};

static void attempt_prepare(struct asking *a, bool led) {
    if (a->c->stale) a->request.headers[0] = NULL;
    a->masters = a->c->o;
    if (!led && a->c->answered) a->masters.master_count = 1; /* the others know no leader either, or they hang */
}

static void on_leaderless(void *ctx, const struct err *why) {
    struct asking *a = ctx;
    if (clock_mono_ms() - a->begin_ms < NOTE_MS) return;
    bool led = client_leader_first(&a->c->o); /* a master that hangs is not asked first again */
    if (!a->noted && !a->c->shows_only) fprintf(stderr, "conclave: still waiting: %s\n", why->text);
    a->c->stale = a->c->shows_only;
    a->noted = true;
    attempt_prepare(a, led);
}

/* Repeats a request until a leader answers. Sets *ret_unsure if an earlier attempt may have been carried out. */
static int ask(struct service_client *c, const struct api_call *call, const struct request *how, struct arena *arena,
               bool *ret_unsure) {
    struct api_encoded encoded = api_encode(call, how);
    struct asking a = {.c = c, .request = encoded.request, .begin_ms = clock_mono_ms()};
    struct answer answer;
    if (prefetch_take(&c->prefetch, c->o.masters[0], &encoded.request, &answer)) {
        int rc = answer_judge(&answer, c->o.masters[0], &c->err);
        api_encoded_done(&encoded);
        if (rc) answer_done(&answer);
        return rc ? rc : api_finish(call, &answer, arena, &c->err);
    }
    bool led = c->answered || client_leader_first(&c->o);
    c->answered = led || client_any_answers(&c->o);
    if (c->answered && c->o.masters_by == MASTERS_BY_DEV)
        c->o.masters_by = MASTERS_BY_HOST; /* errors must not deny it */
    struct leader_wait wait = {
        .limit_ms = c->answered ? LEADER_MS : 0, .repeatable = true, .on_pause = on_leaderless, .ctx = &a};
    a.request.timeout_ms = ANSWER_MS;
    a.request.wait = &wait;
    attempt_prepare(&a, led);
    const uint64_t asked_ms = clock_mono_ms();
    int rc = client_ask(&a.masters, &a.request, &answer, &c->err);
    const uint64_t took_ms = clock_mono_ms() - asked_ms + 1;
    if (!c->round_trip_ms || took_ms < c->round_trip_ms) c->round_trip_ms = took_ms;
    api_encoded_done(&encoded);
    if (clock_mono_ms() - a.begin_ms >= NOTE_MS) (void)client_leader_first(&c->o); /* for the next request */
    if (ret_unsure) *ret_unsure |= wait.unsure;
    return rc ? rc : api_finish(call, &answer, arena, &c->err);
}

int service_get_in(struct service_client *c, const struct api_call *call, struct arena *arena) {
    const struct request how = {.headers = {READ_LINEARIZABLE}, .keep_alive = true, .watched = &c->o};
    return ask(c, call, &how, arena, NULL);
}

void service_call_ahead(struct service_client *c, const struct api_call *call) {
    struct request how = {.timeout_ms = ANSWER_MS};
    if (api_method_reads(call->operation->method)) how.headers[0] = READ_LINEARIZABLE;
    if (c->round_trip_ms > DISTANT_MS && !c->stale) prefetch_add(&c->prefetch, call, &how);
}

void service_look_ahead(struct service_client *c, const char *name) {
    if (service_name_check(name, NULL) == 0)
        service_call_ahead(c, API(get_service, NULL, .name = name, .limit = SERVICE_ROWS_MAX));
}

int service_get(struct service_client *c, const struct api_call *call) {
    return service_get_in(c, call, &c->arena);
}

int service_post(struct service_client *c, const struct api_call *call, bool *ret_unsure) {
    return ask(c, call, &(struct request){0}, &c->arena, ret_unsure);
}

int services_all(struct service_client *c, ServiceView **ret) {
    return service_get(c, API(list_services, ret, .limit = SERVICE_ROWS_MAX));
}

void service_each(const struct options *o, bool jobs, void (*each)(void *ctx, const char *name, const char *status),
                  void *ctx) {
    const ServiceView *all = NULL;
    struct arena arena;
    struct err err;
    arena_init(&arena, CLIENT_ANSWER_MAX);
    (void)api_read_leader(o, API(list_services, &all, .kind.word = jobs ? "job" : NULL), &arena, &err);
    for (size_t i = 0; all && i < all->n_services; i++)
        each(ctx, all->services[i]->name, all->services[i]->status);
    arena_done(&arena);
}

/* ---- one service ---- */

bool service_copy_ended(const CopyRow *copy) {
    return copy->task && copy->n_ends && !strcmp(copy->task, copy->ends[0]->task);
}

const VersionRow *service_version(const ServiceView *view, uint64_t version) {
    for (size_t i = 0; i < view->n_versions; i++)
        if (view->versions[i]->version == version) return view->versions[i];
    return NULL;
}

int service_look(struct service_client *c, const char *name, struct arena *arena, ServiceView **ret) {
    ServiceView *view = NULL;
    int rc = service_name_check(name, &c->err);
    if (rc == 0) rc = service_get_in(c, API(get_service, &view, .name = name, .limit = SERVICE_ROWS_MAX), arena);
    *ret = view;
    c->submits |= view && view->runs_deployments;
    if (view && (view->n_services != 1 || !service_version(view, view->services[0]->version)))
        return err_set(&c->err, ERR_PARSE, "the master returned an incomplete response for %s", name);
    return rc == ERR_NOT_FOUND ? 0 : rc;
}

/* Masters of 0.1.0 pass over the filter. */
int services_of_source(struct service_client *c, const char *source, ServiceView **ret) {
    size_t kept = 0;
    int rc = service_get(c, API(list_services, ret, .limit = SERVICE_ROWS_MAX, .source = source));
    if (rc) return rc;
    ServiceView *all = *ret;
    for (size_t i = 0; i < all->n_services; i++) {
        const char *own = all->services[i]->stack ? all->services[i]->stack : all->services[i]->source;
        if (own && !strcmp(own, source) && service_role_meant(c, all->services[i]->role))
            all->services[kept++] = all->services[i];
    }
    all->n_services = kept;
    return 0;
}

struct compose_service service_wanted(const ServiceView *view) {
    const ServiceRow *s = view->services[0];
    const VersionRow *version = service_version(view, s->version);
    CHECK(version);
    return (struct compose_service){s->name, s->role, !s->job, s->count, .spec = version->stored};
}

bool service_can_pull(const ServiceView *before, const char *image) {
    const char *old = before ? service_wanted(before).spec->image : NULL;
    if (!image || !old || strcmp(image, old) != 0 || !image_name_moves(image)) return false;
    if (!before->pins_images)
        fprintf(stderr,
                "conclave: note: %s: re-resolving an image tag requires feature level 2; specify a different tag or a "
                "digest, or see conclave upgrade check\n",
                before->services[0]->name);
    return before->pins_images;
}

const char *service_json(struct service_client *c, const struct compose_service *service) {
    struct json_writer w;
    struct buf json;
    buf_init(&json, CLIENT_ANSWER_MAX);
    json_writer_init(&w, &json);
    compose_print(&w, service);
    const char *text = arena_strndup(&c->arena, (const char *)json.data, json.len);
    CHECK(text && !json.failed);
    buf_done(&json);
    return text;
}

/* ---- changes ---- */

static uint64_t revision_of(const ServiceView *view) {
    return view ? view->services[0]->revision : 0;
}

static const char *change_name(const struct service_change *change) {
    return change->put ? change->put->name : change->before->services[0]->name;
}

/* Returns the arguments that the puts of one and of several services have in common. */
static struct api_args put_arguments(const struct service_client *c, const struct service_change *change) {
    struct api_args args = c->deployment ? *c->deployment : (struct api_args){0};
    args.source = change->source;
    args.dry_run = change->dry_run;
    args.take_route = change->take_route;
    args.adopt = c->adopts;
    args.no_deps = change->no_deps;
    args.no_fallback = change->no_fallback;
    args.no_start = change->no_start;
    args.shown_notes = change->shown_notes;
    args.has_shown_notes = change->shown_notes != NULL;
    return args;
}

static struct api_args change_arguments(const struct service_client *c, const struct service_change *change) {
    struct api_args args = {0};
    if (change->put) {
        args = put_arguments(c, change);
        args.digest = change->put->digest;
    } else if (change->kind == CHANGE_REMOVE && c->deployment) {
        args = *c->deployment;
        args.claim = false;
    }
    args.name = change_name(change);
    args.dry_run = change->dry_run;
    args.if_revision = revision_of(change->before);
    args.has_if_revision = true;
    args.grace_ms = change->has_grace ? change->grace_ms : 0;
    args.has_grace_ms = change->has_grace;
    bool has_level_2 = change->before && change->before->pins_images;
    if (has_level_2 && (change->put || change->kind == CHANGE_RESTART)) {
        args.pull = change->pull;
        args.has_pull = change->pull || change->keep_build;
        args.rebalance = change->rebalance;
    }
    return args;
}

void service_send_ahead(struct service_client *c, const struct service_change *change) {
    CHECK(change->put && change->dry_run);
    if (c->round_trip_ms <= DISTANT_MS) return;
    struct api_call *call = API_JSON(put_service, service_json(c, change->put), NULL);
    call->args = change_arguments(c, change);
    service_call_ahead(c, call);
}

/* `up` prints these after its dry run. For an unchanged service it omits the notes that it could not filter. */
static void remarks_print(struct service_client *c, const struct service_change *change,
                          const Conclave__Catalog__Changed *answer) {
    bool plans = c->notes && change->dry_run;
    if (plans) c->notes->is_stored = answer->keeps_notes;
    bool with_notes = !change->checked || (plans && (c->notes->is_stored || c->notes->shows_all));
    for (size_t i = 0; with_notes && i < answer->n_notes; i++)
        service_note(c, "%s: %s", change_name(change), answer->notes[i]);
    for (size_t i = 0; (plans || !change->checked) && i < answer->n_warnings; i++)
        service_warn("%s: %s", change_name(change), answer->warnings[i]);
}

static int change_send(struct service_client *c, const struct service_change *change, uint64_t *ret_version,
                       bool *ret_unsure) {
    Conclave__Catalog__Change body = CONCLAVE__CATALOG__CHANGE__INIT;
    const Conclave__Catalog__Changed *answer = NULL;
    body.has_count = change->kind == CHANGE_SCALE;
    body.count = (uint32_t)change->number;
    body.has_version = !body.has_count && change->number;
    body.version = change->number;
    body.has_keep_secrets = body.keep_secrets = change->keep_secrets;
    body.has_ticket =
        c->ticket && (change->kind == CHANGE_ROLLBACK || (change->kind == CHANGE_REMOVE && !c->deployment));
    body.ticket = c->ticket;
    struct api_call *call = change->put
                                ? API_JSON(put_service, service_json(c, change->put), &answer)
                                : api_variant((enum api_id)change->kind, API_BODY(scale_service, &body, &answer));
    call->args = change_arguments(c, change);
    int rc = service_post(c, call, ret_unsure);
    c->sent |= !change->dry_run && (rc == 0 || *ret_unsure);
    if (rc) return rc;
    *ret_version = answer->version;
    if (change->ret_port_unoffered) *change->ret_port_unoffered = answer->port_unoffered;
    if (change->ret_reverts_secrets) *change->ret_reverts_secrets = answer->reverts_secrets;
    remarks_print(c, change, answer);
    return 0;
}

static bool version_has(struct service_client *c, const VersionRow *version, Conclave__Services__Spec *spec) {
    return !strcmp(service_json(c, &(struct compose_service){.spec = version->stored}),
                   service_json(c, &(struct compose_service){.spec = spec}));
}

/* Tells whether a later revision of the service shows the change. A new version may have been rolled back since. */
static bool change_shows(struct service_client *c, const struct service_change *change, const ServiceView *now,
                         uint64_t *ret_version) {
    if (!now) return change->kind == CHANGE_REMOVE;
    const ServiceRow *s = now->services[0];
    const ServiceView *before = change->before;
    const VersionRow *added = service_version(now, before ? before->versions[0]->version + 1 : 1);
    const VersionRow *version = added ? added : service_version(now, s->version);
    CHECK(version && (before || change->put));
    *ret_version = version->version;
    if (change->put)
        return version_has(c, version, change->put->spec) && (!s->stopped || change->no_start) &&
               (added || !change->pull) && (!change->put->has_count || change->put->count == s->count);
    switch (change->kind) {
    case CHANGE_SCALE:
        return s->count == change->number && !s->stopped;
    case CHANGE_RESTART:
        return !s->stopped && (added || before->services[0]->stopped);
    case CHANGE_ROLLBACK:
        return change->number ? s->version == change->number : !added && s->version != before->services[0]->version;
    case CHANGE_STOP:
        return s->stopped;
    case CHANGE_RETRY:
        return !s->stopped && !added;
    case CHANGE_RUN:
        return now->n_copies && (!before->n_copies || now->copies[0]->slot > before->copies[0]->slot);
    default:
        return !strcmp(s->status, "removing");
    }
}

bool specs_differ(Conclave__Services__Spec *a, Conclave__Services__Spec *b) {
    struct buf lines;
    buf_init(&lines, COMPOSE_FILE_MAX);
    unsigned count =
        compose_diff(&(struct compose_service){.spec = a}, &(struct compose_service){.spec = b}, false, &lines);
    buf_done(&lines);
    return count > 0;
}

/* The masters scale a global service as machines come and go. That is nobody's change which ours would overwrite. */
static bool is_only_rescaled(const ServiceView *before, const ServiceView *now) {
    const ServiceRow *a = before ? before->services[0] : NULL, *b = now ? now->services[0] : NULL;
    return a && b && a->revision != b->revision && a->version == b->version && a->stopped == b->stopped;
}

static int change_send_past_rescaling(struct service_client *c, struct service_change change, uint64_t *ret_version,
                                      bool *ret_unsure) {
    for (unsigned attempt = 1;; attempt++) {
        ServiceView *now = NULL;
        int rc = change_send(c, &change, ret_version, ret_unsure);
        bool is_global = change.before && service_wanted(change.before).spec->global;
        if (rc != ERR_EXISTS || !is_global || *ret_unsure || attempt == RESCALED_ATTEMPTS) return rc;
        const struct err refusal = c->err;
        if (service_look(c, change_name(&change), &c->arena, &now) || !is_only_rescaled(change.before, now)) {
            c->err = refusal;
            return rc;
        }
        change.before = now;
    }
}

int service_send(struct service_client *c, const struct service_change *change, uint64_t *ret_version) {
    const char *name = change_name(change);
    bool unsure = false;
    int rc = change_send_past_rescaling(c, *change, ret_version, &unsure);
    if (rc == ERR_EXISTS || rc == ERR_NOT_FOUND) {
        const struct err refusal = c->err;
        ServiceView *now = NULL;
        rc = service_look(c, name, &c->arena, &now);
        if (rc == 0 && revision_of(now) == revision_of(change->before))
            return err_set(&c->err, refusal.code, "%s", refusal.text);
        bool by_masters = c->deployment && change->kind == CHANGE_REMOVE; /* they remove replaced services too */
        if (rc == 0 && !((unsure || by_masters) && change_shows(c, change, now, ret_version)))
            return err_set(&c->err, ERR_EXISTS, "%s was modified concurrently; check conclave ps %s and try again",
                           name, name);
    }
    if (rc == ERR_NO_QUORUM && unsure)
        return err_set(
            &c->err, ERR_NO_QUORUM,
            "the cluster has no leader, and the change may have been applied; check conclave ps %s before retrying",
            name);
    bool ends_all = change->kind == CHANGE_STOP || change->kind == CHANGE_REMOVE ||
                    (change->kind == CHANGE_SCALE && !change->number);
    if (rc == 0 && ends_all && !change->dry_run && change->before) stray_copies_note(&c->o, change->before);
    return rc;
}

/* ---- several services at once ---- */

/* Older masters reject this member, so it is omitted if it would be empty. */
static void digests_print(struct json_writer *w, const struct service_change *changes, size_t count) {
    size_t printed = 0;
    for (size_t i = 0; i < count; i++) {
        if (!changes[i].put->digest) continue;
        if (printed++ == 0) member_object(w, "digest");
        member_string(w, changes[i].put->name, changes[i].put->digest);
    }
    if (printed) json_end_object(w);
}

static void puts_print(const struct service_change *changes, size_t count, struct buf *ret) {
    struct json_writer w;
    json_writer_init(&w, ret);
    json_begin_object(&w);
    member_object(&w, "services");
    for (size_t i = 0; i < count; i++) {
        json_key(&w, changes[i].put->name);
        compose_print(&w, changes[i].put);
    }
    json_end_object(&w);
    member_object(&w, "if_revision");
    for (size_t i = 0; i < count; i++)
        member_u64(&w, changes[i].put->name, revision_of(changes[i].before));
    json_end_object(&w);
    digests_print(&w, changes, count);
    member_object(&w, "pull");
    for (size_t i = 0; i < count; i++)
        if (changes[i].pull) member_u64(&w, changes[i].put->name, 1);
    json_end_object(&w);
    json_end_object(&w);
    (void)buf_append_byte(ret, '\0');
}

/* A request whose answer was lost is refused when it is repeated. Returns 0 if the first one has made the changes. */
static int puts_show(struct service_client *c, const struct service_change *changes, size_t count,
                     uint64_t *ret_versions) {
    const struct err refusal = c->err;
    for (size_t i = 0; i < count; i++) {
        ServiceView *now = NULL;
        int rc = service_look(c, changes[i].put->name, &c->arena, &now);
        if (rc) return rc;
        if (!change_shows(c, &changes[i], now, &ret_versions[i]))
            return err_set(&c->err, refusal.code, "%s", refusal.text);
    }
    return 0;
}

int service_send_all(struct service_client *c, const struct service_change *changes, size_t count,
                     uint64_t *ret_versions, bool *ret_together) {
    const Conclave__Catalog__ChangedAll *answer = NULL;
    struct buf body;
    bool unsure = false;
    buf_init(&body, COMPOSE_FILE_MAX);
    puts_print(changes, count, &body);
    struct api_call *call = API_JSON(put_services, (const char *)body.data, &answer);
    call->args = put_arguments(c, changes);
    int rc = body.failed ? err_set(&c->err, ERR_IO, "the service definitions exceed the maximum request size")
                         : service_post(c, call, &unsure);
    buf_done(&body);
    *ret_together = rc == 0 && answer->together;
    if (changes->dry_run) return rc == ERR_IO ? 0 : rc; /* too large, or the masters have no such route */
    c->sent |= rc == 0 || unsure;
    for (size_t i = 0; rc == 0 && i < count && i < answer->n_services; i++)
        ret_versions[i] = answer->services[i]->version;
    if (rc == ERR_EXISTS && unsure) return puts_show(c, changes, count, ret_versions);
    if (rc == ERR_NO_QUORUM && unsure)
        return err_set(&c->err, rc,
                       "the cluster has no leader, so the change may not have been applied; it is never applied in "
                       "part, so run the command again");
    return rc && rc != ERR_NO_QUORUM && !c->sent ? err_wrap(&c->err, "nothing was changed") : rc;
}
