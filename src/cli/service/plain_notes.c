/* SPDX-License-Identifier: Apache-2.0 */
#include "cli/service/plain_notes.h"

#include <stdio.h>
#include <unistd.h>

#include "cli/term/plain.h"
#include "services/body/port_variables.h"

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

#define AS_TYPED "dollars and backslashes stay as they are; in a stack (-p NAME) variables and escapes are replaced"
#define OF_EACH_FILE                                                                                                   \
    "an image's HEALTHCHECK and VOLUME are ignored, and a copy without restart always starts again; in a stack (-p "   \
    "NAME) they are as in Compose"

static const struct {
    const char *key;
    bool (*applies)(const struct subject *s);
    const char *text;
} differences[] = {
    {"command", needs_shell,
     "this line goes to sh -c, past the image's entrypoint; in a stack (-p NAME) the entrypoint gets its words"},
    {"command", uses_port, "$PORT is a free port of the machine; in a stack (-p NAME) it is an ordinary variable"},
    {RESOURCES_PORTS_KEY, has_range, "a range is one port of that name; in a stack (-p NAME) it is several ports"},
    {RESOURCES_PORTS_KEY, has_fixed_port,
     "the port answers only on the copy's machine, whose agent must offer it; a stack (-p NAME) publishes it on all"},
    {"image", has_siblings, "the services do not reach each other as NAME:PORT; in a stack (-p NAME) they do"},
    {"volumes", has_named_volume,
     "a volume's name is shared with all other files; in a stack (-p NAME) it begins with the stack's"},
    {"volumes", writes_host_path,
     "a copy may move away from the host path that it writes; in a stack (-p NAME) a single copy stays with it"},
    {"volumes", mounts_docker,
     "no Docker daemon behind docker.sock knows the copies; a stack (-p NAME) refuses it, and Traefik needs none "
     "(docs/HTTPS.md)"},
    {"healthcheck", has_own_timings,
     "interval and timeout are 5s and start_period is 10s by default; a stack (-p NAME) has Docker's 30s, 30s and 0s"},
    {"user", has_user_of_agents, "this is a user of the agents; in a stack (-p NAME) it is the image's"},
    {"deploy", reserves_memory, "the memory that is reserved is also the limit; in a stack (-p NAME) it is not"},
    {"env_file", has_special_file, AS_TYPED},
};

static void note_print(const char *file, const struct tree_item *item, const char *text) {
    char line[500];
    if (item)
        (void)snprintf(line, sizeof line, "%.200s: line %u: %s: %s", file, item->line, item->key, text);
    else
        (void)snprintf(line, sizeof line, "%.200s: %s", file, text);
    text_plain(line);
    fprintf(stderr, "conclave: note: %s\n", line);
}

void plain_notes_print(const char *path, const struct tree *top, const struct compose_file *file,
                       const struct stack_host *host, bool by_default, bool brief) {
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
            if (!brief || splits_data) note_print(name, item, differences[d].text);
            differs = true;
            break;
        }
    if (!brief) note_print(name, NULL, OF_EACH_FILE);
    bool special = file_is_special(&s, ".env");
    if (special && !brief) note_print(".env", NULL, AS_TYPED);
    if (brief && (differs || special))
        note_print(
            name, NULL,
            "it is read as a plain file; with -p NAME it means what Compose means, and --plan says where that differs");
    for (const char *const *other = stack_override_files; by_default && *other; other++)
        if (access(*other, F_OK) == 0) note_print(*other, NULL, "it is ignored; in a stack (-p NAME) it is merged in");
}
