/* SPDX-License-Identifier: Apache-2.0
 * conclave compose stats. CPU usage is the difference between two samples. */
#include <stdlib.h>
#include <unistd.h>

#include "base/array.h"
#include "base/check.h"
#include "cli/compose/containers.h"
#include "cli/compose/listing.h"
#include "cli/service/memory_use.h"
#include "cli/term/interrupt.h"

#define INTERVAL_MS 1000
#define ASK_MS      5000
#define UNKNOWN     "--"

typedef Mesos__V1__ResourceStatistics Sample;

struct stats_options {
    const char *format;
    bool all, no_stream;
};

static const struct listing_field fields[] = {
    {"BlockIO", "BLOCK I/O", false},   {"CPUPerc", "CPU %", false},
    {"Container", "CONTAINER", false}, {"ID", "CONTAINER ID", false},
    {"MemPerc", "MEM %", false},       {"MemUsage", "MEM USAGE / LIMIT", false},
    {"Name", "NAME", false},           {"NetIO", "NET I/O", false},
    {"PIDs", "PIDS", false},           {0}};

static const char *bytes_text(struct arena *arena, uint64_t bytes) {
    static const char *const units[] = {"B", "KiB", "MiB", "GiB", "TiB"};
    double value = (double)bytes;
    size_t unit = 0;
    for (; value >= 1024 && unit + 1 < ARRAY_SIZE(units); unit++)
        value /= 1024;
    return listing_text(arena, "%.4g%s", value, units[unit]);
}

static const char *percent_text(struct arena *arena, double part, double whole) {
    return whole > 0 ? listing_text(arena, "%.2f%%", part > 0 ? 100 * part / whole : 0) : UNKNOWN;
}

static double cpu_seconds(const Sample *sample) {
    return sample->cpus_user_time_secs + sample->cpus_system_time_secs;
}

/* Returns NULL if the container has exited or its machine does not respond. */
static const Sample *sample_take(struct service_client *c, const struct container *one) {
    const Sample *ret = NULL;
    if (!one->is_running || one->copy->silent ||
        task_statistics_ask(&c->o, one->copy->task, ASK_MS, &c->arena, &ret, &c->err))
        return NULL;
    return ret;
}

static void row_add(struct service_client *c, const struct container *one, const Sample *before, struct listing *to) {
    const char *id = one->copy->task ? one->copy->task : one->name, *cpu = UNKNOWN, *share = UNKNOWN, *memory = UNKNOWN,
               *threads = UNKNOWN;
    const Sample *now = before ? sample_take(c, one) : NULL;
    struct arena *arena = &c->arena;
    if (now) {
        uint64_t used = now->has_mem_anon_bytes ? now->mem_anon_bytes : now->mem_rss_bytes;
        cpu = percent_text(arena, cpu_seconds(now) - cpu_seconds(before), now->timestamp - before->timestamp);
        share = percent_text(arena, (double)used, (double)now->mem_limit_bytes);
        memory = listing_text(arena, "%s / %s", bytes_text(arena, used),
                              now->mem_limit_bytes ? bytes_text(arena, now->mem_limit_bytes) : UNKNOWN);
        threads = listing_text(arena, "%u", now->threads);
    }
    listing_add(to, (const char *[]){UNKNOWN, cpu, id, id, share, memory, one->name, UNKNOWN, threads});
}

static int round_print(struct compose *c, const struct stats_options *o, const struct deployed_services *services) {
    struct listing listing = {
        fields,
        .table = "{{.ID}}\t{{.Name}}\t{{.CPUPerc}}\t{{.MemUsage}}\t{{.MemPerc}}\t{{.NetIO}}\t{{.BlockIO}}\t{{.PIDs}}"};
    struct containers all;
    for (size_t i = 0; i < services->count; i++) {
        char name[SERVICE_NAME_MAX + 1];
        stack_service_name(c->client.stack, services->items[i].key, name);
        if (service_look(&c->client, name, &c->client.arena, &services->items[i].view)) return c->client.err.code;
    }
    containers_of(c, services, &all);
    const Sample **before = arena_alloc(&c->client.arena, all.count * sizeof(const Sample *));
    CHECK(before);
    for (size_t i = 0; i < all.count; i++)
        before[i] = sample_take(&c->client, &all.items[i]);
    interrupt_sleep_ms(INTERVAL_MS);
    if (interrupted()) return 0;
    for (size_t i = 0; i < all.count; i++)
        if (o->all || all.items[i].is_running) row_add(&c->client, &all.items[i], before[i], &listing);
    if (!o->no_stream && isatty(STDOUT_FILENO)) (void)fputs("\033[2J\033[H", stdout);
    return listing_print(&listing, o->format, stdout, &c->client.err);
}

static int stats(struct compose *c, const struct stats_options *o) {
    struct deployed_services services;
    int rc = compose_deployed(c, c->operands, DEPLOYED_ORPHANS | DEPLOYED_DISABLED, &services);
    interrupt_catch();
    while (rc == 0 && !interrupted()) {
        struct compose round = *c; /* with its own arena, so that memory does not grow */
        arena_init(&round.client.arena, c->client.arena.limit);
        rc = round_print(&round, o, &services);
        c->client.err = round.client.err;
        arena_done(&round.client.arena);
        if (o->no_stream || fflush(stdout) != 0) break;
    }
    return rc;
}

CLI_COMMAND("compose", "stats", compose_stats_main, "[SERVICE]", .help = "show the resource usage of containers");
int compose_stats_main(int argc, char **argv) {
    struct compose c = {.client.shows_only = true};
    struct stats_options o = {0};
    const struct flag table[] = {
        COMPOSE_SWITCH("all,a", o.all, "include stopped containers"),
        COMPOSE_TEXT("format", o.format, "FORMAT", "table, json, or a template (default: table)"),
        COMPOSE_SWITCH("no-stream", o.no_stream, "print one sample and exit"),
        COMPOSE_IMPLIED("no-trunc", "do not truncate IDs (always enabled)"),
        {0}};
    int code;
    if (compose_begin(&c, table, argc, argv, &code)) return code;
    return compose_end(&c, stats(&c, &o));
}
