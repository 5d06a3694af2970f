/* SPDX-License-Identifier: Apache-2.0 */
#include "cli/stats/why_at.h"

#include <math.h>
#include <stdio.h>
#include <string.h>
#include <sys/param.h>

#include "base/array.h"
#include "base/clock.h"
#include "cli/stats/report.h"
#include "cli/term/when.h"

#define STEP_MS        30000
#define WINDOW_STEPS   2
#define BASELINE_STEPS 720 /* six hours */
#define STEPS          (BASELINE_STEPS + WINDOW_STEPS)
#define MACHINES_MAX   3 /* that are shown */
#define EXAMINED_MAX   32
#define CONSUMERS_MAX  5
#define CAUSES_MAX     16

#define THROTTLED_MIN 0.1 /* of the time */
#define PAUSED_MIN_S  0.5
#define NEIGHBOR_MIN  0.1 /* of the machine's CPU time in use, or of whatever else it is short of */

struct cause {
    const char *kind, *text;
};

struct host {
    const AgentRow *agent;
    struct usage_series series;
    struct consumers consumers;
};

struct inquiry {
    struct service_client *c;
    struct subject subject;
    struct usage usage; /* the baseline, and then the window */
    struct usage_series series;
    struct timeline timeline;
    uint64_t since_ms, until_ms;     /* of the window */
    struct host hosts[EXAMINED_MAX]; /* the busiest first */
    size_t host_count;
    struct cause causes[CAUSES_MAX];
    size_t cause_count;
};

static double value_then(const struct inquiry *q, enum figure_id id) {
    return figure_value(&figures[id], &q->series, BASELINE_STEPS, STEPS);
}

static double value_usual(const struct inquiry *q, enum figure_id id) {
    return figure_median(&figures[id], &q->series, 0, BASELINE_STEPS);
}

static double host_value(const struct host *host, enum figure_id id) {
    return figure_value(&figures[id], &host->series, 0, 1);
}

static const char *value_text(const struct inquiry *q, enum figure_id id, double value) {
    char text[32];
    return usage_text(q->c, "%s", figure_text(&figures[id], value, text));
}

static void cause_add(struct inquiry *q, const char *kind, const char *text) {
    if (q->cause_count < CAUSES_MAX) q->causes[q->cause_count++] = (struct cause){kind, text};
}

/* ---- causes, from the most certain to the least ---- */

static void failures_find(struct inquiry *q) {
    for (const struct mark *m = q->timeline.marks; m < q->timeline.marks + q->timeline.count; m++) {
        if (!mark_overlaps(m, q->since_ms, q->until_ms) || m->is_unconfirmed) continue;
        if (m->kind == MARK_INCIDENT) cause_add(q, "incident", usage_text(q->c, "This was during %s", m->text));
        if (m->kind == MARK_GAP)
            cause_add(q, "gap", usage_text(q->c, "One of its machines or their agents was down: %s", m->text));
        if (m->kind == MARK_RESTART)
            cause_add(q, "restart", usage_text(q->c, "The service was restarted: %s", m->text));
    }
}

static void pause_find(struct inquiry *q) {
    const double paused_s = series_total(&q->series, USAGE_PAUSED, BASELINE_STEPS, STEPS);
    if (paused_s < PAUSED_MIN_S) return;
    const char *text = usage_text(q->c, "Its copies were paused for %.1f s for a snapshot or backup", paused_s);
    for (const struct mark *m = q->timeline.marks; m < q->timeline.marks + q->timeline.count; m++)
        if (m->kind == MARK_SNAPSHOT && mark_overlaps(m, q->since_ms - STEP_MS, q->until_ms + STEP_MS))
            text = usage_text(q->c, "It waited for a %s", m->text);
    cause_add(q, "paused", text);
}

static void throttling_find(struct inquiry *q) {
    const double throttled = value_then(q, FIGURE_THROTTLED);
    if (!(throttled >= THROTTLED_MIN)) return;
    cause_add(q, "cpu-limit",
              usage_text(q->c, "Its CPU limit throttled it for %s of the time; raise `cpus` or add copies",
                         value_text(q, FIGURE_THROTTLED, throttled)));
}

static size_t step_at(const struct inquiry *q, uint64_t wall_ms) {
    return MIN((wall_ms - q->usage.range.since_ms) / STEP_MS, STEPS);
}

/* A release is suspect if a figure has been worse ever since, and not only in the window. */
static void release_find(struct inquiry *q) {
    static const enum figure_id symptoms[] = {FIGURE_ERRORS, FIGURE_LATENCY, FIGURE_CPU, FIGURE_MEMORY};
    const struct mark *release = NULL;
    size_t from = 0;
    char time[32];
    for (const struct mark *m = q->timeline.marks; m < q->timeline.marks + q->timeline.count; m++) {
        if (!m->is_release) continue;
        if (release && step_at(q, release->begun_ms) + 1 < step_at(q, m->begun_ms))
            from = step_at(q, release->begun_ms);
        release = m;
    }
    if (!release) return;
    const size_t step = step_at(q, release->begun_ms);
    for (size_t i = 0; i < ARRAY_SIZE(symptoms); i++) {
        const struct figure *figure = &figures[symptoms[i]];
        const double before = figure_median(figure, &q->series, from, step), then = value_then(q, symptoms[i]);
        const double since = step + 1 < STEPS ? figure_median(figure, &q->series, step + 1, STEPS) : then;
        if (!(then > before && since > before)) continue;
        if (!figure_is_unusual(figure, then, before) || !figure_is_unusual(figure, since, before)) continue;
        cause_add(q, "release",
                  usage_text(q->c, "%s rose from %s to %s after the %s at %s; see conclave history %s", figure->title,
                             value_text(q, symptoms[i], before), value_text(q, symptoms[i], since), release->text,
                             second_text(release->begun_ms, time), q->subject.service));
        return;
    }
}

static const struct shortage {
    const char *what;
    enum figure_id figure;
    double threshold;
    enum figure_id used; /* by which the consumers are ranked */
    const char *unit;
} shortages[] = {
    {"CPU", FIGURE_CPU_BUSY, 0.85, FIGURE_CPU, "CPUs"},
    {"memory", FIGURE_MEMORY_FULL, 0.95, FIGURE_MEMORY, "of memory"},
    {"disk bandwidth", FIGURE_IO_PRESSURE, 0.3, FIGURE_DISK_WRITTEN, "of disk writes"},
    {"disk space", FIGURE_DISK_FULL, 0.95, FIGURE_VOLUMES, "of volumes"},
};

static void shortage_find(struct inquiry *q, const struct host *host, const struct shortage *shortage) {
    const double value = host_value(host, shortage->figure);
    const struct usage_series *top = NULL;
    double most = NEIGHBOR_MIN * host_value(host, shortage->used);
    if (!(value >= shortage->threshold)) return;
    for (const struct usage_series *s = host->consumers.items; s < host->consumers.items + host->consumers.count; s++) {
        const double used = figure_value(&figures[shortage->used], s, 0, 1);
        if (strcmp(s->kind, "system") == 0 || !(used > most)) continue;
        most = used;
        top = s;
    }
    const char *text = usage_text(q->c, "%s was short of %s (%s %s)", host->agent->hostname, shortage->what,
                                  figures[shortage->figure].title, value_text(q, shortage->figure, value));
    if (top)
        text = usage_text(q->c, "%s; the largest consumer was %s, with %s %s", text, series_label(q->c, top),
                          value_text(q, shortage->used, most), shortage->unit);
    cause_add(q, top && strcmp(top->name, q->subject.service) != 0 ? "neighbor" : "machine", text);
}

static void other_failures_find(struct inquiry *q) {
    for (const struct mark *m = q->timeline.marks; m < q->timeline.marks + q->timeline.count; m++)
        if (m->is_unconfirmed && mark_overlaps(m, q->since_ms, q->until_ms))
            cause_add(q, "other-incident", usage_text(q->c, "Possibly unrelated: %s", m->text));
}

/* ---- reading ---- */

static void host_add(struct inquiry *q, const AgentRow *agent) {
    const struct usage_request request = {.range = {q->since_ms, q->until_ms - q->since_ms, 1}, .agent = agent};
    struct usage usage;
    if (usage_fetch(q->c, &request, &usage) || !usage.machines[0].history) return;
    const struct host host = {agent, usage_sum(q->c, &usage, NULL, "machine", NULL, NULL),
                              consumers_of(q->c, &usage, NULL)};
    size_t at = q->host_count++;
    for (; at > 0 && host_value(&q->hosts[at - 1], FIGURE_CPU_BUSY) < host_value(&host, FIGURE_CPU_BUSY); at--)
        q->hosts[at] = q->hosts[at - 1];
    q->hosts[at] = host;
}

static int inquiry_read(struct inquiry *q) {
    const struct subject *subject = &q->subject;
    const struct usage_request request = {.range = {q->until_ms - (uint64_t)STEPS * STEP_MS, STEP_MS, STEPS},
                                          .service = subject->service};
    int rc = usage_fetch(q->c, &request, &q->usage);
    if (rc) return rc;
    q->series = usage_sum(q->c, &q->usage, NULL, "service", subject->role, subject->service);
    rc = subject_require_known(q->c, subject, &q->usage, &q->series);
    if (rc) return rc;
    timeline_read(q->c, subject, &q->usage, &q->timeline);
    for (size_t i = 0; i < q->usage.machine_count && q->host_count < EXAMINED_MAX; i++) {
        const struct usage_machine *machine = &q->usage.machines[i];
        const struct usage_series own = usage_sum(q->c, &q->usage, machine, "service", subject->role, subject->service);
        if (series_total(&own, USAGE_COPIES, BASELINE_STEPS, STEPS) > 0) host_add(q, machine->agent);
    }
    failures_find(q);
    pause_find(q);
    throttling_find(q);
    release_find(q);
    q->host_count = MIN(q->host_count, MACHINES_MAX);
    for (size_t i = 0; i < q->host_count; i++)
        for (size_t k = 0; k < ARRAY_SIZE(shortages); k++)
            shortage_find(q, &q->hosts[i], &shortages[k]);
    other_failures_find(q);
    return 0;
}

/* ---- output ---- */

static void inquiry_print(const struct inquiry *q) {
    char since[32], until[32];
    printf("%s from %s to %s\n\n", q->subject.service, second_text(q->since_ms, since),
           second_text(q->until_ms, until));
    printf(q->cause_count ? "Possible causes:\n" : "No cause was found in the usage history.\n");
    for (size_t i = 0; i < q->cause_count; i++) {
        printf("- ");
        print_plain(q->causes[i].text);
        printf("\n");
    }
    if (series_is_empty(&q->series) && q->timeline.missing_count > 0)
        printf("\nThe machines that have responded recorded no usage then.\n");
    else if (series_is_empty(&q->series))
        printf("\nNo usage was recorded then, or in the six hours before.\n");
    else
        printf("\n%-13s %10s %10s\n", "", "THEN", "USUAL");
    for (size_t i = 0; i < FIGURES; i++) {
        const double then = value_then(q, i), usual = value_usual(q, i);
        if (figure_applies(&figures[i], &q->series))
            printf("%-13s %10s %10s%s\n", figures[i].title, value_text(q, i, then), value_text(q, i, usual),
                   figure_is_unusual(&figures[i], then, usual) ? "  unusual" : "");
    }
    for (const struct host *host = q->hosts; host < q->hosts + q->host_count; host++) {
        printf("\nOn ");
        print_plain(host->agent->hostname);
        printf(", the CPUs were %s busy and memory was %s full:\n",
               value_text(q, FIGURE_CPU_BUSY, host_value(host, FIGURE_CPU_BUSY)),
               value_text(q, FIGURE_MEMORY_FULL, host_value(host, FIGURE_MEMORY_FULL)));
        consumers_print(q->c, &host->consumers, CONSUMERS_MAX);
    }
    timeline_print_missing(&q->timeline);
}

static void inquiry_print_json(const struct inquiry *q) {
    struct json_writer w;
    struct buf document;
    buf_init(&document, CLIENT_ANSWER_MAX);
    json_writer_init(&w, &document);
    json_begin_object(&w);
    member_string(&w, "service", q->subject.service);
    member_u64(&w, "since_wall_ms", q->since_ms);
    member_u64(&w, "until_wall_ms", q->until_ms);
    member_array(&w, "causes");
    for (size_t i = 0; i < q->cause_count; i++) {
        json_begin_object(&w);
        member_string(&w, "kind", q->causes[i].kind);
        member_string(&w, "text", q->causes[i].text);
        json_end_object(&w);
    }
    json_end_array(&w);
    member_object(&w, "figures");
    for (size_t i = 0; i < FIGURES; i++) {
        if (!figure_applies(&figures[i], &q->series)) continue;
        member_object(&w, figures[i].key);
        member_figure(&w, "value", value_then(q, i));
        member_figure(&w, "usual", value_usual(q, i));
        member_bool(&w, "unusual", figure_is_unusual(&figures[i], value_then(q, i), value_usual(q, i)));
        json_end_object(&w);
    }
    json_end_object(&w);
    member_array(&w, "machines");
    for (const struct host *host = q->hosts; host < q->hosts + q->host_count; host++) {
        json_begin_object(&w);
        member_string(&w, "machine", host->agent->hostname);
        for (size_t k = 0; k < ARRAY_SIZE(shortages); k++)
            member_figure(&w, figures[shortages[k].figure].key, host_value(host, shortages[k].figure));
        consumers_write(&w, &host->consumers, CONSUMERS_MAX);
        json_end_object(&w);
    }
    json_end_array(&w);
    timeline_write(&w, &q->timeline);
    json_end_object(&w);
    json_document_print(&document);
}

int why_at(struct service_client *c, const char *name, const char *when) {
    struct inquiry q = {.c = c};
    const uint64_t now_ms = clock_wall_ms();
    uint64_t at_ms;
    if (!when_parse(when, now_ms, &at_ms) || at_ms <= (uint64_t)STEPS * STEP_MS)
        return err_set(&c->err, ERR_INVALID,
                       "--at: invalid time '%.64s'; use an age such as 2h, or a time in UTC such as 2026-12-18T10:30",
                       when);
    if (at_ms > now_ms + (uint64_t)WINDOW_STEPS * STEP_MS)
        return err_set(&c->err, ERR_INVALID, "--at: '%.64s' is in the future; times without an offset are in UTC",
                       when);
    q.until_ms = MIN(at_ms + STEP_MS, now_ms) / USAGE_INTERVAL_MS * USAGE_INTERVAL_MS;
    q.since_ms = q.until_ms - (uint64_t)WINDOW_STEPS * STEP_MS;
    int rc = subject_find(c, name, &q.subject);
    if (rc == 0 && q.subject.machine)
        rc = err_set(&c->err, ERR_INVALID, "--at requires a service or URL; for a machine, run conclave stats %.100s",
                     name);
    if (rc == 0) rc = inquiry_read(&q);
    if (rc) return rc;
    if (c->o.output == OUTPUT_TABLE)
        inquiry_print(&q);
    else
        inquiry_print_json(&q);
    return usage_require_answer(c, &q.usage);
}
