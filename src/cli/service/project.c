/* SPDX-License-Identifier: Apache-2.0 */
#include "cli/service/project.h"

#include <errno.h>
#include <limits.h>
#include <stdlib.h>
#include <unistd.h>

#include "base/check.h"
#include "base/saved_text.h"
#include "cli/client/api.h"
#include "cli/client/connection.h"
#include "cli/service/app_files.h"
#include "cli/service/notes/note_filter.h"
#include "cli/service/notes/plain_notes.h"
#include "cli/service/plain_trial.h"
#include "cli/service/stack_cluster.h"
#include "cli/service/stack_roles.h"
#include "cli/service/stack_values.h"
#include "cli/service/volume_find.h"
#include "cli/term/plain.h"
#include "services/body/tree.h"
#include "services/marathon/file.h"

/* ---- files ---- */

static int stream_append(FILE *f, const char *path, struct buf *ret, struct err *err) {
    char piece[4096];
    for (size_t len; !ret->failed && (len = fread(piece, 1, sizeof piece, f)) > 0;)
        (void)buf_append(ret, piece, len);
    if (ret->failed) return err_set(err, ERR_LIMIT, "%.160s is larger than %zu bytes", path, ret->max);
    return ferror(f) ? err_sys(err, errno, "%.160s", path) : 0;
}

int project_bytes_append(const char *path, struct buf *ret, struct err *err) {
    if (!strcmp(path, "-")) return stream_append(stdin, path, ret, err);
    FILE *f = fopen(path, "re");
    if (!f) return err_sys(err, errno, "%.160s", path);
    int rc = stream_append(f, path, ret, err);
    (void)fclose(f);
    return rc;
}

/* The standard input and the first file are kept, because they are read more than once, and may be pipes. */
static int file_append(void *arg, const char *path, struct buf *ret, struct err *err) {
    struct project *p = arg;
    bool piped = !strcmp(path, "-");
    if (!piped && (!p->path || strcmp(path, p->path) != 0)) return project_bytes_append(path, ret, err);
    struct buf *kept = piped ? &p->piped : &p->first;
    bool *has = piped ? &p->has_piped : &p->has_first;
    int rc = *has ? 0 : project_bytes_append(path, kept, err);
    *has = true;
    return rc || !kept->len ? rc : buf_append(ret, kept->data, kept->len);
}

/* CONCLAVE_CA_PEM defaults to the CA of the selected cluster, so that a file can pass it to a service. */
static const char *environment_get(void *arg, const char *name) {
    const char *value = getenv(name);
    (void)arg;
    if (!value && !strcmp(name, "CONCLAVE_CA_PEM")) return connection_ca_pem();
    return value;
}

static struct stack_host host_of(struct project *p) {
    return (struct stack_host){.arg = p,
                               .variable = environment_get,
                               .file = file_append,
                               .stat = stack_path_stat,
                               .resolve = stack_path_resolve};
}

const char *project_usual_file(void) {
    const char *const *name = stack_usual_files;
    while (*name && access(*name, F_OK) != 0)
        name++;
    return *name;
}

bool project_is_path(const char *word) {
    return strpbrk(word, "./") || !strcmp(word, "-");
}

/* Only the last directory counts, as in Compose, so that the same checkout works on another host. */
static const char *plain_source_of(struct project *p) {
    const struct tree_item *name = tree_find(p->top, "name");
    char whole[PATH_MAX];
    if (name && name->value->kind == TREE_TEXT && *name->value->text) return name->value->text;
    if (!strcmp(p->path, "-") || !realpath(p->path, whole)) return NULL;
    const char *slash = memrchr(whole, '/', (size_t)(basename(whole) - 1 - whole)), *source = slash ? slash + 1 : whole;
    return arena_strndup(&p->client->arena, source, strlen(source));
}

/* Without a file `path` stays NULL. A stack may still have one, by COMPOSE_FILE. */
static int project_open(struct project *p, struct err *err) {
    static const struct tree_bounds bounds = {COMPOSE_FILE_MAX, 100 * COMPOSE_FILE_SERVICES, COMPOSE_FILE_SERVICES};
    const struct tree *documents = NULL;
    buf_init(&p->text, COMPOSE_FILE_MAX);
    buf_init(&p->piped, COMPOSE_FILE_MAX);
    buf_init(&p->first, COMPOSE_FILE_MAX);
    if (!p->path) p->path = p->files.count ? p->files.items[0] : project_usual_file();
    int rc = p->path ? file_append(p, p->path, &p->text, err) : 0;
    if (rc || !p->path) return rc;
    if (saved_text_clean(&p->text, err)) return err_wrap(err, "%.160s", p->path);
    if (tree_read_documents(p->text.data, p->text.len, &bounds, &p->client->arena, &documents, NULL) == 0 &&
        documents->first)
        p->top = documents->first->value;
    p->source = p->plain_source = plain_source_of(p);
    return 0;
}

void project_done(struct project *p) {
    buf_done(&p->text);
    buf_done(&p->piped);
    buf_done(&p->first);
    stack_done(&p->plain);
    stack_done(&p->stack);
    stack_done(&p->uncorrected);
}

/* ---- reading ---- */

static int project_plain_read(struct project *p, enum stack_mode mode, bool name_only) {
    const struct stack_host host = host_of(p);
    stack_done(&p->plain);
    return stack_read(&(struct stack_request){.mode = mode, .files = {&p->path, 1}, .name_only = name_only}, &host,
                      &p->plain);
}

static struct stack_texts texts_of(const struct flag_list *list) {
    return (struct stack_texts){list->items, list->count};
}

static struct stack_request request_of(const struct project *p) {
    char *directory = getcwd(NULL, 0);
    const struct stack_request request = {
        .name = p->client->stack,
        .directory = directory ? arena_strndup(&p->client->arena, directory, strlen(directory)) : "/",
        .project_directory = p->directory,
        .as_compose = p->as_compose,
        .extras = p->extras,
        .files = texts_of(&p->files),
        .env_files = texts_of(&p->env_files),
        .profiles = texts_of(&p->profiles),
        .strict_mounts = p->strict_mounts,
        .docker_images = p->docker_images,
        .build = p->build};
    free(directory);
    CHECK(request.directory);
    return request;
}

static int project_stack_read(struct project *p, struct stack_texts services, bool name_only) {
    const struct stack_host host = host_of(p);
    struct stack_request request = request_of(p);
    request.services = services;
    request.name_only = name_only;
    stack_done(&p->stack);
    return stack_read(&request, &host, &p->stack);
}

static void remark_print(const char *kind, const char *file, unsigned line, const char *text) {
    char whole[800], place[32] = "";
    if (line) (void)snprintf(place, sizeof place, "line %u: ", line);
    (void)snprintf(whole, sizeof whole, "%s%.200s%s%s%s", kind, file, *file ? ": " : "", place, text);
    text_plain(whole);
    fprintf(stderr, "conclave: %s\n", whole);
}

static void remarks_print(const char *kind, const struct stack_remarks *remarks) {
    for (const struct stack_remark *one = remarks->first; one; one = one->next)
        if (one->scope == STACK_NOTE_ALWAYS) remark_print(kind, one->file, one->line, one->text);
}

static const char *faulty_file(const struct project *p) {
    const char *file = NULL;
    for (const struct stack_remark *one = p->stack.mistakes.first; one; one = one->next) {
        if (!*one->file) continue;
        if (file && strcmp(file, one->file) != 0) return "multiple files";
        file = one->file;
    }
    return basename(file ? file : p->path);
}

/* Notes come too, because a variable that is not set is often the cause. */
static int stack_refuse(struct project *p) {
    remarks_print("note: ", &p->stack.notes);
    remarks_print("", &p->stack.mistakes);
    p->client->err = p->stack.err;
    if (p->as_compose) return err_wrap(&p->client->err, "%.60s", faulty_file(p));
    return p->path ? err_wrap(&p->client->err, "%.60s, read as a stack", basename(p->path)) : p->client->err.code;
}

/* ---- which of the two ---- */

static bool is_asked_as_stack(const struct project *p) {
    return p->client->stack || p->files.count > 1 || p->env_files.count || p->profiles.count || !p->path;
}

/* What `conclave inspect` prints of a stack's service is a plain file, which has x-stack. */
static bool has_images(const struct project *p) {
    const struct tree_item *services = tree_find(p->top, "services");
    bool found = tree_find(p->top, "include") != NULL;
    for (const struct tree_item *item = services ? services->value->first : NULL; item; item = item->next) {
        if (tree_find(item->value, "x-stack")) return false;
        found |=
            tree_find(item->value, "image") || tree_find(item->value, "build") || tree_find(item->value, "extends");
    }
    return found;
}

static bool needs_stack(struct project *p) {
    return has_images(p) && project_plain_read(p, STACK_MODE_PLAIN_TRIAL, false) != 0;
}

bool project_has_service(const struct project *p, const char *key) {
    const struct tree_item *services = tree_find(p->top, "services");
    return services && tree_find(services->value, key);
}

/* Tells whether the name is that of one of the file's services, in the stack or else as it stands. */
static bool file_gives(const struct project *p, const char *name, bool in_stack) {
    const struct tree_item *services = tree_find(p->top, "services");
    char own[SERVICE_NAME_MAX + 1];
    for (const struct tree_item *item = in_stack && services ? services->value->first : NULL; item && item->key;
         item = item->next) {
        stack_service_name(p->stack.name, item->key, own);
        if (!strcmp(own, name)) return true;
    }
    return !in_stack && project_has_service(p, name);
}

enum trace { TRACE_NONE, TRACE_VOLUME, TRACE_SERVICE };

/* Finds what the cluster has left of the file under one reading. */
static int trace_find(struct project *p, bool as_stack, enum trace *ret) {
    const char *source = as_stack ? p->stack.name : p->plain_source;
    ServiceView *all = NULL;
    VolumeList *list = NULL;
    *ret = TRACE_NONE;
    if (!source || strlen(source) > SERVICE_SOURCE_MAX) return 0;
    int rc = services_of_source(p->client, source, &all);
    for (size_t i = 0; rc == 0 && i < all->n_services; i++)
        if (!all->services[i]->stack == !as_stack && file_gives(p, all->services[i]->name, as_stack))
            *ret = TRACE_SERVICE;
    if (rc || *ret) return rc;
    rc = volumes_get(p->client, &(struct volume_query){.source = source}, &p->client->arena, &list);
    for (size_t i = 0; rc == 0 && i < list->n_volumes; i++)
        for (size_t k = 0; k < list->volumes[i]->n_users; k++) {
            const Conclave__Catalog__VolumeUser *user = list->volumes[i]->users[k];
            if (user->source && !strcmp(user->source, source) && file_gives(p, user->service, as_stack))
                *ret = TRACE_VOLUME;
        }
    return rc == ERR_INCOMPATIBLE ? 0 : rc;
}

/* A file that could be plain is a stack if it was applied as one. A volume that it took over has traces of both. */
static int was_stack(struct project *p, bool *ret) {
    enum trace as_stack = TRACE_NONE, as_plain = TRACE_NONE;
    int rc = p->top && project_stack_read(p, (struct stack_texts){0}, true) == 0 ? trace_find(p, true, &as_stack) : 0;
    if (rc == 0 && as_stack) rc = trace_find(p, false, &as_plain);
    *ret = as_stack && as_plain != TRACE_SERVICE;
    return rc;
}

/* A file with images that has never run as a plain one is a stack if it cannot run as a plain one now. */
static int cannot_be_plain(struct project *p, bool refused, bool *ret) {
    enum trace as_plain = TRACE_NONE;
    *ret = false;
    if (!has_images(p)) return 0;
    int rc = trace_find(p, false, &as_plain);
    if (rc || as_plain) return rc;
    *ret = refused;
    return refused ? 0 : plain_trial_fails(p->client, &p->plain.file, p->plain_source, p->take_over, ret);
}

/* Tells whether each mistake of the plain file is one in a stack too, so that nothing in it asks for a stack. */
static bool has_same_mistakes(const struct project *p) {
    for (const struct stack_remark *own = p->plain.mistakes.first; own; own = own->next) {
        const struct stack_remark *other = p->stack.mistakes.first;
        while (other && (other->line != own->line || strcmp(other->text, own->text) != 0))
            other = other->next;
        if (!other) return false;
    }
    return p->plain.mistakes.count > 0;
}

/* A stack that runs with a variable missing from a mount has its data there, and may go on. */
static bool mounts_are_in_use(struct project *p) {
    for (const struct compose_service *s = p->stack.file.services; s < p->stack.file.services + p->stack.file.count;
         s++) {
        ServiceView *view = NULL;
        if (!s->spec->n_volumes) continue;
        if (service_look(p->client, s->name, &p->client->arena, &view) || !view) return false;
        const Conclave__Services__Spec *running = service_wanted(view).spec;
        for (size_t i = 0; i < s->spec->n_volumes; i++) {
            size_t k = 0;
            while (k < running->n_volumes && strcmp(running->volumes[k], s->spec->volumes[i]) != 0)
                k++;
            if (k == running->n_volumes) return false;
        }
    }
    return true;
}

static int stack_read_with_mounts(struct project *p, struct stack_texts services) {
    int rc = project_stack_read(p, services, false);
    const struct stack_host host = host_of(p);
    struct stack_request request = request_of(p);
    request.services = services;
    if (rc == 0) rc = stack_read_for_cluster(p->client, request, &host, &p->stack, &p->uncorrected);
    if (!p->stack.has_unset_mount || (rc == 0 && mounts_are_in_use(p))) return rc;
    p->strict_mounts = true;
    return project_stack_read(p, services, false);
}

static bool has_apps(const struct project *p) {
    return p->path && p->files.count <= 1 && !p->client->stack && !tree_find(p->top, "services") &&
           app_file_is(p->text.data, p->text.len);
}

int project_read(struct project *p, struct stack_texts services) {
    struct service_client *c = p->client;
    int rc = project_open(p, &c->err);
    if (rc) return rc;
    if (has_apps(p)) return app_files_read(&p->text, p->path, true, &c->arena, &p->file, &c->err);
    bool asked = is_asked_as_stack(p), needed = !asked && needs_stack(p), instead = false;
    p->is_stack = asked || needed;
    int plain_rc = asked ? 0 : project_plain_read(p, STACK_MODE_PLAIN, false);
    if (!p->is_stack) rc = was_stack(p, &p->is_stack);
    if (!p->is_stack && rc == 0) rc = cannot_be_plain(p, plain_rc != 0, &instead);
    if (rc && (!plain_rc || has_images(p))) return rc; /* the other files have their mistakes in any cluster */
    p->is_stack |= instead;
    if (p->is_stack) rc = stack_read_with_mounts(p, services);
    if (p->is_stack && rc && !p->stack.mistakes.count) return rc; /* a request to the masters has failed */
    /* A file that is no stack either is left to the plain reading, unless that has other mistakes. */
    if (!p->is_stack || (rc && (needed || instead) && (!plain_rc || has_same_mistakes(p)))) {
        p->is_stack = false;
        p->file = p->plain.file;
        remarks_print("", &p->plain.mistakes);
        if (plain_rc) c->err = p->plain.err;
        return plain_rc;
    }
    if (rc && !p->path && !p->stack.name)
        return err_set(&c->err, ERR_INVALID, "no file specified and no compose.yaml in the current directory");
    if (rc) return stack_refuse(p);
    p->not_plain = needed;
    if (!p->path) p->path = p->stack.files[0];
    p->source = p->stack.name;
    p->file = p->stack.file;
    return stack_roles_of_file(c, &p->file);
}

static int first_file_open(struct project *p) {
    struct service_client *c = p->client;
    if (p->files.count) return project_open(p, &c->err);
    (void)project_stack_read(p, (struct stack_texts){0}, true);
    if (!p->stack.first_file)
        return err_set(&c->err, ERR_NOT_FOUND,
                       "no compose.yaml found in this directory or its parents; specify a file with -f");
    p->path = arena_strndup(&c->arena, p->stack.first_file, strlen(p->stack.first_file));
    CHECK(p->path);
    return project_open(p, &c->err);
}

int project_read_stack(struct project *p, struct stack_texts services, enum project_reading reading) {
    int rc = p->path ? 0 : first_file_open(p);
    if (rc) return rc;
    rc = reading == PROJECT_DEPLOY ? stack_read_with_mounts(p, services) : project_stack_read(p, services, false);
    /* The stack's name must be certain, or the command would act on another stack. */
    if (rc && reading == PROJECT_TOLERANT && p->stack.defined && (rc = project_stack_read(p, services, true)) == 0)
        (void)project_stack_read(p, services, false);
    if (rc) return stack_refuse(p);
    p->is_stack = true;
    p->source = p->stack.name;
    p->file = p->stack.file;
    return project_role_apply(p);
}

int project_role_apply(struct project *p) {
    const struct compose_file *file = &p->file;
    const char *role = p->client->role;
    for (struct compose_service *s = file->services; role && s < file->services + file->count; s++) {
        if (s->role && strcmp(s->role, role) != 0)
            return err_set(&p->client->err, ERR_INVALID,
                           "%s sets x-role: %.60s in the file; remove either x-role or --role", s->name, s->role);
        s->role = role;
    }
    return 0;
}

/* A user who may not read the configuration gets the notes for its default. */
static enum stack_note_scope cluster_scope(struct service_client *c) {
    const struct request how = {.timeout_ms = 5000, .follow = true};
    const Conclave__Admin__ClusterConfig *config = NULL;
    if (api_ask(&c->o, API(get_config, &config), &how, &c->arena, &(struct err){0})) return STACK_NOTE_WITHOUT_IPV6;
    const char *addresses = config->public_ipv6_addresses;
    return addresses && *addresses ? STACK_NOTE_WITH_IPV6 : STACK_NOTE_WITHOUT_IPV6;
}

static void new_notes_print(const struct project *p) {
    enum stack_note_scope scope = STACK_NOTE_ALWAYS;
    for (const struct stack_remark *note = p->stack.notes.first; note; note = note->next) {
        bool is_new = false;
        if (note->scope != STACK_NOTE_ALWAYS && scope == STACK_NOTE_ALWAYS) scope = cluster_scope(p->client);
        if (note->scope != STACK_NOTE_ALWAYS && note->scope != scope) continue;
        for (const struct stack_cause *cause = note->causes; cause; cause = cause->next)
            is_new |= note_is_new(p->client, cause->hash);
        if (is_new) remark_print("note: ", note->file, note->line, note->text);
    }
}

void project_notes_print(struct project *p, bool plan_only) {
    const struct tree_item *role = p->top ? tree_find(p->top, "x-role") : NULL; /* it may only hold an anchor */
    if (role && note_is_new(p->client, note_cause("", role->key)))
        remark_print("note: ", basename(p->path), role->line,
                     "x-role has no effect at the top level; set it on each service");
    if (p->is_stack) {
        if (!p->as_compose) service_say(p->client, "%.200s is read as the stack %s", basename(p->path), p->stack.name);
        new_notes_print(p);
    } else if (has_images(p)) {
        const struct stack_host host = host_of(p);
        if (plan_only)
            service_say(p->client, "%.200s is read as a plain file; pass -p NAME for Docker Compose behavior",
                        basename(p->path));
        plain_notes_print(p->client, p->path, p->top, &p->file, &host, p->files.count == 0, !plan_only);
    }
}

/* ---- names ---- */

void project_read_stack_name(struct project *p) {
    struct err err;
    if (project_open(p, &err) || !p->path || project_stack_read(p, (struct stack_texts){0}, true)) p->stack.name = NULL;
}

/* A file with mistakes still has its services and their roles, unless it cannot be loaded. */
int project_read_roles(struct project *p, const char *stack) {
    static const char *const every_profile[] = {"*"};
    const struct stack_host host = host_of(p);
    struct stack_request request = request_of(p);
    struct stack whole;
    request.name = stack;
    request.profiles = (struct stack_texts){every_profile, 1};
    (void)stack_read(&request, &host, &whole);
    int rc = whole.file.count ? stack_roles_of_file(p->client, &whole.file) : stack_roles_of_name(p->client, stack);
    stack_done(&whole);
    return rc;
}

static int stack_names_find(struct project *p, const char *stack, bool by_file) {
    ServiceView *all = NULL;
    int rc = stack_name_check(stack, &p->client->err);
    if (rc == 0) rc = by_file ? project_read_roles(p, stack) : stack_roles_of_name(p->client, stack);
    if (rc == 0 && !p->client->shows_only) rc = stack_roles_sure(p->client, stack);
    if (rc == 0) rc = services_of_source(p->client, stack, &all);
    if (rc == 0 && !all->n_services && !p->client->shows_only) rc = stack_roles_visible(p->client, stack);
    if (rc) return rc;
    p->is_stack = true;
    p->source = stack;
    p->file =
        (struct compose_file){stack, arena_alloc(&p->client->arena, all->n_services * sizeof *p->file.services), 0};
    CHECK(p->file.services);
    for (size_t i = 0; i < all->n_services; i++)
        if (all->services[i]->stack)
            p->file.services[p->file.count++] = (struct compose_service){.name = all->services[i]->name};
    return 0;
}

int project_read_names(struct project *p) {
    struct service_client *c = p->client;
    enum trace as_plain = TRACE_NONE;
    if (c->stack) return stack_names_find(p, c->stack, p->files.count && project_open(p, &c->err) == 0);
    int rc = project_open(p, &c->err);
    if (rc) return rc;
    if (has_apps(p)) return app_files_read(&p->text, p->path, false, &c->arena, &p->file, &c->err);
    bool is_stack = is_asked_as_stack(p) || needs_stack(p);
    rc = is_stack ? trace_find(p, false, &as_plain) : was_stack(p, &is_stack);
    if (rc) return rc;
    if (!is_stack || as_plain == TRACE_SERVICE) {
        rc = project_plain_read(p, STACK_MODE_PLAIN, true);
        if (rc)
            c->err = p->plain.err;
        else
            p->file = p->plain.file;
        return rc;
    }
    rc = project_stack_read(p, (struct stack_texts){0}, true);
    if (!p->stack.name)
        return err_set(&c->err, ERR_INVALID, "no file specified and no compose.yaml in the current directory");
    if (rc) return stack_refuse(p);
    const char *name = arena_strndup(&c->arena, p->stack.name, strlen(p->stack.name));
    CHECK(name);
    return stack_names_find(p, name, true);
}
