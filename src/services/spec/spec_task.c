/* SPDX-License-Identifier: Apache-2.0 */
#include "services/spec/spec_task.h"

#include <inttypes.h>
#include <stdio.h>
#include <string.h>

#include "base/check.h"
#include "services/spec/app_variables.h"
#include "services/spec/spec_failover.h"
#include "services/spec/spec_networks.h"
#include "services/spec/spec_options.h"
#include "services/spec/spec_secrets.h"
#include "services/spec/templates.h"
#include "wire/container_values.h"
#include "wire/health_check.h"
#include "wire/resources_mesos.h"
#include "wire/task_labels.h"

#define FIRST_CHECK_MS    1000 /* a server gets so long to listen, so that it need not wait a whole interval */
#define START_CHECK_MS    5000 /* Docker's start_interval */
#define CHECK_MS          5000 /* the interval and the timeout of a readiness check */
#define FAILOVER_CHECK_MS 1000 /* the start_interval with x-failover, because dependents wait for the first success */
#define OWN_ENTRIES       23   /* variables or labels that are added to those of the specification */

static void *memory(struct arena *arena, size_t size) {
    void *ret = arena_alloc(arena, size);
    CHECK(ret);
    return ret;
}

static void *message_new(struct arena *arena, const ProtobufCMessageDescriptor *type) {
    void *ret = memory(arena, type->sizeof_message);
    protobuf_c_message_init(type, ret);
    return ret;
}
#define MESOS(name) message_new(arena, &mesos__v1__##name##__descriptor)

static void *list_of_one(struct arena *arena, void *item) {
    void **list = memory(arena, sizeof *list);
    *list = item;
    return list;
}

static char *text_copy(struct arena *arena, const char *text) {
    return memcpy(memory(arena, strlen(text) + 1), text, strlen(text) + 1);
}

static Mesos__V1__Secret *secret_named(struct arena *arena, char *name) {
    Mesos__V1__Secret *ret = MESOS(secret);
    ret->reference = MESOS(secret__reference);
    ret->reference->name = name;
    return ret;
}

static Mesos__V1__CommandInfo *command_of(struct arena *arena, char *line, char **arguments, size_t count) {
    Mesos__V1__CommandInfo *command = MESOS(command_info);
    command->has_shell = true;
    command->shell = line != NULL;
    command->value = line ? line : count ? arguments[0] : NULL;
    command->arguments = arguments;
    command->n_arguments = count;
    return command;
}

static void variable_add(struct arena *arena, Mesos__V1__Environment *to, const char *name, char *value) {
    Mesos__V1__Environment__Variable *variable = MESOS(environment__variable);
    variable->name = (char *)name;
    variable->value = value;
    to->variables[to->n_variables++] = variable;
}

static char *number_text(struct arena *arena, uint64_t number) {
    char *text = memory(arena, 21);
    (void)snprintf(text, 21, "%" PRIu64, number);
    return text;
}

struct copy_ports {
    size_t count;
    uint16_t host[SPEC_PORTS_MAX], inside[SPEC_PORTS_MAX]; /* where clients connect, and where the copy listens */
};

static struct copy_ports ports_of(const Conclave__Services__Spec *spec, const struct resources *taken) {
    struct copy_ports ret = {0};
    ret.count = spec_ports_order(spec, ret.host, resources_mesos_ports_of(taken, ret.host, spec->n_port_names));
    for (size_t i = 0; i < ret.count; i++)
        ret.inside[i] = spec_network(spec) && spec_port(spec, i).inside ? spec_port(spec, i).inside : ret.host[i];
    return ret;
}

/* These replace the agent's variables, which have the host's ports in ascending order. */
static void port_variables_add(struct arena *arena, Mesos__V1__Environment *to, const struct copy_ports *ports) {
    char *all = memory(arena, SPEC_PORTS_MAX * sizeof "65535"), *end = all;
    for (size_t i = 0; i < ports->count; i++) {
        char *name = memory(arena, 32), *number = number_text(arena, ports->inside[i]);
        (void)snprintf(name, 32, "PORT%zu", i);
        variable_add(arena, to, name, number);
        end = stpcpy(stpcpy(end, i ? "," : ""), number);
    }
    variable_add(arena, to, "PORT", number_text(arena, ports->inside[0]));
    variable_add(arena, to, "PORTS", all);
}

struct variables {
    struct arena *arena;
    Mesos__V1__Environment *all;
};

static void variable_copy(void *ctx, const char *name, const char *value) {
    const struct variables *to = ctx;
    variable_add(to->arena, to->all, text_copy(to->arena, name), text_copy(to->arena, value));
}

static struct template_values template_values_of(const struct task_recipe *recipe) {
    const struct copy_identity *copy = recipe->copy;
    return (struct template_values){.spec = recipe->spec,
                                    .service = copy ? copy->service : recipe->name,
                                    .task_id = recipe->task_id,
                                    .agent_id = recipe->agent_id,
                                    .machine = copy && copy->host ? copy->host : "",
                                    .slot = copy ? copy->slot : 1};
}

static char *value_filled(struct arena *arena, const struct task_recipe *recipe, char *value) {
    if (!recipe->spec->docker_names || !template_found(value)) return value;
    const struct template_values values = template_values_of(recipe);
    struct buf filled;
    buf_init(&filled, SPEC_PACKED_MAX + TEMPLATES_GROWTH_MAX);
    template_fill(value, &values, &filled);
    if (buf_append_byte(&filled, '\0') == 0 && !filled.failed) value = text_copy(arena, (const char *)filled.data);
    buf_done(&filled);
    return value;
}

static Mesos__V1__Environment *environment_of(struct arena *arena, const struct task_recipe *recipe,
                                              const struct copy_ports *ports) {
    const Conclave__Services__Spec *spec = recipe->spec;
    const Conclave__Services__SecretUse *use;
    const struct copy_identity *copy = recipe->copy;
    Mesos__V1__Environment *ret = MESOS(environment);
    size_t most = spec->n_environment + spec->n_secrets + spec->n_configs + OWN_ENTRIES + ports->count + 2;
    ret->variables =
        memory(arena, (most + (spec->app ? APP_VARIABLES_OWN + spec->n_labels : 0)) * sizeof *ret->variables);
    if (copy) {
        variable_add(arena, ret, "CONCLAVE_SERVICE", (char *)copy->service);
        variable_add(arena, ret, "CONCLAVE_SERVICE_VERSION", number_text(arena, copy->version));
        variable_add(arena, ret, "CONCLAVE_SLOT", number_text(arena, copy->slot));
        if (spec->schedule) variable_add(arena, ret, "CONCLAVE_DUE", number_text(arena, copy->due));
        if (spec->one_off) variable_add(arena, ret, "CONCLAVE_ONE_OFF", (char *)"1");
    }
    if (copy && spec->app)
        app_variables_make(&(struct app_launch){spec, recipe->policy, copy->host, copy->version_wall_ms, ports->host,
                                                ports->count, variable_copy, &(struct variables){arena, ret}});
    else if (ports->count && (spec_network(spec) || spec_port(spec, 0).host))
        port_variables_add(arena, ret, ports);
    for (size_t i = 0; i < spec->n_environment; i++)
        variable_add(arena, ret, spec->environment[i]->key, value_filled(arena, recipe, spec->environment[i]->value));
    for (size_t i = 0; (use = spec_secret(spec, i)); i++) {
        if (!use->variable) continue;
        variable_add(arena, ret, use->variable, NULL);
        Mesos__V1__Environment__Variable *variable = ret->variables[ret->n_variables - 1];
        variable->has_type = true;
        variable->type = MESOS__V1__ENVIRONMENT__VARIABLE__TYPE__SECRET;
        variable->secret = secret_named(arena, use->name);
    }
    return ret->n_variables ? ret : NULL;
}

static void uris_set(struct arena *arena, const Conclave__Services__Spec *spec, Mesos__V1__CommandInfo *to) {
    to->uris = memory(arena, spec->n_fetch * sizeof *to->uris);
    for (; to->n_uris < spec->n_fetch; to->n_uris++)
        spec_fetch_uri(spec->fetch[to->n_uris], to->uris[to->n_uris] = MESOS(command_info__uri));
}

static void label_add(struct arena *arena, Mesos__V1__Labels *to, const char *key, char *value) {
    if (!value) return;
    Mesos__V1__Label *label = MESOS(label);
    label->key = (char *)key;
    label->value = value;
    to->labels[to->n_labels++] = label;
}

static bool has_label(const Conclave__Services__Spec *spec, const char *key) {
    for (size_t i = 0; i < spec->n_labels; i++)
        if (!strcmp(spec->labels[i]->key, key)) return true;
    return false;
}

static char *paths_join(struct arena *arena, char *const *paths, size_t count) {
    size_t size = 0;
    for (size_t i = 0; i < count; i++)
        size += strlen(paths[i]) + 1;
    if (size == 0) return NULL;
    char *text = memory(arena, size), *end = text;
    for (size_t i = 0; i < count; i++)
        end = stpcpy(stpcpy(end, i ? ":" : ""), paths[i]);
    return text;
}

static void stack_labels_add(struct arena *arena, Mesos__V1__Labels *to, const struct task_recipe *recipe) {
    const Conclave__Services__Health *h = recipe->spec->health;
    if (recipe->spec->image)
        label_add(arena, to, LABEL_IMAGE_VOLUMES, (char *)(recipe->image_volumes ? LABEL_REPORT : LABEL_LAYER));
    label_add(arena, to, LABEL_KEPT_FILES, (char *)recipe->kept_files);
    label_add(arena, to, LABEL_HOST_PATHS, (char *)recipe->host_paths);
    label_add(arena, to, LABEL_SETUP_STEP, (char *)recipe->setup_step);
    label_add(arena, to, LABEL_SUBPATHS, paths_join(arena, recipe->spec->subpaths, recipe->spec->n_subpaths));
    if (recipe->spec->image && recipe->docker_process) label_add(arena, to, LABEL_DOCKER_PROCESS, (char *)"true");
    if (recipe->spec->proxy) label_add(arena, to, LABEL_PROXY_FILE, (char *)"true");
    if (recipe->spec->stdin_open) label_add(arena, to, LABEL_STDIN_OPEN, (char *)"true");
    if (!h) return;
    uint64_t start_check_ms = spec_has_failover(recipe->spec) ? FAILOVER_CHECK_MS : START_CHECK_MS;
    label_add(arena, to, LABEL_START_INTERVAL,
              number_text(arena, h->has_start_interval_ms ? h->start_interval_ms : start_check_ms));
    const char letters[] = {OWN_INTERVAL, OWN_TIMEOUT, OWN_START_PERIOD, OWN_START_INTERVAL, OWN_RETRIES};
    const protobuf_c_boolean stated[] = {h->has_interval_ms, h->has_timeout_ms, h->has_start_period_ms,
                                         h->has_start_interval_ms, h->has_retries};
    char *own = memory(arena, sizeof letters + 1);
    for (size_t i = 0; i < sizeof letters; i++)
        own[i] = (char)(stated[i] ? letters[i] : '-');
    own[sizeof letters] = '\0';
    if (h->of_image) label_add(arena, to, LABEL_IMAGE_CHECK, own);
}

static uint16_t port_asked(const Conclave__Services__Spec *spec, const Conclave__Services__Health *check,
                           const struct copy_ports *ports) {
    if (!check || check->has_port) return check ? (uint16_t)check->port : 0;
    if (spec_has_local_ports(spec)) return spec_public_port(spec, spec->n_public_ports + check->port_index).inside;
    return check->port_index < ports->count ? ports->inside[check->port_index] : spec_first_inside_port(spec);
}

static void also_labels_add(struct arena *arena, Mesos__V1__Labels *to, const Conclave__Services__Spec *spec,
                            const struct copy_ports *ports) {
    for (size_t i = 0; spec->health && i < spec->health->n_also; i++) {
        const Conclave__Services__Health h = spec_also_checked(spec->health, i);
        const char *scheme = h.https ? "https" : h.http ? "http" : "tcp", *path = h.http ? h.http : "";
        size_t size = sizeof "https:65535" + strlen(path);
        char *text = memory(arena, size);
        (void)snprintf(text, size, "%s:%u%s", scheme, (unsigned)port_asked(spec, &h, ports), path);
        label_add(arena, to, LABEL_ALSO_CHECKED, text);
    }
}

static Mesos__V1__Labels *labels_of(struct arena *arena, const struct task_recipe *recipe,
                                    const struct copy_ports *ports) {
    const Conclave__Services__Spec *spec = recipe->spec;
    const struct copy_identity *copy = recipe->copy;
    Mesos__V1__Labels *ret = MESOS(labels);
    ret->labels =
        memory(arena, (spec->n_labels + spec->n_deploy_labels + HEALTH_ALSO_MAX + OWN_ENTRIES) * sizeof *ret->labels);
    for (size_t i = 0; i < spec->n_labels; i++)
        label_add(arena, ret, spec->labels[i]->key, spec->labels[i]->value);
    for (size_t i = 0; i < spec->n_deploy_labels; i++)
        if (!has_label(spec, spec->deploy_labels[i]->key))
            label_add(arena, ret, spec->deploy_labels[i]->key, spec->deploy_labels[i]->value);
    label_add(arena, ret, LABEL_WORKING_DIR, spec->working_dir);
    label_add(arena, ret, LABEL_STOP_SIGNAL, spec->stop_signal);
    if (spec->stop_scope && !spec->image && label_scope(spec->stop_scope) == SCOPE_FIRST)
        label_add(arena, ret, LABEL_STOP_SCOPE, spec->stop_scope);
    if (spec->health &&
        (spec->health->http || spec->health->tcp || spec->health->n_also)) /* clients are sent to that address */
        label_add(arena, ret, LABEL_CHECK_ADDRESS, (char *)LABEL_ADVERTISED);
    if (spec->health && copy && copy->spared) label_add(arena, ret, LABEL_UNHEALTHY, (char *)LABEL_REPORT);
    if (spec->health && spec->app) /* Marathon's interval is a minute by default, but its first check comes sooner */
        label_add(arena, ret, LABEL_EARLY_INTERVAL, number_text(arena, START_CHECK_MS));
    also_labels_add(arena, ret, spec, ports);
    if (spec->confined) label_add(arena, ret, LABEL_CONFINED, (char *)"true");
    if (spec->one_off && !spec->one_off->detached) label_add(arena, ret, LABEL_ATTACHED, (char *)"true");
    label_add(arena, ret, LABEL_SHARED_PATHS, paths_join(arena, spec->shared_paths, spec->n_shared_paths));
    if (spec->stack) stack_labels_add(arena, ret, recipe);
    return ret->n_labels ? ret : NULL;
}

static Mesos__V1__CheckInfo *check_of(struct arena *arena, const Conclave__Services__Health *from, uint16_t port) {
    if (!from) return NULL;
    uint64_t interval_ms = from->has_interval_ms ? from->interval_ms : CHECK_MS;
    Mesos__V1__CheckInfo *ret = MESOS(check_info);
    ret->has_type = ret->has_delay_seconds = ret->has_interval_seconds = ret->has_timeout_seconds = true;
    ret->delay_seconds = (double)(interval_ms < FIRST_CHECK_MS ? interval_ms : FIRST_CHECK_MS) / 1000;
    ret->interval_seconds = (double)interval_ms / 1000;
    ret->timeout_seconds = (double)(from->has_timeout_ms ? from->timeout_ms : CHECK_MS) / 1000;
    if (from->http) {
        ret->type = MESOS__V1__CHECK_INFO__TYPE__HTTP;
        ret->http = MESOS(check_info__http);
        ret->http->port = port;
        ret->http->path = from->http;
    } else if (from->tcp) {
        ret->type = MESOS__V1__CHECK_INFO__TYPE__TCP;
        ret->tcp = MESOS(check_info__tcp);
        ret->tcp->port = port;
    } else {
        ret->type = MESOS__V1__CHECK_INFO__TYPE__COMMAND;
        ret->command = MESOS(check_info__command);
        ret->command->command = command_of(arena, from->command, from->arguments, from->n_arguments);
    }
    return ret;
}

static Mesos__V1__HealthCheck *health_of(struct arena *arena, const Conclave__Services__Health *from,
                                         const struct policy *policy, uint16_t port) {
    uint64_t interval_ms = policy->health.interval_ms;
    if (!from) return NULL;
    Mesos__V1__HealthCheck *ret = MESOS(health_check);
    ret->has_type = ret->has_delay_seconds = ret->has_interval_seconds = ret->has_timeout_seconds = true;
    ret->has_grace_period_seconds = ret->has_consecutive_failures = true;
    ret->delay_seconds = (double)(interval_ms < FIRST_CHECK_MS ? interval_ms : FIRST_CHECK_MS) / 1000;
    ret->interval_seconds = (double)interval_ms / 1000;
    ret->timeout_seconds = (double)policy->health.timeout_ms / 1000;
    ret->grace_period_seconds = (double)policy->health.start_period_ms / 1000;
    ret->consecutive_failures = policy->health.retries;
    if (from->http) {
        ret->type = MESOS__V1__HEALTH_CHECK__TYPE__HTTP;
        ret->http = MESOS(health_check__httpcheck_info);
        ret->http->port = port;
        ret->http->path = from->http;
        if (from->https) ret->http->scheme = (char *)"https";
    } else if (from->tcp) {
        ret->type = MESOS__V1__HEALTH_CHECK__TYPE__TCP;
        ret->tcp = MESOS(health_check__tcpcheck_info);
        ret->tcp->port = port;
    } else {
        ret->type = MESOS__V1__HEALTH_CHECK__TYPE__COMMAND;
        ret->command =
            command_of(arena, from->of_image ? (char *)"true" : from->command, from->arguments, from->n_arguments);
    }
    return ret;
}

/* `text` is SOURCE:PATH[:MODE]. A source that begins with a slash is a host path, as in Docker. */
static Mesos__V1__Volume *volume_of(struct arena *arena, const Conclave__Services__Spec *spec, const char *text) {
    char *rest = text_copy(arena, text), *source = strsep(&rest, ":");
    Mesos__V1__Volume *ret = MESOS(volume);
    if (app_sandbox_path(spec, source) != source) {
        ret->host_path = (char *)app_sandbox_path(spec, source);
    } else {
        ret->source = MESOS(volume__source);
        ret->source->docker_volume = MESOS(volume__source__docker_volume);
        ret->source->docker_volume->name = source;
    }
    ret->container_path = (char *)app_sandbox_path(spec, strsep(&rest, ":"));
    ret->mode = rest && !strcmp(rest, "ro") ? MESOS__V1__VOLUME__MODE__RO : MESOS__V1__VOLUME__MODE__RW;
    return ret;
}

/* The task only names a secret. Its value travels beside the launch. */
static void secret_volumes_add(struct arena *arena, const Conclave__Services__Spec *spec,
                               Mesos__V1__ContainerInfo *to) {
    const Conclave__Services__SecretUse *use;
    for (size_t i = 0; (use = spec_secret(spec, i)); i++) {
        if (use->seed || use->variable) continue;
        Mesos__V1__Volume *volume = to->volumes[to->n_volumes++] = MESOS(volume);
        volume->container_path = spec_secret_path(spec, i, memory(arena, SECRET_PATH_BYTES));
        volume->mode = use->writable ? MESOS__V1__VOLUME__MODE__RW : MESOS__V1__VOLUME__MODE__RO;
        volume->source = MESOS(volume__source);
        volume->source->secret = secret_named(arena, use->name);
    }
}

static Mesos__V1__NetworkInfo *network_of(struct arena *arena, const Conclave__Services__Spec *spec,
                                          const struct copy_ports *ports) {
    Mesos__V1__NetworkInfo *ret = MESOS(network_info);
    ret->name = (char *)spec_network(spec);
    ret->port_mappings = memory(arena, 2 * ports->count * sizeof *ret->port_mappings);
    for (size_t k = 0; k < 2 * ports->count; k++) {
        size_t i = k / 2;
        if (k % 2 && !spec_port(spec, i).both) continue;
        Mesos__V1__NetworkInfo__PortMapping *mapping = MESOS(network_info__port_mapping);
        mapping->host_port = ports->host[i];
        mapping->container_port = ports->inside[i];
        mapping->protocol = (char *)(spec_port(spec, i).udp || k % 2 ? "udp" : "tcp");
        ret->port_mappings[ret->n_port_mappings++] = mapping;
    }
    return ret;
}

static void parameter_add(struct arena *arena, Mesos__V1__ContainerInfo__DockerInfo *to, const char *key, char *value) {
    Mesos__V1__Parameter *parameter = to->parameters[to->n_parameters++] = MESOS(parameter);
    parameter->key = (char *)key;
    parameter->value = value;
}

/* A Volume of Mesos cannot say that, so such a mount becomes a parameter. */
static bool stays_unfilled(const Conclave__Services__Spec *spec, const char *volume) {
    size_t len = strcspn(volume, ":");
    for (size_t i = 0; spec->image && i < spec->n_no_copy; i++)
        if (strlen(spec->no_copy[i]) == len && !strncmp(spec->no_copy[i], volume, len)) return true;
    return false;
}

static char *unfilled_text(struct arena *arena, const char *volume) {
    char *text = memory(arena, strlen(volume) + sizeof ":nocopy");
    (void)stpcpy(stpcpy(text, volume), strchr(volume, ':') == strrchr(volume, ':') ? ":nocopy" : ",nocopy");
    return text;
}

static Mesos__V1__ContainerInfo__DockerInfo *docker_of(struct arena *arena, const Conclave__Services__Spec *spec) {
    Mesos__V1__ContainerInfo__DockerInfo *ret = MESOS(container_info__docker_info);
    ret->image = spec->image;
    ret->parameters =
        memory(arena, (spec->n_tmpfs + spec->n_options + spec->n_parameters + spec->n_volumes + OWN_ENTRIES) *
                          sizeof *ret->parameters);
    if (spec->n_entrypoint) parameter_add(arena, ret, "entrypoint", spec->entrypoint[0]);
    if (spec_user_of_image(spec)) parameter_add(arena, ret, "user", spec->user);
    if (spec->read_only) parameter_add(arena, ret, "read-only", (char *)"true");
    if (spec->stop_scope ? label_scope(spec->stop_scope) == SCOPE_ALL : !spec->image_defaults)
        parameter_add(arena, ret, "label", (char *)PARAMETER_STOP_ALL);
    for (size_t i = 0; i < spec->n_tmpfs; i++)
        parameter_add(arena, ret, "tmpfs", spec->tmpfs[i]);
    for (size_t i = 0; i < spec->n_options; i++)
        parameter_add(arena, ret, spec->options[i]->key, spec->options[i]->value);
    for (size_t i = 0; i < spec->n_parameters; i++) {
        char *value = text_copy(arena, spec->parameters[i]), *key = strsep(&value, "=");
        parameter_add(arena, ret, key, value);
    }
    for (size_t i = 0; i < spec->n_volumes; i++)
        if (stays_unfilled(spec, spec->volumes[i]))
            parameter_add(arena, ret, "volume", unfilled_text(arena, spec->volumes[i]));
    return ret;
}

static Mesos__V1__TTYInfo *terminal_of(struct arena *arena, const Conclave__Services__OneOff *one_off) {
    if (!one_off || !one_off->has_rows) return NULL;
    Mesos__V1__TTYInfo *ret = MESOS(ttyinfo);
    ret->window_size = MESOS(ttyinfo__window_size);
    ret->window_size->rows = one_off->rows;
    ret->window_size->columns = one_off->columns;
    return ret;
}

static Mesos__V1__ContainerInfo *container_of(struct arena *arena, const Conclave__Services__Spec *spec,
                                              const struct copy_ports *ports) {
    Mesos__V1__TTYInfo *terminal = spec->tty && !spec->one_off ? MESOS(ttyinfo) : terminal_of(arena, spec->one_off);
    if (!spec->image && !spec->n_volumes && !spec_secret(spec, 0) && !spec_network(spec) && !terminal) return NULL;
    Mesos__V1__ContainerInfo *ret = MESOS(container_info);
    ret->tty_info = terminal;
    ret->type = spec->image ? MESOS__V1__CONTAINER_INFO__TYPE__DOCKER : MESOS__V1__CONTAINER_INFO__TYPE__MESOS;
    if (spec->image) ret->docker = docker_of(arena, spec);
    ret->n_network_infos = spec_network(spec) != NULL;
    if (ret->n_network_infos) ret->network_infos = list_of_one(arena, network_of(arena, spec, ports));
    ret->volumes = memory(arena, (spec->n_volumes + spec->n_secrets + spec->n_configs) * sizeof *ret->volumes);
    for (size_t i = 0; i < spec->n_volumes; i++)
        if (!stays_unfilled(spec, spec->volumes[i]))
            ret->volumes[ret->n_volumes++] = volume_of(arena, spec, spec->volumes[i]);
    secret_volumes_add(arena, spec, ret);
    return ret;
}

static void host_name_set(struct arena *arena, const struct task_recipe *recipe,
                          Mesos__V1__ContainerInfo__DockerInfo *to) {
    const struct template_values values = template_values_of(recipe);
    for (size_t i = 0; spec_host_name_is_template(recipe->spec) && i < to->n_parameters; i++)
        if (!strcmp(to->parameters[i]->key, "hostname"))
            template_host_name(&values, to->parameters[i]->value = memory(arena, HOST_NAME_BYTES));
    if (recipe->copy && recipe->copy->host_name && !spec_option(recipe->spec, "hostname"))
        parameter_add(arena, to, "hostname", text_copy(arena, recipe->copy->host_name));
}

static void image_volumes_add(struct arena *arena, const struct task_recipe *recipe, Mesos__V1__ContainerInfo *to) {
    const Conclave__Services__Spec *spec = recipe->spec;
    Mesos__V1__Volume **all = memory(arena, (to->n_volumes + IMAGE_VOLUMES_MAX) * sizeof(Mesos__V1__Volume *));
    to->volumes = memcpy(all, to->volumes, to->n_volumes * sizeof(Mesos__V1__Volume *));
    for (const char *at = recipe->image_volumes; *at; at += strcspn(at, ":"), at += *at == ':') {
        char text[VOLUME_NAME_MAX + IMAGE_VOLUMES_BYTES + 2];
        spec_anonymous_volume(spec->stack, spec->stack_service, at, strcspn(at, ":"), text);
        (void)snprintf(text + strlen(text), IMAGE_VOLUMES_BYTES + 1, ":%.*s", (int)strcspn(at, ":"), at);
        to->volumes[to->n_volumes++] = volume_of(arena, spec, text);
    }
}

/* The value of such a config still travels beside the launch, and the volume begins with it. */
static void kept_files_redirect(struct arena *arena, const char *list, Mesos__V1__ContainerInfo *to) {
    for (size_t i = 0; i < to->n_volumes; i++) {
        Mesos__V1__Volume__Source *source = to->volumes[i]->source;
        if (!source || !source->secret || to->volumes[i]->mode != MESOS__V1__VOLUME__MODE__RW ||
            !label_list_has(list, source->secret->reference->name))
            continue;
        source->docker_volume = MESOS(volume__source__docker_volume);
        source->docker_volume->name = source->secret->reference->name;
        source->secret = NULL;
    }
}

/* The entrypoint's first word is a parameter. Its other words come before those of the command. */
static void entrypoint_arguments_set(struct arena *arena, const Conclave__Services__Spec *spec,
                                     Mesos__V1__CommandInfo *to) {
    to->value = NULL;
    to->n_arguments = 0;
    to->arguments = memory(arena, (spec->n_entrypoint + spec->n_arguments) * sizeof *to->arguments);
    for (size_t i = 1; i < spec->n_entrypoint; i++)
        to->arguments[to->n_arguments++] = spec->entrypoint[i];
    for (size_t i = 0; i < spec->n_arguments; i++)
        to->arguments[to->n_arguments++] = spec->arguments[i];
}

/* Every agent understands a digest in the name of a registry's image. For other images the Launch alone has it. */
static void build_set(struct arena *arena, const struct task_recipe *recipe, Mesos__V1__ContainerInfo__DockerInfo *to) {
    to->has_force_pull_image = to->force_pull_image = recipe->pull;
    if (!recipe->digest || image_disk_path(to->image)) return;
    size_t size = strlen(to->image) + 1 + IMAGE_DIGEST_TEXT;
    char *name = memory(arena, size);
    (void)snprintf(name, size, "%s@%s", to->image, recipe->digest);
    if (!image_name_fault(name)) to->image = name;
}

static void limits_set(struct arena *arena, const struct resource_limit *limits, Mesos__V1__TaskInfo *to) {
    to->limits = memory(arena, RESOURCE_LIMITS * sizeof *to->limits);
    for (size_t i = 0; i < RESOURCE_LIMITS; i++) {
        if (!limits[i].name) continue;
        Mesos__V1__TaskInfo__LimitsEntry *entry = to->limits[to->n_limits++] = MESOS(task_info__limits_entry);
        entry->key = (char *)limits[i].name;
        entry->value = MESOS(value__scalar);
        entry->value->value = (double)limits[i].milli / 1000;
    }
}

Mesos__V1__TaskInfo *spec_task(const struct task_recipe *recipe, struct arena *arena) {
    const Conclave__Services__Spec *spec = recipe->spec;
    const struct policy *policy = recipe->policy;
    const struct copy_ports ports = ports_of(spec, recipe->taken);
    Mesos__V1__TaskInfo *task = MESOS(task_info);
    task->name = (char *)recipe->name;
    task->task_id = MESOS(task_id);
    task->task_id->value = (char *)recipe->task_id;
    task->agent_id = MESOS(agent_id);
    task->agent_id->value = (char *)recipe->agent_id;
    CHECK(resources_to_mesos(recipe->taken, recipe->allocation_role, arena, &task->n_resources, &task->resources) == 0);
    task->container = container_of(arena, spec, &ports);
    if (recipe->image_volumes) image_volumes_add(arena, recipe, task->container);
    if (recipe->kept_files) kept_files_redirect(arena, recipe->kept_files, task->container);
    if (spec->image && spec->docker_names) host_name_set(arena, recipe, task->container->docker);
    if (spec->image) build_set(arena, recipe, task->container->docker);
    limits_set(arena, policy->limits, task);
    task->command = command_of(arena, spec->command, spec->arguments, spec->n_arguments);
    if (spec->image && !spec->command) entrypoint_arguments_set(arena, spec, task->command);
    if (!spec_user_of_image(spec)) task->command->user = spec->user;
    task->command->environment = environment_of(arena, recipe, &ports);
    uris_set(arena, spec, task->command);
    task->labels = labels_of(arena, recipe, &ports);
    task->health_check = health_of(arena, spec->health, policy, port_asked(spec, spec->health, &ports));
    const Conclave__Services__Health *check = spec->readiness || !spec->app ? spec->readiness : spec->app->check;
    task->check = check_of(arena, check, port_asked(spec, check, &ports));
    if (recipe->copy || spec->has_stop_grace_ms) {
        task->kill_policy = MESOS(kill_policy);
        task->kill_policy->grace_period = MESOS(duration_info);
        task->kill_policy->grace_period->nanoseconds = (int64_t)policy->stop_grace_ms * 1000000;
    }
    if (spec->schedule && spec->schedule->has_timeout_ms) {
        task->max_completion_time = MESOS(duration_info);
        task->max_completion_time->nanoseconds = (int64_t)spec->schedule->timeout_ms * 1000000;
    }
    return task;
}
