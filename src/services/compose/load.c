/* SPDX-License-Identifier: Apache-2.0
 * Finds and reads the files of a stack. Each is copied with its variables replaced, then its services get what they
 * extend, then it is merged onto what it includes, and at last onto the files before it. */
#include <ctype.h>

#include "services/compose/backup.h"
#include "services/compose/extras.h"
#include "services/compose/failover.h"
#include "services/compose/keys.h"
#include "services/compose/load.h"
#include "wire/utf8.h"

#define CHAIN_MAX 16   /* files that include each other, or services that extend each other */
#define FILE_COST 8192 /* for stack_spend, beside its bytes */

const struct tree_bounds stack_file_bounds = {COMPOSE_FILE_MAX, 100 * COMPOSE_FILE_SERVICES, COMPOSE_FILE_SERVICES};

static const struct tree_item *files_load(struct stack_reader *r, const struct tree_item *paths,
                                          const struct tree_origin *like, unsigned depth);

/* ---- files ---- */

static bool file_exists(struct stack_reader *r, const char *path) {
    struct buf bytes;
    struct err err;
    buf_init(&bytes, COMPOSE_FILE_MAX);
    int rc = r->host->file(r->host->arg, path, &bytes, &err);
    buf_done(&bytes);
    return rc != ERR_NOT_FOUND;
}

/* Returns the list of the file's documents, as they are written; or NULL. */
static const struct tree *documents_read(struct stack_reader *r, const struct tree_item *by, const char *path) {
    const char *text = stack_spend(r, by, FILE_COST) ? stack_file_text(r, by, path, true) : NULL;
    const struct tree *documents = NULL;
    struct err err;
    if (!text) return NULL;
    size_t held = r->arena->held;
    int rc = tree_read_documents(text, strlen(text), &stack_file_bounds, r->arena, &documents, &err);
    if (rc) stack_mistake(r, stack_file_item(r, path), "%s", err.text);
    return stack_spend(r, by, r->arena->held - held) && rc == 0 ? documents : NULL;
}

/* Top-level extensions are the place of anchors. */
static bool is_unread_extension(const struct tree_item *item) {
    return item->key && !strncmp(item->key, "x-", 2) && strcmp(item->key, STACK_FAILOVER_KEY) != 0;
}

/* A text whose variables fail becomes a null with !reset, so that no reader complains of it again. */
static const struct tree *value_copy(struct stack_reader *r, const struct tree_item *item, unsigned depth) {
    const struct tree *from = item->value;
    struct tree *made = stack_tree_new(r, from->kind, from->text);
    struct stack_extras *extras = r->request->extras;
    made->tag = from->tag;
    if (from->kind == TREE_TEXT && from->tag != TAG_RESET && !(extras && extras->no_interpolate)) {
        made->text = stack_interpolate(r, item->origin->variables, item, from->text);
        made->unset_source = r->unset_source;
    }
    made->bare = from->bare && made->text == from->text;
    if (made->text && made->text != from->text && !utf8_text_valid((const uint8_t *)made->text, strlen(made->text))) {
        stack_mistake(r, item, "a variable is not valid UTF-8; save the file that defines it as UTF-8");
        made->text = NULL;
    }
    if (depth > TREE_DEPTH_MAX) stack_mistake(r, item, "the values are nested too deeply");
    if (from->tag == TAG_RESET || (from->kind == TREE_TEXT && !made->text) || depth > TREE_DEPTH_MAX) {
        *made = (struct tree){.kind = TREE_NULL, .tag = TAG_RESET};
        return made;
    }
    for (const struct tree_item *inner = from->first; inner && stack_spend(r, item, 0); inner = inner->next) {
        struct tree_item placed = *inner;
        placed.origin = item->origin;
        if (depth == 0 && inner->key && stack_key_resembles_failover(inner))
            stack_note(r, &placed, "%.60s: " STACK_FAILOVER_HINT, inner->key);
        bool is_unread = depth == 0 && is_unread_extension(inner) && !stack_backup_key_check(r, &placed);
        if (is_unread && !(extras && extras->wants_model)) continue;
        size_t entered = depth > 1 && inner->key ? stack_enter(r, inner->key) : strlen(r->path);
        const struct tree *value = value_copy(r, &placed, depth + 1);
        stack_leave(r, entered);
        if (inner->key || value->tag != TAG_RESET) stack_tree_put(r, made, inner->key, &placed, value);
    }
    return made;
}

static struct tree_item *item_with(struct stack_reader *r, const struct tree_item *like, const struct tree *value) {
    struct tree_item *item = stack_alloc(r, sizeof *item);
    *item = (struct tree_item){.key = like->key, .line = like->line, .value = value, .origin = like->origin};
    return item;
}

/* Returns a mapping with one key changed, or without it if `value` is NULL. */
static const struct tree_item *map_changed(struct stack_reader *r, const struct tree_item *map, const char *key,
                                           const struct tree *value) {
    struct tree *made = stack_tree_new(r, TREE_MAP, NULL);
    made->tag = map->value->tag;
    for (const struct tree_item *item = map->value->first; item; item = item->next) {
        bool meant = !strcmp(item->key, key);
        if (!meant || value) stack_tree_put(r, made, item->key, item, meant ? value : item->value);
    }
    return item_with(r, map, made);
}

/* Returns the documents of a file merged, with the variables of `like`, and its directory if it has one. */
static const struct tree_item *file_copy(struct stack_reader *r, const struct tree_item *by, const char *path,
                                         const struct tree_origin *like) {
    const struct tree *documents = documents_read(r, by, path);
    const struct tree_item *whole = NULL;
    struct tree_origin *origin = stack_alloc(r, sizeof *origin);
    *origin = *stack_file_item(r, path)->origin;
    origin->variables = like->variables;
    if (like->directory) origin->directory = like->directory;
    for (const struct tree_item *document = documents ? documents->first : NULL; document; document = document->next) {
        const struct tree_item top = {.line = document->line, .value = document->value, .origin = origin};
        if (top.value->kind == TREE_MAP)
            whole = stack_merge_files(r, whole, item_with(r, &top, stack_respell(r, value_copy(r, &top, 0))));
        else if (top.value->kind != TREE_NULL)
            stack_mistake(r, &top, "expected a mapping with a services key");
    }
    if (whole || !documents) return whole;
    return item_with(r, &(struct tree_item){.line = 1, .origin = origin}, stack_tree_new(r, TREE_MAP, NULL));
}

/* ---- extends ---- */

static const struct tree_item *service_extend(struct stack_reader *r, const struct tree_item *top,
                                              const struct tree_item *service, unsigned depth) {
    const struct tree_item *extends = stack_find(service, "extends"), *file = stack_find(extends, "file"), *base = NULL;
    if (!extends) return service;
    const struct tree_item *name = extends->value->kind == TREE_TEXT ? extends : stack_find(extends, "service");
    service = map_changed(r, service, "extends", NULL);
    size_t entered = stack_enter(r, "extends");
    bool valid = name == extends || stack_keys_read(r, stack_extends_keys, extends);
    if (valid && !name) stack_mistake(r, extends, "the service key is required");
    if (depth == CHAIN_MAX) stack_mistake(r, extends, "circular reference in extends");
    valid = valid && name && depth < CHAIN_MAX && stack_text(r, name) && (!file || stack_text(r, file));
    const char *path = valid && file ? stack_path(r, file, file->value->text) : NULL;
    stack_leave(r, entered);
    if (path) top = file_copy(r, file, path, &(struct tree_origin){.variables = file->origin->variables});
    const struct tree_item *services = valid && top ? stack_find(top, "services") : NULL;
    if (services) base = tree_find(services->value, name->value->text);
    if (valid && top && !base)
        stack_mistake(r, extends, "extends: %.60s has no service %.60s", top->origin->file, name->value->text);
    if (!base) return service;
    return item_with(r, service, stack_merge_services(r, service_extend(r, top, base, depth + 1), service));
}

static const struct tree_item *services_extend(struct stack_reader *r, const struct tree_item *top) {
    const struct tree_item *services = stack_find(top, "services");
    if (!services || services->value->kind != TREE_MAP) return top;
    struct tree *made = stack_tree_new(r, TREE_MAP, NULL);
    made->tag = services->value->tag;
    for (const struct tree_item *service = services->value->first; service; service = service->next)
        stack_tree_put(r, made, service->key, service, service_extend(r, top, service, 0)->value);
    return map_changed(r, top, "services", made);
}

/* ---- include ---- */

/* Reads the files of a list, or else .env of the directory if there is one. */
static struct scope *variables_load(struct stack_reader *r, const struct tree_item *paths, const char *directory,
                                    const struct scope *outer) {
    struct scope *scope = stack_alloc(r, sizeof *scope);
    const char *path = stack_path_join(r, directory, ".env"), *text;
    scope->outer = outer;
    scope->own.kind = TREE_MAP;
    if (!paths && (text = stack_file_text(r, NULL, path, false))) stack_dotenv_read(r, path, text, false, scope);
    for (; paths && stack_text(r, paths); paths = paths->next) {
        path = stack_path(r, paths, paths->value->text);
        if ((text = stack_file_text(r, paths, path, true))) stack_dotenv_read(r, path, text, false, scope);
    }
    return scope;
}

static const struct tree_item *include_load(struct stack_reader *r, const struct tree_item *entry, unsigned depth) {
    const struct tree_item *path = entry->value->kind == TREE_TEXT ? entry : stack_find(entry, "path");
    const struct tree_item *directory = stack_find(entry, "project_directory"), *env = stack_find(entry, "env_file");
    size_t entered = stack_enter(r, "include");
    bool valid =
        (path == entry || stack_keys_read(r, stack_include_keys, entry)) && (!directory || stack_text(r, directory));
    const struct tree_item *paths = valid && path ? stack_list(r, path) : NULL;
    if (valid && !paths) stack_mistake(r, entry, "the path key is required");
    if (depth == CHAIN_MAX) stack_mistake(r, entry, "include cycle detected");
    valid = paths && depth < CHAIN_MAX && stack_text(r, paths);
    stack_leave(r, entered);
    if (!valid) return NULL;
    struct tree_origin like = {.directory = directory
                                                ? stack_path(r, directory, directory->value->text)
                                                : stack_directory_of(r, stack_path(r, paths, paths->value->text))};
    like.variables = variables_load(r, env ? stack_list(r, env) : NULL, like.directory, entry->origin->variables);
    const struct tree_item *included = files_load(r, paths, &like, depth + 1);
    return included ? map_changed(r, included, "name", NULL) : NULL;
}

static const struct tree_item *files_load(struct stack_reader *r, const struct tree_item *paths,
                                          const struct tree_origin *like, unsigned depth) {
    const struct tree_item *whole = NULL;
    for (; paths && stack_text(r, paths); paths = paths->next) {
        const char *path = strcmp(paths->value->text, "-") || depth ? stack_path(r, paths, paths->value->text) : "-";
        const struct tree_item *top = file_copy(r, paths, path, like), *include = stack_find(top, "include");
        if (!top) continue;
        for (const struct tree_item *entry = include ? stack_list(r, include) : NULL; entry; entry = entry->next) {
            const struct tree_item *included = include_load(r, entry, depth);
            if (included) whole = stack_merge_files(r, whole, included);
        }
        whole = stack_merge_files(r, whole, services_extend(r, map_changed(r, top, "include", NULL)));
    }
    return whole;
}

/* ---- the stack ---- */

/* Paths of the command line begin in the current directory, and have no line. */
static void path_add(struct stack_reader *r, struct tree *to, const char *path) {
    struct tree_origin *origin = stack_alloc(r, sizeof *origin);
    *origin = (struct tree_origin){.file = "", .directory = r->request->directory};
    stack_tree_put(r, to, NULL, &(struct tree_item){.origin = origin}, stack_tree_new(r, TREE_TEXT, path));
}

static const struct tree_item *paths_of(struct stack_reader *r, struct stack_texts paths) {
    struct tree *list = stack_tree_new(r, TREE_LIST, NULL);
    for (size_t i = 0; i < paths.count; i++)
        path_add(r, list, paths.items[i]);
    return list->first;
}

static void first_add(struct stack_reader *r, struct tree *to, const char *directory, const char *const *names) {
    while (*names && !file_exists(r, stack_path_join(r, directory, *names)))
        names++;
    if (*names) path_add(r, to, stack_path_join(r, directory, *names));
}

const char *const stack_usual_files[] = {"compose.yaml", "compose.yml", "docker-compose.yaml", "docker-compose.yml",
                                         NULL};
const char *const stack_override_files[] = {"compose.override.yml", "compose.override.yaml",
                                            "docker-compose.override.yml", "docker-compose.override.yaml", NULL};

static const struct tree_item *usual_paths(struct stack_reader *r, const struct scope *variables,
                                           const char *directory) {
    struct tree *list = stack_tree_new(r, TREE_LIST, NULL);
    const char *named = stack_variable(r, variables, "COMPOSE_FILE");
    const char *separator = stack_variable(r, variables, "COMPOSE_PATH_SEPARATOR");
    char *rest = named && *named ? stack_format(r, "%s", named) : NULL;
    for (const char *path; (path = strsep(&rest, separator && *separator ? separator : ":"));)
        path_add(r, list, path);
    if (list->count) return list->first;
    first_add(r, list, directory, stack_usual_files);
    while (!list->count && r->request->as_compose && strlen(directory) > 1) {
        directory = stack_directory_of(r, directory);
        first_add(r, list, directory, stack_usual_files);
    }
    if (list->count) first_add(r, list, directory, stack_override_files);
    if (!list->count) stack_mistake(r, NULL, "no file was specified, and compose.yaml was not found in this directory");
    return list->first;
}

/* Leaves out what a name must not have, as Compose does with the name of a directory. */
static const char *name_normal(struct stack_reader *r, const char *text) {
    char *name = stack_alloc(r, STACK_NAME_MAX + 1), *end = name;
    for (; *text && end < name + STACK_NAME_MAX; text++)
        if (isascii(*text) && (isalnum((unsigned char)*text) || (end > name && strchr("_-", *text))))
            *end++ = (char)tolower((unsigned char)*text);
    return name;
}

static const char *name_find(struct stack_reader *r, const struct tree_item *paths, const struct tree_origin *like) {
    const char *name = r->request->name ? r->request->name : stack_variable(r, like->variables, "COMPOSE_PROJECT_NAME");
    if (name && *name) return name;
    for (name = NULL; paths; paths = paths->next) {
        const char *path = strcmp(paths->value->text, "-") ? stack_path(r, paths, paths->value->text) : "-";
        const struct tree *documents = documents_read(r, paths, path);
        for (const struct tree_item *top = documents ? documents->first : NULL; top; top = top->next) {
            const struct tree_item *key = stack_find(top, "name");
            struct tree_item *place = stack_file_item(r, path);
            if (!key || key->value->kind != TREE_TEXT) continue;
            place->line = key->line;
            name = stack_interpolate(r, like->variables, place, key->value->text);
        }
    }
    return name_normal(r, name && *name ? name : basename(like->directory));
}

/* Finds the project's files, and sets the directory and the variables with which they are read. */
static const struct tree_item *project_locate(struct stack_reader *r, struct tree_origin *ret) {
    const struct stack_request *request = r->request;
    const struct tree_item *paths = paths_of(r, request->files), *env_files = paths_of(r, request->env_files);
    ret->directory = request->directory;
    if (request->project_directory)
        ret->directory = stack_path_join(r, request->directory, request->project_directory);
    else if (paths && strcmp(paths->value->text, "-") != 0)
        ret->directory = stack_directory_of(r, stack_path(r, paths, paths->value->text));
    ret->variables = variables_load(r, env_files, ret->directory, NULL);
    if (paths) return paths;
    paths = usual_paths(r, ret->variables, ret->directory);
    if (!paths || request->project_directory) return paths;
    ret->directory = stack_directory_of(r, stack_path(r, paths, paths->value->text));
    if (request->as_compose && !env_files && strcmp(ret->directory, request->directory) != 0)
        ret->variables = variables_load(r, NULL, ret->directory, ret->variables);
    return paths;
}

const struct scope *stack_load(struct stack_reader *r) {
    struct tree_origin like = {0};
    struct err err;
    const struct tree_item *paths = project_locate(r, &like);
    if (!paths) return NULL;
    r->stack->first_file = stack_path(r, paths, paths->value->text);
    const char *name = name_find(r, paths, &like);
    if (stack_name_check(name, &err)) {
        stack_mistake(r, NULL, "%s; specify a name with -p NAME", err.text);
        name = "stack";
    }
    r->stack->name = stack_format(r, "%s", name);
    if (r->request->name_only) return NULL;
    struct scope *own = stack_alloc(r, sizeof *own);
    own->outer = like.variables;
    own->own.kind = TREE_MAP;
    stack_tree_put(r, &own->own, "COMPOSE_PROJECT_NAME", paths, stack_tree_new(r, TREE_TEXT, r->stack->name));
    like.variables = own;
    const struct tree_item *top = stack_overlay_apply(r, files_load(r, paths, &like, 0)),
                           *services = stack_find(top, "services");
    if (services && services->value->kind == TREE_MAP) {
        struct tree *tidy = stack_tree_new(r, TREE_MAP, NULL);
        for (const struct tree_item *service = services->value->first; service; service = service->next)
            stack_tree_put(r, tidy, service->key, service, stack_service_tidy(r, service));
        top = map_changed(r, top, "services", tidy);
    }
    r->whole = top;
    r->directory = like.directory;
    r->top = top ? top->value : NULL;
    return top && stack_spend(r, top, 0) ? own : NULL;
}
