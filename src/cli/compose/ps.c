/* SPDX-License-Identifier: Apache-2.0
 * conclave compose ps and port. */
#include <inttypes.h>
#include <stdlib.h>
#include <time.h>

#include "base/array.h"
#include "base/clock.h"
#include "base/ipv4.h"
#include "base/number.h"
#include "cli/compose/containers.h"
#include "cli/compose/listing.h"
#include "services/spec/spec_networks.h"
#include "wire/health/services.h"
#include "wire/resources_need.h"

#define COMMAND_WIDTH 20
#define MOUNT_WIDTH   15
#define BINDINGS_MAX  (SPEC_PORTS_MAX + 2 * SPEC_PUBLIC_PORTS_MAX)

struct ps_options {
    const char *format, *filter;
    struct flag_list states;
    bool all, quiet, services, orphans, no_trunc;
};

struct binding {
    const char *address, *protocol;
    unsigned target, published; /* `published` is 0 for a port that is only exposed */
};

static const struct listing_field fields[] = {{"Command", "COMMAND", false},
                                              {"CreatedAt", "CREATED AT", false},
                                              {"Engine", "ENGINE", false},
                                              {"ExitCode", "EXIT CODE", true},
                                              {"Health", "HEALTH", false},
                                              {"ID", "CONTAINER ID", false},
                                              {"Image", "IMAGE", false},
                                              {"Labels", "LABELS", false},
                                              {"LocalVolumes", "LOCAL VOLUMES", false},
                                              {"Mounts", "MOUNTS", false},
                                              {"Name", "NAME", false},
                                              {"Names", "NAMES", false},
                                              {"Networks", "NETWORKS", false},
                                              {"Ports", "PORTS", false},
                                              {"Project", "PROJECT", false},
                                              {"Publishers", "PUBLISHERS", true},
                                              {"RunningFor", "CREATED", false},
                                              {"Service", "SERVICE", false},
                                              {"Size", "SIZE", false},
                                              {"State", "STATE", false},
                                              {"Status", "STATUS", false},
                                              {0}};

/* `port` is NUMBER[/udp]. */
static struct binding binding_of(const char *address, const char *port, unsigned published) {
    return (struct binding){address, strstr(port, "/udp") ? "udp" : "tcp", (unsigned)strtoul(port, NULL, 10),
                            published};
}

static const struct binding *binding_find(const struct binding *all, size_t count, unsigned target,
                                          const char *protocol) {
    for (size_t i = 0; i < count; i++)
        if (all[i].target == target && !strcasecmp(all[i].protocol, protocol)) return &all[i];
    return NULL;
}

static int by_target(const void *left, const void *right) {
    const struct binding *a = left, *b = right;
    int order = (*a->address != '\0') - (*b->address != '\0');
    if (!order) order = (int)a->target - (int)b->target;
    return order ? order : (int)a->published - (int)b->published;
}

/* Docker shows 0.0.0.0. The address of the copy's machine also works from a remote client. */
static size_t bindings_find(struct arena *arena, const struct container *one, struct binding ret[BINDINGS_MAX]) {
    const CopyRow *copy = one->copy;
    const Conclave__Services__Spec *spec = one->spec;
    size_t count = 0;
    if (!one->is_running || !copy->address) return 0;
    for (size_t i = 0; i < copy->n_ports && count < BINDINGS_MAX; i++)
        if (!RESOURCES_PORTS_OF(copy)[i]->published)
            ret[count++] =
                binding_of(copy->address, RESOURCES_PORTS_OF(copy)[i]->name, RESOURCES_PORTS_OF(copy)[i]->port);
    for (size_t i = 0; i < spec->n_public_ports && count < BINDINGS_MAX; i++) {
        const struct public_port port = spec_public_port(spec, i);
        const char *text = spec->public_ports[i];
        const char *address = port.address ? listing_text(arena, "%.*s", (int)strcspn(text, ":"), text) : copy->address;
        ret[count++] = (struct binding){address, port.udp ? "udp" : "tcp", port.inside, port.port};
    }
    for (size_t i = 0; i < spec->n_expose && count < BINDINGS_MAX; i++) {
        const struct binding exposed = binding_of("", spec->expose[i], 0);
        if (!binding_find(ret, count, exposed.target, exposed.protocol)) ret[count++] = exposed;
    }
    qsort(ret, count, sizeof *ret, by_target);
    return count;
}

static void ports_describe(struct arena *arena, const struct container *one, const char **ret_text,
                           const char **ret_json) {
    struct binding all[BINDINGS_MAX];
    size_t count = bindings_find(arena, one, all);
    struct json_writer w;
    struct buf text, json;
    buf_init(&text, CLIENT_ANSWER_MAX);
    buf_init(&json, CLIENT_ANSWER_MAX);
    json_writer_init(&w, &json);
    json_begin_array(&w);
    for (const struct binding *b = all; b < all + count; b++) {
        if (text.len) (void)buf_append_str(&text, ", ");
        if (b->published) (void)buf_printf(&text, "%s:%u->", b->address, b->published);
        (void)buf_printf(&text, "%u/%s", b->target, b->protocol);
        json_begin_object(&w);
        member_string(&w, "URL", b->address);
        member_u64(&w, "TargetPort", b->target);
        member_u64(&w, "PublishedPort", b->published);
        member_string(&w, "Protocol", b->protocol);
        json_end_object(&w);
    }
    json_end_array(&w);
    *ret_text = listing_take(arena, &text);
    *ret_json = listing_take(arena, &json);
}

static const char *age_of(struct arena *arena, uint64_t wall_ms) {
    static const struct {
        uint64_t seconds;
        const char *one, *many;
    } units[] = {{31536000, NULL, "years"}, {2592000, NULL, "months"},        {604800, NULL, "weeks"},
                 {86400, NULL, "days"},     {3600, "About an hour", "hours"}, {60, "About a minute", "minutes"},
                 {1, "1 second", "seconds"}};
    uint64_t now_ms = clock_wall_ms(), seconds = now_ms > wall_ms ? (now_ms - wall_ms) / 1000 : 0;
    for (size_t i = 0; i < ARRAY_SIZE(units); i++) {
        uint64_t count = seconds / units[i].seconds;
        if (count > 1) return listing_text(arena, "%" PRIu64 " %s", count, units[i].many);
        if (count && units[i].one) return units[i].one;
    }
    return "Less than a second";
}

/* Its state stays "running", because a copy keeps serving while only its agent is down. */
static bool is_unconfirmed(const struct container *one) {
    return copy_contact_of(one->copy->state, one->copy->silent) == CONTACT_UNCONFIRMED;
}

static const char *health_of(const struct container *one) {
    const Conclave__Services__Health *check = one->spec->health;
    if (is_unconfirmed(one)) return "";
    if (!one->is_running || !check || (check->of_image && one->copy->healthy && !one->copy->image_check)) return "";
    if (one->copy->has_healthy) return one->copy->healthy ? "healthy" : "unhealthy";
    return check->of_image && one->copy->ready ? "" : "starting";
}

/* As in Docker, 255 stands for a status that was lost. */
static unsigned exit_status_of(const struct container *one) {
    if (!service_copy_ended(one->copy) || one->copy->ends[0]->never_ran) return 0;
    return one->copy->ends[0]->has_exit_status ? one->copy->ends[0]->exit_status : 255;
}

static const char *status_of(struct arena *arena, const struct container *one) {
    const char *health = health_of(one), *up = age_of(arena, one->copy->started_wall_ms);
    if (is_unconfirmed(one)) return "Unconfirmed (machine not responding)";
    if (*health) return listing_text(arena, "Up %s (%s%s)", up, one->copy->has_healthy ? "" : "health: ", health);
    if (one->is_running) return listing_text(arena, "Up %s", up);
    if (!strcmp(one->state, "created")) return "Created";
    if (!strcmp(one->state, "dead")) return "Dead (machine unreachable)";
    return listing_text(arena, "%s (%u) %s ago", strcmp(one->state, "exited") ? "Restarting" : "Exited",
                        exit_status_of(one), age_of(arena, one->copy->ends[0]->ended_wall_ms));
}

static const char *networks_of(struct arena *arena, const Conclave__Services__Spec *spec) {
    struct buf all;
    buf_init(&all, CLIENT_ANSWER_MAX);
    for (size_t i = 0; i < spec->n_networks; i++)
        (void)buf_printf(&all, "%s%s", i ? "," : "", spec->networks[i]);
    return listing_take(arena, &all);
}

/* Shortens a UTF-8 text to `width` characters, including the ellipsis. */
static const char *shortened(struct arena *arena, const char *text, size_t width) {
    size_t characters = 0, cut = 0;
    for (size_t i = 0; text[i]; i++)
        if (((unsigned char)text[i] & 0xc0) != 0x80 && ++characters == width) cut = i;
    return characters > width ? listing_text(arena, "%.*s\u2026", (int)cut, text) : text;
}

/* As in Docker, an argument that contains a space is quoted. */
static void words_append(struct buf *to, char *const *words, size_t count) {
    for (size_t i = 0; i < count; i++) {
        const char *quote = to->len && strchr(words[i], ' ') ? "'" : "";
        (void)buf_printf(to, "%s%s%s%s", to->len ? " " : "", quote, words[i], quote);
    }
}

static const char *command_of(struct arena *arena, const Conclave__Services__Spec *spec, bool whole) {
    struct buf line, quoted;
    buf_init(&line, CLIENT_ANSWER_MAX);
    buf_init(&quoted, CLIENT_ANSWER_MAX);
    words_append(&line, spec->entrypoint, spec->n_entrypoint);
    words_append(&line, spec->command ? &spec->command : spec->arguments, spec->command ? 1 : spec->n_arguments);
    const char *full = listing_take(arena, &line), *text = whole ? full : shortened(arena, full, COMMAND_WIDTH);
    const char *ellipsis = text == full ? "" : "\u2026"; /* is not escaped */
    (void)json_append_string(&quoted, text, strlen(text) - strlen(ellipsis));
    text = listing_take(arena, &quoted);
    return listing_text(arena, "%.*s%s\"", (int)strlen(text) - 1, text, ellipsis);
}

static const char *mounts_of(struct arena *arena, const Conclave__Services__Spec *spec, bool whole) {
    struct buf all;
    buf_init(&all, CLIENT_ANSWER_MAX);
    for (size_t i = 0; i < spec->n_volumes; i++) {
        const char *source = listing_text(arena, "%.*s", (int)strcspn(spec->volumes[i], ":"), spec->volumes[i]);
        (void)buf_printf(&all, "%s%s", i ? "," : "", whole ? source : shortened(arena, source, MOUNT_WIDTH));
    }
    return listing_take(arena, &all);
}

static const char *labels_of(struct compose *c, const struct container *one) {
    struct buf text;
    buf_init(&text, CLIENT_ANSWER_MAX);
    (void)buf_printf(&text, "com.docker.compose.project=%s,com.docker.compose.service=%s", c->client.stack, one->key);
    for (size_t i = 0; i < one->spec->n_labels; i++)
        (void)buf_printf(&text, ",%s=%s", one->spec->labels[i]->key, one->spec->labels[i]->value);
    return listing_take(&c->client.arena, &text);
}

static void row_add(struct compose *c, const struct container *one, bool no_trunc, struct listing *to) {
    struct arena *arena = &c->client.arena;
    const Conclave__Services__Spec *spec = one->spec;
    uint64_t created_ms = one->copy->task ? one->copy->started_wall_ms : one->service->changed_wall_ms;
    const char *ports, *publishers;
    char created[64] = "";
    struct tm local;
    if (localtime_r(&(time_t){(time_t)(created_ms / 1000)}, &local))
        (void)strftime(created, sizeof created, "%F %T %z %Z", &local);
    ports_describe(arena, one, &ports, &publishers);
    const char *const row[] = {command_of(arena, spec, no_trunc),
                               listing_text(arena, "%s", created),
                               "",
                               listing_text(arena, "%u", exit_status_of(one)),
                               health_of(one),
                               one->copy->task ? one->copy->task : one->name,
                               container_image_name(c, one),
                               labels_of(c, one),
                               listing_text(arena, "%zu", one->service->n_volumes),
                               mounts_of(arena, spec, no_trunc),
                               one->name,
                               one->name,
                               spec->network_mode ? spec->network_mode : networks_of(arena, spec),
                               ports,
                               c->client.stack,
                               publishers,
                               listing_text(arena, "%s ago", age_of(arena, created_ms)),
                               one->key,
                               "0B",
                               one->state,
                               status_of(arena, one)};
    listing_add(to, row);
}

static bool is_listed(const struct ps_options *o, const struct container *one) {
    if (o->filter && !strcmp(o->filter + strlen("status="), one->state)) return true;
    if (o->filter || o->states.count)
        return compose_texts_have((struct stack_texts){o->states.items, o->states.count}, one->state);
    return o->all || (!one->spec->one_off && (one->is_running || !strcmp(one->state, "restarting")));
}

static void services_print(const struct containers *listed) {
    for (size_t i = 0; i < listed->count; i++) {
        size_t first = 0;
        while (strcmp(listed->items[first].key, listed->items[i].key) != 0)
            first++;
        if (first == i) puts(listed->items[i].key);
    }
    if (!listed->count) puts("");
}

static int ps(struct compose *c, const struct ps_options *o) {
    struct listing listing = {
        fields, .table = "{{.Name}}\t{{.Image}}\t{{.Command}}\t{{.Service}}\t{{.RunningFor}}\t{{.Status}}\t{{.Ports}}"};
    struct containers all;
    size_t kept = 0;
    if (o->filter && strncmp(o->filter, "status=", strlen("status=")) != 0)
        return err_set(&c->client.err, ERR_INVALID, "--filter: unknown filter '%.40s'; use status=STATE", o->filter);
    int rc = containers_find(c, c->operands,
                             DEPLOYED_ONE_OFFS | (o->orphans ? DEPLOYED_ORPHANS | DEPLOYED_DISABLED : 0), &all);
    if (rc) return rc;
    for (size_t i = 0; i < all.count; i++)
        if (is_listed(o, &all.items[i])) all.items[kept++] = all.items[i];
    all.count = kept;
    if (o->services && !o->quiet) {
        services_print(&all);
        return 0;
    }
    for (size_t i = 0; i < all.count; i++)
        row_add(c, &all.items[i], o->no_trunc, &listing);
    return listing_print(&listing, o->quiet ? "{{.ID}}" : o->format, stdout, &c->client.err);
}

CLI_COMMAND("compose", "ps", compose_ps_main, "[SERVICE...]", .help = "list containers");
int compose_ps_main(int argc, char **argv) {
    struct compose c = {.client.shows_only = true};
    struct ps_options o = {.orphans = true};
    const struct flag table[] = {
        COMPOSE_SWITCH("all,a", o.all, "include stopped and one-off containers"),
        COMPOSE_TEXT("filter", o.filter, "status=STATE", "same as --status"),
        COMPOSE_TEXT("format", o.format, "FORMAT", "table, json, or a template (default: table)"),
        COMPOSE_SWITCH("no-trunc", o.no_trunc, "do not truncate commands"),
        COMPOSE_SWITCH("orphans", o.orphans, "include services that the file does not define (default: enabled)"),
        COMPOSE_SWITCH("quiet,q", o.quiet, "print only task IDs"),
        COMPOSE_SWITCH("services", o.services, "print only service names"),
        COMPOSE_LIST("status", o.states, "STATE", "show only created, running, restarting, exited or dead containers"),
        {0}};
    int code;
    if (compose_begin(&c, table, argc, argv, &code)) return code;
    return compose_end(&c, ps(&c, &o));
}

static int port_print(struct compose *c, uint64_t index, const char *protocol) {
    const char *text = c->operands.items[1];
    struct binding all[BINDINGS_MAX];
    struct containers running;
    uint64_t port;
    if (!number_parse(text, strlen(text), UINT16_MAX, &port))
        return err_set(&c->client.err, ERR_INVALID, "invalid port '%.40s'; expected a number", text);
    int rc = containers_running(c, c->operands.items[0], index, DEPLOYED_ONE_OFFS, &running);
    if (rc) return rc;
    const struct binding *found =
        binding_find(all, bindings_find(&c->client.arena, running.items, all), (unsigned)port, protocol);
    if (!found)
        return err_set(&c->client.err, ERR_NOT_FOUND, "no port %s/%.10s for container %s; see conclave compose ps",
                       text, protocol, running.items->name);
    printf("%s:%u\n", found->address, found->published);
    return 0;
}

CLI_COMMAND("compose", "port", compose_port_main, "SERVICE PORT", .help = "print the address of a published port");
int compose_port_main(int argc, char **argv) {
    struct compose c = {.client.shows_only = true};
    const char *protocol = "tcp";
    uint64_t index = 0;
    const struct flag table[] = {
        COMPOSE_INDEX_FLAG(index), COMPOSE_TEXT("protocol", protocol, "PROTOCOL", "tcp or udp (default: tcp)"), {0}};
    int code;
    if (compose_begin(&c, table, argc, argv, &code)) return code;
    return compose_end(&c, port_print(&c, index, protocol));
}
