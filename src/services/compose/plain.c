/* SPDX-License-Identifier: Apache-2.0
 * Reads a plain file (docs/reference/SERVICE-KEYS.md). Nothing is merged, included or renamed, and each service has the
 * form of an HTTP body, so services/body/compose.h reads its keys. That reader comes back here for the variables of
 * each text that it takes, and for each env_file. */
#include <limits.h>
#include <stdio.h>

#include "base/saved_text.h"
#include "services/compose/backup.h"
#include "services/compose/failover.h"
#include "services/compose/load.h"
#include "services/compose/replicas.h"

#define DOTENV_STATEMENTS_MAX 1024

struct plain {
    struct stack_reader *r;
    struct err *err; /* that of the result, which stack_mistake sets too */
    const char *path;
    struct scope variables; /* of .env */
    struct stack_remark **mistakes_end;
};

/* ---- mistakes ---- */

/* Returns false if the mistake is to end the reading. */
static bool mistake_take(void *arg, unsigned line, const char *key, const char *text) {
    struct plain *p = arg;
    const struct stack_request *request = p->r->request;
    struct stack_remarks *mistakes = &p->r->stack->mistakes;
    if (request->name_only || request->mode == STACK_MODE_PLAIN_TRIAL || mistakes->count == COMPOSE_MISTAKES_MAX)
        return false;
    struct stack_remark *made = *p->mistakes_end = stack_alloc(p->r, sizeof *made);
    *made = (struct stack_remark){
        .file = basename(p->path), .line = line, .text = stack_format(p->r, "%s%s%s", key, *key ? ": " : "", text)};
    p->mistakes_end = &made->next;
    mistakes->count++;
    return true;
}

/* Reports the mistake whose text is in p->err. Returns 0 if the reading goes on. */
static int mistake_report(struct plain *p, unsigned line) {
    if (mistake_take(p, line, "", p->err->text)) return 0;
    p->err->code = ERR_PARSE;
    return err_wrap(p->err, "line %u", line);
}

/* ---- files and variables ---- */

static int text_append(const struct stack_host *host, const char *path, struct buf *ret, struct err *err) {
    int rc = host->file(host->arg, path, ret, err);
    return rc == 0 && saved_text_clean(ret, err) ? err_wrap(err, "%.160s", path) : rc;
}

/* Unlike stack_path, this leaves ".." to the file system, and ~ means nothing. */
int stack_plain_file_append(const struct stack_host *host, const char *file, const char *path, struct buf *ret,
                            struct err *err) {
    const char *slash = *path == '/' ? NULL : strrchr(file, '/');
    char whole[2 * PATH_MAX];
    (void)snprintf(whole, sizeof whole, "%.*s%s", slash ? (int)(slash + 1 - file) : 0, file, path);
    return text_append(host, whole, ret, err);
}

static int env_file_read(void *arg, const char *path, compose_variable_put *put, void *to, struct err *err) {
    struct plain *p = arg;
    struct tree_item place = {0};
    struct buf text;
    buf_init(&text, COMPOSE_FILE_MAX);
    int rc = stack_plain_file_append(p->r->host, p->path, path, &text, err);
    text.max++; /* for the NUL */
    if (rc == 0 && buf_append_byte(&text, '\0')) rc = err_set(err, ERR_NOMEM, "out of memory");
    if (rc == 0) {
        struct dotenv d = stack_dotenv_open(p->r, &place, (const char *)text.data);
        while (rc == 0 && (rc = stack_dotenv_next(&d)) == 1)
            rc = put(to, d.name, d.value);
        if (rc) rc = err_wrap(err, "%.80s", path);
    }
    buf_done(&text);
    return rc;
}

struct defaults {
    struct plain *plain;
    size_t statements;
};

static int default_put(void *to, const char *name, const char *value) {
    struct defaults *defaults = to;
    struct plain *p = defaults->plain;
    if (++defaults->statements > DOTENV_STATEMENTS_MAX)
        return err_set(p->err, ERR_LIMIT, "the file defines more than %d variables", DOTENV_STATEMENTS_MAX);
    if (value)
        stack_tree_put(p->r, &p->variables.own, name, &(struct tree_item){0}, stack_tree_new(p->r, TREE_TEXT, value));
    return 0;
}

static const char *variable_get(void *arg, const char *name) {
    const struct plain *p = arg;
    return stack_variable(p->r, &p->variables, name);
}

static int text_interpolate(void *arg, const char *text, const char **ret, bool *ret_placeholder, struct err *err) {
    struct plain *p = arg;
    p->r->placeholder = false;
    *ret = stack_interpolate(p->r, &p->variables, NULL, text);
    *ret_placeholder = p->r->placeholder;
    return *ret ? 0 : err->code;
}

/* ---- volumes ---- */

/* A named volume is made when it is first used, so its declaration has only these keys. An x-size that stands alone is
 * an extension like any other, and makes the file a stack. */
static size_t volume_keys_count(const struct tree *volume) {
    bool replicated = tree_find(volume, "x-replicated") != NULL;
    return (size_t)(tree_find(volume, "x-keep") != NULL) + replicated + (replicated && tree_find(volume, "x-size"));
}

static bool declares_volumes(const struct tree_item *item) {
    if (!item || strcmp(item->key, "volumes") != 0 || item->value->kind != TREE_MAP) return false;
    for (const struct tree_item *volume = item->value->first; volume; volume = volume->next)
        if (volume->value->kind == TREE_TEXT || volume->value->count > volume_keys_count(volume->value)) return false;
    return true;
}

static const char *keep_text(const struct tree_item *keep) {
    return keep->value->kind == TREE_TEXT ? keep->value->text : "";
}

static int volumes_check(struct plain *p, const struct tree_item *volumes) {
    if (!declares_volumes(volumes)) return 0;
    for (const struct tree_item *volume = volumes->value->first; volume; volume = volume->next) {
        const struct replication wanted = stack_replication_of(p->r, volume, &p->variables);
        if (wanted.fault) {
            (void)err_set(p->err, ERR_PARSE, "volumes.%.60s.%s: %s", volume->key, wanted.item->key, wanted.fault);
            if (mistake_report(p, wanted.item->line)) return ERR_PARSE;
        }
        const struct tree_item *keep = tree_find(volume->value, "x-keep");
        if (!keep || stack_is_among(keep_text(keep), "|true|false|")) continue;
        (void)err_set(p->err, ERR_PARSE, "volumes.%.60s.x-keep: invalid value '%.40s'; must be true or false",
                      volume->key, keep_text(keep));
        if (mistake_report(p, keep->line)) return ERR_PARSE;
    }
    return 0;
}

/* Each service that mounts a volume with `x-keep: false` has it among its x-caches. */
static void caches_add(struct stack_reader *r, Conclave__Services__Spec *spec) {
    if (!spec->n_volumes) return;
    char **caches = stack_alloc(r, (spec->n_caches + spec->n_volumes) * sizeof *caches);
    for (size_t i = 0; i < spec->n_caches; i++)
        caches[i] = spec->caches[i];
    spec->caches = caches;
    for (size_t i = 0; i < spec->n_volumes; i++) {
        char *name = stack_format(r, "%.*s", (int)strcspn(spec->volumes[i], ":"), spec->volumes[i]);
        const struct tree_item *keep = stack_find(stack_declared(r, "volumes", name), "x-keep");
        size_t known = 0;
        while (known < spec->n_caches && strcmp(caches[known], name) != 0)
            known++;
        if (known == spec->n_caches && keep && stack_is_among(keep_text(keep), "|false|"))
            caches[spec->n_caches++] = name;
    }
}

static void replicas_add(struct plain *p, Conclave__Services__Spec *spec) {
    for (size_t i = 0; i < spec->n_volumes; i++) {
        const char *name = stack_format(p->r, "%.*s", (int)strcspn(spec->volumes[i], ":"), spec->volumes[i]);
        const char *value = stack_replication_of(p->r, stack_declared(p->r, "volumes", name), &p->variables).value;
        if (value) stack_replication_add(p->r, spec, name, value);
    }
}

/* ---- the file ---- */

/* Compose itself ignores `version`, and keys with x- are where files keep their anchors. */
static int top_check(struct plain *p, const struct tree_item *services) {
    const struct tree *top = p->r->top;
    if (!services && tree_find(top, "id")) return err_set(p->err, ERR_PARSE, COMPOSE_MARATHON);
    if (!services || services->value->kind != TREE_MAP || !services->value->count)
        return err_set(p->err, ERR_PARSE, "line %u: " STACK_NO_SERVICES, services ? services->line : 1);
    for (const struct tree_item *item = top->first; item; item = item->next) {
        if (stack_key_asks_for_failover(item)) {
            (void)err_set(p->err, ERR_PARSE, STACK_FAILOVER_KEY ": this key is only supported in stacks; pass -p NAME");
            if (mistake_report(p, item->line)) return ERR_PARSE;
        }
        if (item == services || declares_volumes(item) || !strcmp(item->key, "version") || !strcmp(item->key, "name") ||
            !strncmp(item->key, "x-", 2))
            continue;
        (void)err_set(p->err, ERR_PARSE,
                      "%.60s: this key is not supported; a plain service file can only contain services and simple "
                      "volume declarations",
                      item->key);
        if (mistake_report(p, item->line)) return ERR_PARSE;
    }
    return volumes_check(p, tree_find(top, "volumes"));
}

static int service_read(struct plain *p, const struct tree_item *item, struct compose_service *ret) {
    struct stack_reader *r = p->r;
    const struct compose_context context = {p,
                                            text_interpolate,
                                            variable_get,
                                            env_file_read,
                                            mistake_take,
                                            .trial = r->request->mode == STACK_MODE_PLAIN_TRIAL};
    *ret = (struct compose_service){.name = item->key, .line = item->line};
    if (service_name_check(item->key, p->err)) return mistake_report(p, item->line);
    if (r->request->name_only) return 0;
    int rc = compose_service_read(item, &context, r->arena, ret, p->err);
    if (rc) return rc;
    caches_add(r, ret->spec);
    replicas_add(p, ret->spec);
    return r->arena->held > COMPOSE_FILE_ARENA
               ? err_set(p->err, ERR_LIMIT, "line %u: the file is too large", item->line)
               : 0;
}

static int document_read(struct plain *p, const struct buf *text) {
    struct stack_reader *r = p->r;
    struct compose_file *file = &r->stack->file;
    int rc = tree_read(text->data, text->len, &stack_file_bounds, r->arena, &r->top, p->err);
    if (rc) return rc;
    const struct tree_item *services = tree_find(r->top, "services"), *name = tree_find(r->top, "name");
    if ((rc = top_check(p, services))) return rc;
    if (name && name->value->kind == TREE_TEXT && *name->value->text) file->name = name->value->text;
    r->stack->backup = stack_backup_read(r, &(struct tree_item){.value = r->top}, &p->variables);
    file->services = stack_alloc(r, services->value->count * sizeof *file->services);
    for (const struct tree_item *item = services->value->first; item && rc == 0; item = item->next)
        rc = service_read(p, item, &file->services[file->count++]);
    return rc;
}

int stack_plain_read(struct stack_reader *r) {
    struct plain p = {r, &r->stack->err, r->request->files.items[0], {.own.kind = TREE_MAP}, &r->stack->mistakes.first};
    struct buf text;
    int rc = r->request->name_only ? 0 : env_file_read(&p, ".env", default_put, &(struct defaults){&p, 0}, p.err);
    if (rc && rc != ERR_NOT_FOUND) return rc;
    buf_init(&text, COMPOSE_FILE_MAX);
    rc = text_append(r->host, p.path, &text, p.err);
    if (rc == 0 && (rc = document_read(&p, &text))) (void)err_wrap(p.err, "%.60s", basename(p.path));
    buf_done(&text);
    return rc;
}
