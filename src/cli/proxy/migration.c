/* SPDX-License-Identifier: Apache-2.0
 * Gives a deployed proxy the settings of the current examples. Its user may have edited it, so a setting that exists
 * stays, and an edit that would stop working is reported as an obstacle. */
#include <stdarg.h>
#include <string.h>

#include "base/array.h"
#include "cli/proxy/proxy.h"
#include "services/spec/authority.h"
#include "wire/overlay/proxy_file.h"

#define METRICS_PREFIX     "TRAEFIK_METRICS_PROMETHEUS"
#define HTTP_PROVIDER      "TRAEFIK_PROVIDERS_HTTP"
#define DIRECTORY_VARIABLE "TRAEFIK_PROVIDERS_FILE_DIRECTORY"
#define LAST_LINE          "exec traefik\n"

/* Traefik has one file provider, so it gets a directory with links to the user's files and to the agent's. It does not
 * notice when the target of a link is replaced, so a loop touches the directory. */
#define LINKS_SCRIPT                                                                                                   \
    "links=/dev/shm/traefik-files\n"                                                                                   \
    "mkdir -p $links\n"                                                                                                \
    "find -L \"${" DIRECTORY_VARIABLE ":-$TRAEFIK_PROVIDERS_FILE_FILENAME}\" -type f | while read -r file; do\n"       \
    "  ln -sf \"$(realpath \"$file\")\" \"$links/$(echo \"$file\" | tr / _)\"\n"                                       \
    "done\n"                                                                                                           \
    "until [ -e " PROXY_FILE_MOUNT "/routes.yml ]; do sleep 0.1; done\n"                                               \
    "ln -sf " PROXY_FILE_MOUNT "/routes.yml " PROXY_FILE_MOUNT "/certificates.yml $links\n"                            \
    "(set +e; while sleep 0.25; do\n"                                                                                  \
    "  now=$(ls -iL $links); [ \"$now\" = \"${seen:-}\" ] || touch $links; seen=$now\n"                                \
    "done) &\n"                                                                                                        \
    "unset TRAEFIK_PROVIDERS_FILE_FILENAME\n"                                                                          \
    "export " DIRECTORY_VARIABLE "=$links TRAEFIK_PROVIDERS_FILE_WATCH=true\n"

/* Prints one obstacle on each line. $1 is the user's file or directory for the file provider, or is empty. */
#define FILES_SCRIPT                                                                                                   \
    "for base in /etc/traefik/traefik \"$HOME/.config/traefik\" ./traefik; do for type in yml yaml toml; do\n"         \
    "  [ ! -e \"$base.$type\" ] || echo \"the static configuration in $base.$type; use TRAEFIK_ variables\"\n"         \
    "done; done\n"                                                                                                     \
    "[ -z \"$1\" ] || grep -rl @http \"$1\" | while read -r file; do\n"                                                \
    "  echo \"a reference to @http in $file; the routes move to the provider @file\"\n"                                \
    "done"

void migration_obstacle(struct migration *m, const char *fmt, ...) {
    char text[400];
    va_list arguments;
    va_start(arguments, fmt);
    (void)vsnprintf(text, sizeof text, fmt, arguments);
    va_end(arguments);
    service_warn("cannot keep %s", text);
    m->obstacles++;
}

int migration_end(const struct migration *m, const char *flag) {
    if (!m->obstacles) return 0;
    return err_set(&m->e->client.err, ERR_EXISTS,
                   "%s cannot keep the edits above, so nothing was changed; remove them from the proxy's Compose file, "
                   "deploy it, and try again",
                   flag);
}

/* ---- the start script ---- */

static bool has_script(const Spec *spec) {
    return spec->n_entrypoint == 2 && text_ends(spec->entrypoint[0], "sh") && text_ends(spec->entrypoint[1], "c") &&
           spec->n_arguments == 1;
}

/* Traefik ignores its environment if it gets any flag. */
static bool starts_without_flags(const Spec *spec) {
    if (has_script(spec))
        return text_ends(spec->arguments[0], LAST_LINE) || text_ends(spec->arguments[0], "exec traefik");
    if (spec->command || spec->n_entrypoint + spec->n_arguments > 1) return false;
    if (spec->n_arguments) return !strcmp(spec->arguments[0], "traefik");
    return !spec->n_entrypoint || text_ends(spec->entrypoint[0], "traefik");
}

static void script_set(struct arena *arena, Spec *spec, char *script) {
    static char *shell[] = {(char *)"sh", (char *)"-ec"};
    if (!has_script(spec)) {
        spec->entrypoint = shell;
        spec->n_entrypoint = ARRAY_SIZE(shell);
    }
    spec->arguments = pointers_grow(arena, NULL, 0);
    spec->arguments[0] = script;
    spec->n_arguments = 1;
}

void script_lines_remove(struct arena *arena, Spec *spec, const char *prefix) {
    if (!has_script(spec)) return;
    char *script = text_format(arena, "%s", spec->arguments[0]);
    for (char *line = script; *line;) {
        char *next = line + strcspn(line, "\n");
        next += *next == '\n';
        if (text_begins(line, prefix))
            memmove(line, next, strlen(next) + 1);
        else
            line = next;
    }
    script_set(arena, spec, script);
}

/* ---- the providers ---- */

/* Returns the user's own file or directory, or "". */
static const char *own_provider(const Spec *spec) {
    const char *directory = example_variable(spec, DIRECTORY_VARIABLE);
    return *directory ? directory : example_variable(spec, "TRAEFIK_PROVIDERS_FILE_FILENAME");
}

static int files_check(struct migration *m) {
    char *found = NULL, *rest = NULL;
    if (!container_find(m->e) && !*own_provider(m->spec)) return 0;
    if (container_run(m->e, FILES_SCRIPT, own_provider(m->spec), &found))
        return err_wrap(&m->e->client.err, "cannot check the proxy's files");
    for (char *line = strtok_r(found, "\n", &rest); line; line = strtok_r(NULL, "\n", &rest))
        migration_obstacle(m, "%s", line);
    return 0;
}

static void polling_check(struct migration *m) {
    const Spec *spec = m->spec;
    const char *endpoint = example_variable(spec, ENDPOINT_VARIABLE);
    if (!starts_without_flags(spec))
        migration_obstacle(m, "the custom command; start Traefik without flags, and use TRAEFIK_ variables");
    else if (has_script(spec) && strstr(spec->arguments[0], "TRAEFIK_PROVIDERS_"))
        migration_obstacle(m, "the provider settings in the command; move them to the environment");
    if (*endpoint && !text_ends(endpoint, PROXY_PROVIDER_PATH)) migration_obstacle(m, "the custom " ENDPOINT_VARIABLE);
    if (!spec->all_networks || !spec->n_networks)
        migration_obstacle(m, "the network settings; the proxy requires x-all-networks and no network_mode");
    for (size_t i = 0; i < spec->n_environment; i++)
        if (strstr(spec->environment[i]->value, "@http"))
            migration_obstacle(m, "a reference to @http in %.200s; the routes move to the provider @file",
                               spec->environment[i]->key);
}

static int file_provider_enable(struct migration *m) {
    struct arena *arena = &m->e->client.arena;
    Spec *spec = m->spec;
    script_lines_remove(arena, spec, "export " HTTP_PROVIDER "_HEADERS_AUTHORIZATION=");
    polling_check(m);
    int rc = files_check(m);
    if (rc) return rc;
    variables_remove(arena, spec, HTTP_PROVIDER);
    spec->proxy = m->example->proxy;
    if (*own_provider(spec))
        script_set(arena, spec,
                   text_format(arena, LINKS_SCRIPT "%s", has_script(spec) ? spec->arguments[0] : LAST_LINE));
    else
        variable_set(arena, spec, DIRECTORY_VARIABLE, PROXY_FILE_MOUNT);
    return 0;
}

/* ---- other settings ---- */

static void default_add(struct migration *m, const char *name) {
    const char *value = example_variable(m->example, name);
    if (*value && !*example_variable(m->spec, name)) variable_set(&m->e->client.arena, m->spec, name, value);
}

static bool has_entry_point_on(const Spec *spec, const char *port) {
    for (size_t i = 0; i < spec->n_environment; i++)
        if (text_ends(spec->environment[i]->key, "_ADDRESS") && strstr(spec->environment[i]->value, port)) return true;
    return false;
}

/* The example's port is also a common choice for metrics. */
static void ping_enable(struct migration *m) {
    struct arena *arena = &m->e->client.arena;
    const char *address = example_variable(m->example, PROXY_CHECK_VARIABLE);
    if (!*address || *example_variable(m->spec, PROXY_CHECK_VARIABLE)) return;
    for (unsigned port = 18082; has_entry_point_on(m->spec, address); port++)
        address = text_format(arena, ":%u", port);
    variable_set(arena, m->spec, PROXY_CHECK_VARIABLE, address);
    if (!has_variable_with_prefix(m->spec, "TRAEFIK_PING")) default_add(m, "TRAEFIK_PING_MANUALROUTING");
}

/* Traefik serves its metrics on one entry point, so a proxy that already exports them stays as it is. */
static void metrics_enable(struct migration *m) {
    if (has_variable_with_prefix(m->spec, METRICS_PREFIX)) return;
    default_add(m, "TRAEFIK_ENTRYPOINTS_CONCLAVESTATS_ADDRESS");
    for (size_t i = 0; i < m->example->n_environment; i++)
        if (text_begins(m->example->environment[i]->key, METRICS_PREFIX))
            default_add(m, m->example->environment[i]->key);
}

int migration_apply(struct migration *m) {
    int rc = m->example->proxy && !m->spec->proxy ? file_provider_enable(m) : 0;
    if (rc) return rc;
    ping_enable(m);
    metrics_enable(m);
    default_add(m, "TRAEFIK_PROVIDERS_PROVIDERSTHROTTLEDURATION");
    if (has_variable_with_prefix(m->spec, "TRAEFIK_ENTRYPOINTS_WEB_"))
        default_add(m, "TRAEFIK_ENTRYPOINTS_WEB_TRANSPORT_RESPONDINGTIMEOUTS_READTIMEOUT");
    if (has_variable_with_prefix(m->spec, "TRAEFIK_ENTRYPOINTS_WEBSECURE_"))
        default_add(m, "TRAEFIK_ENTRYPOINTS_WEBSECURE_TRANSPORT_RESPONDINGTIMEOUTS_READTIMEOUT");
    return 0;
}
