/* SPDX-License-Identifier: Apache-2.0 */
#include "cli/service/notes/plain_notes.h"

#include <stdio.h>
#include <unistd.h>

#include "cli/service/notes/note_filter.h"
#include "cli/term/plain.h"
#include "services/body/port_variables.h"
#include "services/compose/failover.h"

struct subject {
    const char *path;
    const struct compose_file *file;
    const struct stack_host *host;
    const Conclave__Services__Spec *spec;
    const struct tree *value; /* of the key */
};

static bool any_text(const struct tree *value, bool (*applies)(const struct subject *, const char *),
                     const struct subject *s) {
    for (const struct tree_item *item = value->first; item; item = item->next)
        if (item->value->kind == TREE_TEXT && applies(s, item->value->text)) return true;
    return value->kind == TREE_TEXT && applies(s, value->text);
}

static bool needs_shell(const struct subject *s) {
    return s->value->kind == TREE_TEXT && s->spec->command;
}

static bool text_uses_port(const struct subject *s, const char *text) {
    struct port_use use;
    (void)s;
    return port_variable_find(text, &use);
}

static bool uses_port(const struct subject *s) {
    return any_text(s->value, text_uses_port, s);
}

static bool has_range(const struct subject *s) {
    for (size_t i = 0; i < s->spec->n_port_names; i++) {
        const char *name = spec_port(s->spec, i).name;
        size_t digits = strspn(name, "0123456789");
        if (digits && name[digits] == '-') return true;
    }
    return false;
}

static bool has_fixed_port(const struct subject *s) {
    return s->spec->n_port_names && spec_port(s->spec, 0).host;
}

static bool has_siblings(const struct subject *s) {
    return s->file->count > 1;
}

static bool has_named_volume(const struct subject *s) {
    for (size_t i = 0; i < s->spec->n_volumes; i++)
        if (*s->spec->volumes[i] != '/') return true;
    return false;
}

static bool writes_host_path(const struct subject *s) {
    for (size_t i = 0; i < s->spec->n_volumes; i++)
        if (*s->spec->volumes[i] == '/' && !strstr(s->spec->volumes[i], ":ro")) return true;
    return false;
}

static bool mounts_docker(const struct subject *s) {
    for (size_t i = 0; i < s->spec->n_volumes; i++)
        if (strstr(s->spec->volumes[i], "docker.sock")) return true;
    return false;
}

static bool has_own_timings(const struct subject *s) {
    const Conclave__Services__Health *h = s->spec->health;
    return h && !(h->has_interval_ms && h->has_timeout_ms && h->has_start_period_ms);
}

static bool has_user_of_agents(const struct subject *s) {
    return !spec_user_of_image(s->spec);
}

static bool reserves_memory(const struct subject *s) {
    return !s->spec->memory_unstated && !s->spec->memory_limit;
}

static bool file_is_special(const struct subject *s, const char *path) {
    struct buf text;
    struct err err;
    buf_init(&text, COMPOSE_FILE_MAX);
    bool special = stack_plain_file_append(s->host, s->path, path, &text, &err) == 0 && text.len &&
                   (memchr(text.data, '$', text.len) || memchr(text.data, '\\', text.len));
    buf_done(&text);
    return special;
}

static bool has_special_file(const struct subject *s) {
    return any_text(s->value, file_is_special, s);
}

#define AS_TYPED                                                                                                       \
    "dollar signs and backslashes are treated literally; deploy as a stack (-p NAME) to expand variables and escapes"
#define OF_EACH_FILE                                                                                                   \
    "the image's HEALTHCHECK and VOLUME are ignored, and copies without a restart policy always restart; deploy as a " \
    "stack (-p NAME) for Compose behavior"

static const struct {
    const char *key;
    bool (*applies)(const struct subject *s);
    const char *text;
} differences[] = {
    {"command", needs_shell,
     "the command runs with sh -c and bypasses the image's entrypoint; in a stack (-p NAME), it is passed to the "
     "entrypoint as arguments"},
    {"command", uses_port, "$PORT is set to a free host port; in a stack (-p NAME), it is an ordinary variable"},
    {RESOURCES_PORTS_KEY, has_range,
     "a port range is treated as the name of a single port; in a stack (-p NAME), it expands to multiple ports"},
    {RESOURCES_PORTS_KEY, has_fixed_port,
     "the port must be in the agent's port range and is published only on that machine; a stack (-p NAME) publishes it "
     "on all machines"},
    {"image", has_siblings, "services cannot reach each other at NAME:PORT unless deployed as a stack (-p NAME)"},
    {"volumes", has_named_volume,
     "volume names are shared with all other Compose files; in a stack (-p NAME), they are prefixed with the stack "
     "name"},
    {"volumes", writes_host_path,
     "data in a host path is left behind if the copy is rescheduled; in a stack (-p NAME), a single copy is pinned to "
     "its machine"},
    {"volumes", mounts_docker,
     "Conclave containers are not visible through docker.sock; a stack (-p NAME) rejects this mount, and Traefik does "
     "not need it (docs/HTTPS.md)"},
    {"healthcheck", has_own_timings,
     "interval and timeout default to 5s and start_period to 10s; a stack (-p NAME) uses Docker's defaults of 30s, 30s "
     "and 0s"},
    {"user", has_user_of_agents,
     "the user is looked up on the agent host; in a stack (-p NAME), it is looked up in the image"},
    {"deploy", reserves_memory,
     "the memory reservation also acts as the memory limit unless the file is deployed as a stack (-p NAME)"},
    {"env_file", has_special_file, AS_TYPED},
};

static void note_print(const struct service_client *c, const char *file, const struct tree_item *item,
                       const char *text) {
    char line[500];
    if (!note_is_new(c, note_cause(file, text))) return;
    if (item)
        (void)snprintf(line, sizeof line, "%.200s: line %u: %s: %s", file, item->line, item->key, text);
    else
        (void)snprintf(line, sizeof line, "%.200s: %s", file, text);
    text_plain(line);
    fprintf(stderr, "conclave: note: %s\n", line);
}

void plain_notes_print(const struct service_client *c, const char *path, const struct tree *top,
                       const struct compose_file *file, const struct stack_host *host, bool by_default, bool brief) {
    const struct tree *services = tree_find(top, "services")->value;
    const char *name = basename(path);
    struct subject s = {.path = path, .file = file, .host = host};
    bool differs = false;
    for (size_t d = 0; d < sizeof differences / sizeof *differences; d++)
        for (size_t i = 0; i < file->count; i++) {
            const struct tree_item *item =
                tree_find(tree_find(services, file->services[i].name)->value, differences[d].key);
            s.spec = file->services[i].spec;
            s.value = item ? item->value : NULL;
            if (!item || !s.spec->image || !differences[d].applies(&s)) continue;
            bool splits_data = differences[d].applies == writes_host_path;
            if (!brief || splits_data) note_print(c, name, item, differences[d].text);
            differs = true;
            break;
        }
    for (const struct tree_item *item = top->first; item; item = item->next)
        if (stack_key_resembles_failover(item)) note_print(c, name, item, STACK_FAILOVER_HINT);
    if (!brief) note_print(c, name, NULL, OF_EACH_FILE);
    bool special = file_is_special(&s, ".env");
    if (special && !brief) note_print(c, ".env", NULL, AS_TYPED);
    if (brief && (differs || special))
        note_print(c, name, NULL,
                   "read as a plain file, not a stack; pass -p NAME for Docker Compose behavior, or --plan to list the "
                   "differences");
    for (const char *const *other = stack_override_files; by_default && *other; other++)
        if (access(*other, F_OK) == 0)
            note_print(c, *other, NULL, "this override file is ignored; deploy as a stack (-p NAME) to merge it");
}
