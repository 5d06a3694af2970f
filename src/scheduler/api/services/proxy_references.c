/* SPDX-License-Identifier: Apache-2.0 */
#include "scheduler/api/services/proxy_references.h"

#include <ctype.h>
#include <stdio.h>
#include <string.h>
#include <strings.h>

#include "scheduler/node/keyring.h"
#include "scheduler/reader/proxy/profile.h"
#include "scheduler/state/secrets.h"
#include "services/spec/proxy_labels.h"
#include "services/spec/spec_secrets.h"
#include "wire/overlay/proxy_file.h"

#define FILE_SUFFIX    "@file"
#define OWN_PREFIX     "conclave-"
#define OFFICIAL_IMAGE "traefik:"
#define NAMES_MAX      32 /* that are searched for in one service */

typedef Conclave__Services__Spec Spec;

struct proxy_files {
    enum { FILES_UNREAD, FILES_KNOWN, FILES_UNKNOWN } state;
    struct buf text; /* of all of them */
};

/* ---- the proxy's files ---- */

static const char *variable_of(const Spec *spec, const char *name) {
    for (size_t i = 0; i < spec->n_environment; i++)
        if (!strcasecmp(spec->environment[i]->key, name)) return spec->environment[i]->value;
    return NULL;
}

static bool path_contains(const char *directory, size_t len, const char *path) {
    while (len && directory[len - 1] == '/')
        len--;
    return !strncmp(directory, path, len) && (!path[len] || path[len] == '/' || path[len] == ':');
}

/* Whether a volume or the command may supply files at that path, or select another path. */
static bool has_other_source(const Spec *proxy, const char *path) {
    for (size_t i = 0; i < proxy->n_volumes; i++) {
        const char *colon = strchr(proxy->volumes[i], ':'), *target = colon ? colon + 1 : proxy->volumes[i];
        if (path_contains(target, strcspn(target, ":"), path) || path_contains(path, strlen(path), target)) return true;
    }
    const bool is_own = !strcmp(path, PROXY_FILE_MOUNT);
    for (size_t i = 0; i < proxy->n_arguments; i++) {
        const char *argument = proxy->arguments[i];
        if (strstr(argument, path) || strcasestr(argument, "providers.file")) return true;
        if (is_own && strstr(argument, "TRAEFIK_PROVIDERS_FILE")) return true;
    }
    return proxy->command != NULL;
}

static bool config_append(const struct leader *lead, const char *role, const Conclave__Services__SecretUse *use,
                          struct buf *text) {
    const struct secret *secret = state_secret(lead->state, role, use->name, use->version);
    uint8_t *value = secret && !use->writable && !use->seed ? buf_reserve(text, secret_bytes(secret) + 1) : NULL;
    if (!value || keys_open(keyring_keys(lead->keyring), secret, value)) return false;
    text->len += secret_bytes(secret);
    return buf_append_byte(text, '\n') == 0;
}

/* Returns false unless the result has all files that the proxy reads, except those of the agent. */
static bool files_read(const struct leader *lead, struct buf *ret) {
    const struct service *service = state_cluster_proxy(lead->state);
    const Spec *proxy = service ? state_version(lead->state, service->version)->parsed : NULL;
    const char *path = proxy ? variable_of(proxy, "TRAEFIK_PROVIDERS_FILE_DIRECTORY") : NULL;
    if (proxy && !path) path = variable_of(proxy, "TRAEFIK_PROVIDERS_FILE_FILENAME");
    if (!path || *path != '/' || has_other_source(proxy, path)) return false;
    /* Any other image may have files of its own, unless a mount hides them. */
    bool is_complete = !strcmp(path, PROXY_FILE_MOUNT) ||
                       (proxy->image && !strncmp(proxy->image, OFFICIAL_IMAGE, strlen(OFFICIAL_IMAGE)));
    const Conclave__Services__SecretUse *use;
    for (size_t i = 0; (use = spec_secret(proxy, i)); i++) {
        char target[SECRET_PATH_BYTES];
        (void)spec_secret_path(proxy, i, target);
        if (path_contains("/etc/traefik", strlen("/etc/traefik"), target) && strstr(target, "/traefik.")) return false;
        const bool covers = !use->variable && path_contains(target, strlen(target), path);
        if (!covers && !path_contains(path, strlen(path), target)) continue;
        if (!config_append(lead, service_role(lead->state, service), use, ret)) return false;
        is_complete |= covers;
    }
    return is_complete && !(ret->len && memmem(ret->data, ret->len, "{{", 2)); /* A template can generate names. */
}

static bool is_name_byte(uint8_t byte) {
    return isalnum(byte) || byte == '-' || byte == '_';
}

static bool text_has_name(const struct buf *text, struct proxy_span name) {
    if (!text->len) return false;
    const uint8_t *end = text->data + text->len;
    for (const uint8_t *at = text->data; (at = memmem(at, (size_t)(end - at), name.at, name.len)); at++)
        if ((at == text->data || !is_name_byte(at[-1])) && !is_name_byte(at[name.len])) return true;
    return false;
}

static bool files_lack(const struct leader *lead, struct proxy_files *files, struct proxy_span name) {
    if (files->state == FILES_UNREAD) files->state = files_read(lead, &files->text) ? FILES_KNOWN : FILES_UNKNOWN;
    return files->state == FILES_KNOWN && !text_has_name(&files->text, name);
}

/* ---- labels ---- */

/* Returns the name that the item expects in those files, or an empty one. The masters' own names have a colon. */
static struct proxy_span file_name_of(const struct proxy_field *field, struct proxy_span item) {
    const char *at = memchr(item.at, '@', item.len);
    const struct proxy_span none = {0}, name = {item.at, at ? (size_t)(at - item.at) : item.len};
    if (!proxy_is_reference(field) && field->type != TYPE_OPTIONS) return none;
    if (at ? !proxy_word_among(at, item.len - name.len, FILE_SUFFIX) : field->type != TYPE_OPTIONS) return none;
    if (field->type == TYPE_OPTIONS && proxy_word_among(name.at, name.len, "default")) return none;
    return memchr(name.at, ':', name.len) || !strncmp(name.at, OWN_PREFIX, strlen(OWN_PREFIX)) ? none : name;
}

static bool set_refers_to(const struct proxy_set *set, struct proxy_span name) {
    for (size_t i = 0; i < set->setting_count; i++) {
        const struct proxy_setting *s = &set->settings[i];
        for (struct proxy_span item = {0}; proxy_item_next(s->field, s->label.value, &item);) {
            const struct proxy_span other = file_name_of(s->field, item);
            if (other.len == name.len && !memcmp(other.at, name.at, name.len)) return true;
        }
    }
    return false;
}

struct search {
    const struct leader *lead;
    struct proxy_files files;
    struct proxy_set running;
    unsigned names;
    const char *service;
    struct reference_trials *unknown; /* or NULL */
};

/* Only an HTTP twin can tell that it was rejected before a connection reaches it, and it has no TCP objects. */
static void unknown_add(struct search *search, const struct proxy_setting *s, struct proxy_span name) {
    struct reference_trials *list = search->unknown;
    struct reference_trial trial = {.kind = s->field->type == TYPE_SERVICE ? REFERENCE_SERVICE : REFERENCE_MIDDLEWARE};
    if (s->field->type == TYPE_OPTIONS)
        trial.kind = s->label.kind == PROXY_ROUTER ? REFERENCE_TLS_OPTIONS : REFERENCE_TRANSPORT;
    if (*s->label.protocol != 'h' && trial.kind != REFERENCE_TLS_OPTIONS) return;
    if (s->field->type == TYPE_ROUTER || list->count == REFERENCE_TRIALS_MAX || name.len >= sizeof trial.name) return;
    memcpy(trial.name, name.at, name.len);
    (void)snprintf(trial.service, sizeof trial.service, "%s", search->service);
    for (size_t i = 0; i < list->count; i++)
        if (!memcmp(&list->items[i], &trial, sizeof trial)) return;
    list->items[list->count++] = trial;
}

static bool object_find_missing(struct search *search, const struct proxy_object *object, char ret[PROXY_NOTE_BYTES]) {
    for (const struct proxy_setting *s = object->settings; s; s = s->next) {
        for (struct proxy_span item = {0}; proxy_item_next(s->field, s->label.value, &item);) {
            const struct proxy_span name = file_name_of(s->field, item);
            if (!name.len || search->names++ >= NAMES_MAX || set_refers_to(&search->running, name)) continue;
            const bool is_missing = files_lack(search->lead, &search->files, name);
            if (search->unknown && search->files.state == FILES_UNKNOWN) unknown_add(search, s, name);
            if (!is_missing) continue;
            (void)snprintf(ret, PROXY_NOTE_BYTES,
                           "the label %.70s refers to %.*s, which the proxy's files lack: correct it, or update the "
                           "proxy first",
                           s->key, name.len < 30 ? (int)name.len : 30, name.at);
            return true;
        }
    }
    return false;
}

static bool search_run(struct search search, const Spec *spec, const Spec *running, char ret[PROXY_NOTE_BYTES]) {
    struct proxy_set set;
    bool found = false;
    if (!spec_is_proxied(spec) || spec_is_cluster_proxy(spec)) return false;
    buf_init(&search.files.text, 2 * SECRETS_OF_TASK_BYTES);
    proxy_set_read(spec, &set);
    if (running) proxy_set_read(running, &search.running);
    for (size_t i = 0; !found && i < set.object_count; i++) {
        const struct proxy_object *o = &set.objects[i];
        const bool is_new_router =
            running && o->label.kind == PROXY_ROUTER && !proxy_object_find(&search.running, &o->label);
        found = !o->faulty && !is_new_router && object_find_missing(&search, o, ret);
    }
    if (search.files.text.len) explicit_bzero(search.files.text.data, search.files.text.len);
    buf_done(&search.files.text);
    proxy_set_done(&search.running);
    proxy_set_done(&set);
    return found;
}

bool proxy_reference_find_missing(const struct leader *lead, const Spec *spec, const Spec *running,
                                  char ret[PROXY_NOTE_BYTES]) {
    return search_run((struct search){.lead = lead}, spec, running, ret);
}

void proxy_references_list_unknown(const struct leader *lead, const char *service, const Spec *spec,
                                   const Spec *running, struct reference_trials *ret) {
    char unused[PROXY_NOTE_BYTES];
    (void)search_run((struct search){.lead = lead, .service = service, .unknown = ret}, spec, running, unused);
}
