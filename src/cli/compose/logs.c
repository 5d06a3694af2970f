/* SPDX-License-Identifier: Apache-2.0 */
#include "cli/compose/logs.h"

#include <inttypes.h>
#include <time.h>

#include "base/array.h"
#include "base/clock.h"
#include "base/exit_status.h"
#include "base/number.h"
#include "cli/compose/containers.h"
#include "cli/compose/listing.h"
#include "cli/service/logs.h"
#include "cli/term/interrupt.h"
#include "services/body/duration.h"

struct printer {
    struct compose *c;
    const struct compose_follow *how;
    struct service_names names;
    size_t width; /* of the longest container name so far */
};

struct logs_options {
    struct compose_follow how;
    const char *since, *until, *tail;
    uint64_t index;
    bool follow;
};

static void width_fit(struct printer *p, size_t len) {
    if (len > p->width) p->width = len;
}

static const char *prefix_make(void *ctx, const ServiceView *view, const CopyRow *copy) {
    static const int colors[] = {36, 33, 32, 35, 34};
    struct printer *p = ctx;
    size_t position = 0;
    if (p->how->no_prefix) return "";
    const char *name = container_name(p->c, view, copy->slot, false);
    width_fit(p, strlen(name));
    const char *plain = listing_text(&p->c->client.arena, "%-*s  | ", (int)p->width, name);
    if (!p->c->color || p->how->no_color) return plain;
    while (position < p->names.count && strcmp(p->names.items[position], view->services[0]->name) != 0)
        position++;
    return listing_text(&p->c->client.arena, "\033[%dm%s\033[0m",
                        colors[(position + copy->slot - 1) % ARRAY_SIZE(colors)], plain);
}

static bool is_done(void *ctx) {
    const struct compose_follow *how = ((struct printer *)ctx)->how;
    return how->is_done(how->ctx);
}

static int print(struct printer *p, bool follow, uint64_t until_ms, uint64_t tail) {
    const struct output_wish wish = {.o = &p->c->client.o,
                                     .out = stdout,
                                     .form = p->how->timestamps ? LOG_FORM_TIMED_TEXT : LOG_FORM_TEXT,
                                     .follow = follow,
                                     .since_wall_ms = p->how->since_ms,
                                     .until_wall_ms = until_ms,
                                     .joint_tail = true,
                                     .accepts_untimed = p->how->is_done != NULL};
    const struct compose_logs logs = {tail, prefix_make, p->how->is_done ? is_done : NULL, p};
    return service_logs_show(&p->c->client, &wish, &logs, &p->names);
}

int compose_logs_follow(struct compose *c, const struct compose_follow *how) {
    struct printer p = {.c = c, .how = how};
    for (size_t i = 0; i < how->keys.count && i < ARRAY_SIZE(p.names.items); i++) {
        char name[SERVICE_NAME_MAX + 1];
        stack_service_name(c->client.stack, how->keys.items[i], name);
        p.names.items[p.names.count++] = listing_text(&c->client.arena, "%s", name);
        width_fit(&p, strlen(how->keys.items[i]) + strlen("-1"));
    }
    return print(&p, true, UINT64_MAX, TAIL_ALL);
}

/* Docker also accepts Unix times and fractional durations, and reads a date without a zone as local time. */
static int time_read(const char *flag, const char *text, uint64_t *ret_ms, struct err *err) {
    const size_t date_len = strlen("2026-12-18");
    uint64_t number, now_ms = clock_wall_ms();
    struct tm local;
    if (!text || !*text) return 0;
    if (!text[strspn(text, "0123456789.")] && number_parse(text, strcspn(text, "."), UINT32_MAX, &number)) {
        *ret_ms = number * 1000;
    } else if (compose_time_read(text, &number)) {
        *ret_ms = number < now_ms ? now_ms - number : 0;
    } else if (logs_time_read(flag, text, ret_ms, err)) {
        return err->code;
    } else if (strlen(text) >= date_len && text[4] == '-' && !strpbrk(text + date_len, "Z+-") &&
               localtime_r(&(time_t){(time_t)(*ret_ms / 1000)}, &local)) {
        int64_t utc_ms = (int64_t)*ret_ms - local.tm_gmtoff * 1000;
        *ret_ms = utc_ms > 0 ? (uint64_t)utc_ms : 0;
    }
    return 0;
}

static int names_find(struct printer *p, uint64_t index) {
    struct compose *c = p->c;
    struct deployed_services found;
    if (index && c->operands.count != 1)
        return err_set(&c->client.err, ERR_INVALID, "--index requires exactly one service");
    int rc = compose_deployed(c, c->operands, 0, &found);
    for (size_t i = 0; rc == 0 && i < found.count && i < ARRAY_SIZE(p->names.items); i++) {
        const ServiceRow *s = found.items[i].view->services[0];
        if (index > (s->job ? 1 : s->count))
            return err_set(&c->client.err, ERR_NOT_FOUND, "%s has no copy %" PRIu64 "; see conclave compose ps",
                           s->name, index);
        p->names.items[p->names.count++] =
            index && !s->job ? listing_text(&c->client.arena, "%s.%" PRIu64, s->name, index) : s->name;
        width_fit(p, strlen(container_name(c, found.items[i].view, s->count, false)));
    }
    return rc;
}

static int logs(struct compose *c, struct logs_options *o) {
    struct printer p = {.c = c, .how = &o->how};
    struct err *err = &c->client.err;
    uint64_t until_ms = UINT64_MAX, tail;
    (void)logs_tail_read(o->tail, &tail, NULL); /* In Docker, any other value means all lines. */
    int rc = time_read("--since", o->since, &o->how.since_ms, err);
    if (rc == 0) rc = time_read("--until", o->until, &until_ms, err);
    if (rc == 0) rc = names_find(&p, o->index);
    if (rc || o->how.since_ms > until_ms) return rc;
    if (o->follow) interrupt_catch();
    rc = print(&p, o->follow, until_ms, tail);
    return interrupted() ? EXIT_INTERRUPTED : rc;
}

CLI_COMMAND("compose", "logs", compose_logs_main, "[SERVICE...]", .help = "show the output of containers");
int compose_logs_main(int argc, char **argv) {
    struct compose c = {.client.shows_only = true};
    struct logs_options o = {0};
    const struct flag table[] = {
        COMPOSE_SWITCH("follow,f", o.follow, "follow log output"),
        COMPOSE_INDEX_FLAG(o.index),
        COMPOSE_SWITCH("no-color", o.how.no_color, "do not color the prefixes"),
        COMPOSE_SWITCH("no-log-prefix", o.how.no_prefix, "do not print container names"),
        COMPOSE_TEXT("since", o.since, "TIME", "show logs since a timestamp, or a relative time such as 10m"),
        COMPOSE_TEXT("tail,n", o.tail, "N", "show the last N lines of each container (default: all)"),
        COMPOSE_SWITCH("timestamps,t", o.how.timestamps, "show timestamps"),
        COMPOSE_TEXT("until", o.until, "TIME", "show logs before a timestamp or a relative time"),
        {0}};
    int code;
    if (compose_begin(&c, table, argc, argv, &code)) return code;
    return compose_end(&c, logs(&c, &o));
}
