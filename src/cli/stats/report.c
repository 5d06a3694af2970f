/* SPDX-License-Identifier: Apache-2.0 */
#include "cli/stats/report.h"

#include <math.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/param.h>

#include "cli/term/list.h"

#define LEVELS      8
#define MARKS_SHOWN 20
#define ROW_FORMAT  "%-13s %10s %10s  "
#define GAP_SYMBOL  '?'

/* ---- consumers ---- */

static int consumer_order(const void *a, const void *b) {
    const struct usage_series *x = a, *y = b;
    const double left = series_total(x, USAGE_CPU, 0, x->steps), right = series_total(y, USAGE_CPU, 0, y->steps);
    return left != right ? (left < right) - (left > right) : strcmp(x->name, y->name);
}

/* Turns the machine's series into what is left of its CPU time and memory after all tasks. */
static void remainder_make(struct usage_series *machine, const struct consumers *all) {
    static const enum usage_metric metrics[] = {USAGE_CPU, USAGE_MEMORY};
    const struct usage_series whole = *machine;
    memset(machine->totals, 0, sizeof machine->totals);
    for (size_t k = 0; k < 2; k++) {
        double *rest = whole.totals[metrics[k]];
        for (size_t i = 0; rest && i < all->count; i++)
            for (size_t step = 0; step < whole.steps; step++) {
                const double used = series_total(&all->items[i], metrics[k], step, step + 1);
                rest[step] = MAX(0, rest[step] - used);
            }
        machine->totals[metrics[k]] = rest;
    }
    machine->kind = "system";
    machine->name = "(system and short tasks)";
}

struct consumers consumers_of(struct service_client *c, const struct usage *usage,
                              const struct usage_machine *machine) {
    struct consumers all = {0};
    size_t count;
    all.items = usage_merge(c, usage, machine, &count);
    /* The proxy's machine also has the requests of services that run elsewhere. */
    for (size_t i = 0; i < count; i++)
        if (all.items[i].totals[USAGE_COPIES] || strcmp(all.items[i].kind, "machine") == 0)
            all.items[all.count++] = all.items[i];
    for (size_t i = 0; i < all.count; i++)
        if (strcmp(all.items[i].kind, "machine") == 0) remainder_make(&all.items[i], &all);
    qsort(all.items, all.count, sizeof *all.items, consumer_order);
    return all;
}

static const enum figure_id consumer_figures[] = {FIGURE_CPU,       FIGURE_MEMORY,       FIGURE_THROTTLED,
                                                  FIGURE_DISK_READ, FIGURE_DISK_WRITTEN, FIGURE_REQUESTS,
                                                  FIGURE_ERRORS,    FIGURE_LATENCY_P95};
#define CONSUMER_FIGURES (sizeof consumer_figures / sizeof *consumer_figures)

static double mean_of(enum figure_id id, const struct usage_series *series) {
    return figure_applies(&figures[id], series) ? figure_value(&figures[id], series, 0, series->steps) : NAN;
}

void consumers_print(struct service_client *c, const struct consumers *consumers, size_t limit) {
    static const struct column columns[] = {{.title = "NAME"},      {.title = "CPUS"},
                                            {.title = "MEMORY"},    {.title = "THROTTLED"},
                                            {.title = "DISK READ"}, {.title = "DISK WRITE"},
                                            {.title = "REQUESTS"},  {.title = "ERRORS"},
                                            {.title = "P95"},       {0}};
    const size_t count = MIN(consumers->count, limit);
    const char ***rows = usage_alloc(c, count, sizeof *rows);
    char text[32];
    for (size_t i = 0; i < count; i++) {
        rows[i] = usage_alloc(c, 1 + CONSUMER_FIGURES, sizeof **rows);
        rows[i][0] = series_label(c, &consumers->items[i]);
        for (size_t k = 0; k < CONSUMER_FIGURES; k++) {
            const double value = mean_of(consumer_figures[k], &consumers->items[i]);
            rows[i][1 + k] = usage_text(c, "%s", figure_text(&figures[consumer_figures[k]], value, text));
        }
    }
    list_print(OUTPUT_TABLE, columns, rows, count, NULL);
}

/* ---- charts ---- */

static bool is_utf8_locale(void) {
    const char *locale = getenv("LC_ALL");
    if (!locale || !*locale) locale = getenv("LC_CTYPE");
    if (!locale || !*locale) locale = getenv("LANG");
    return locale && (strcasestr(locale, "UTF-8") || strcasestr(locale, "utf8"));
}

static const struct mark *step_mark(const struct stats_report *report, size_t step, bool only_gaps) {
    const struct time_range *range = &report->usage.range;
    const struct mark *best = NULL;
    for (const struct mark *m = report->timeline.marks; m < report->timeline.marks + report->timeline.count; m++)
        if (mark_overlaps(m, step_start(range, step), step_start(range, step + 1)) && (m->hides_data || !only_gaps) &&
            (!best || m->kind > best->kind))
            best = m;
    return best;
}

static char symbol_of(const struct mark *mark) {
    static const char symbols[] = {[MARK_RESTART] = 'R',    [MARK_BACKUP] = 'B',     [MARK_SNAPSHOT] = 'S',
                                   [MARK_DEPLOYMENT] = 'D', [MARK_GAP] = GAP_SYMBOL, [MARK_INCIDENT] = '!'};
    return symbols[mark->kind];
}

/* Whether no copy was measured in a step that lacks a machine. Such a step must not show as 0. */
static bool is_unknown(const struct stats_report *report, size_t step) {
    const enum usage_metric presence = report->subject.service ? USAGE_COPIES : USAGE_MEASURED;
    return series_total(&report->series, presence, step, step + 1) == 0 && step_mark(report, step, true);
}

/* A chart starts at 0, so its heights are in proportion. */
static void chart_print(const struct stats_report *report, const struct figure *figure) {
    static const char *const blocks[LEVELS] = {"▁", "▂", "▃", "▄", "▅", "▆", "▇", "█"};
    static const char *const letters[LEVELS] = {"_", ".", ":", "-", "=", "+", "*", "#"};
    const char *const *levels = is_utf8_locale() ? blocks : letters;
    const struct usage_series *series = &report->series;
    const size_t peak_step = figure_peak(figure, series);
    const double peak = peak_step < series->steps ? figure_value(figure, series, peak_step, peak_step + 1) : NAN;
    const double top = peak > figure->noise ? peak : figure->noise;
    char mean_text[32], peak_text[32];
    printf(ROW_FORMAT, figure->title, figure_text(figure, figure_value(figure, series, 0, series->steps), mean_text),
           figure_text(figure, peak, peak_text));
    for (size_t step = 0; series->steps <= CHART_STEPS_MAX && step < series->steps; step++) {
        const double value = figure_value(figure, series, step, step + 1);
        if (!(value > 0) && is_unknown(report, step))
            putchar(GAP_SYMBOL);
        else
            printf("%s", value >= 0 ? levels[(size_t)(value / top * (LEVELS - 1) + 0.5)] : " ");
    }
    printf("\n");
}

static void marks_print(const struct stats_report *report) {
    const struct timeline *timeline = &report->timeline;
    const size_t first = timeline->count > MARKS_SHOWN ? timeline->count - MARKS_SHOWN : 0;
    char time[32];
    if (timeline->count == 0) return;
    if (report->usage.range.steps <= CHART_STEPS_MAX) {
        printf(ROW_FORMAT, "Events", "", "");
        for (size_t step = 0; step < report->usage.range.steps; step++) {
            const struct mark *mark = step_mark(report, step, false);
            putchar(mark ? symbol_of(mark) : ' ');
        }
        printf("\n");
    }
    printf("\n");
    if (first > 0) printf("%zu earlier events are not listed; narrow the range, or use --json.\n", first);
    for (const struct mark *mark = timeline->marks + first; mark < timeline->marks + timeline->count; mark++) {
        printf("%c %s  ", symbol_of(mark), second_text(mark->begun_ms, time));
        print_plain(mark->text);
        printf("\n");
    }
}

/* A service whose only machine is down has no figures that could point to a time. */
static void incident_command_print(const struct stats_report *report) {
    const struct mark *last = NULL;
    char time[32];
    for (const struct mark *m = report->timeline.marks; m < report->timeline.marks + report->timeline.count; m++)
        if (m->kind == MARK_INCIDENT && !m->is_unconfirmed) last = m;
    if (last)
        printf("\nTo explain the last incident, run:\n  conclave why %s --at %s\n", report->subject.service,
               second_text(last->begun_ms, time));
}

/* Returns the figure whose peak has affected more requests, so that a single error does not hide a slow period. */
static const struct figure *worst_figure(const struct usage_series *series) {
    const struct figure *errors = &figures[FIGURE_ERRORS], *latency = &figures[FIGURE_LATENCY];
    const size_t failing = figure_peak(errors, series), slow = figure_peak(latency, series);
    if (failing == series->steps || slow == series->steps) return &figures[FIGURE_CPU];
    const bool is_slow = figure_is_unusual(latency, figure_value(latency, series, slow, slow + 1),
                                           figure_median(latency, series, 0, series->steps));
    const double delayed = is_slow ? series_total(series, USAGE_REQUESTS, slow, slow + 1) : 0;
    return series_total(series, USAGE_ERRORS, failing, failing + 1) > delayed ? errors : latency;
}

static void next_command_print(const struct stats_report *report) {
    const struct usage_series *series = &report->series;
    const struct figure *figure = worst_figure(series);
    char time[32];
    const size_t step = figure_peak(figure, series);
    if (step == series->steps) return;
    const uint64_t step_ms = report->usage.range.step_ms, start_ms = step_start(&report->usage.range, step);
    printf("\n%s peaked in the step from %s. ", figure->title, second_text(start_ms, time));
    if (step_ms > 120000) {
        printf("To zoom in, run:\n  conclave stats %s --since %s", report->subject.service, time);
        printf(" --until %s\n", second_text(start_ms + step_ms, time));
    } else {
        printf("To find the cause, run:\n  conclave why %s --at %s\n", report->subject.service,
               second_text(start_ms + step_ms / 2, time));
    }
}

static const char *subject_name(const struct subject *subject) {
    if (subject->machine) return subject->machine->hostname;
    return subject->service ? subject->service : "cluster";
}

/* A sum of pressures over several machines has no meaning. */
static bool is_shown(const struct stats_report *report, const struct figure *figure) {
    const bool is_pressure = figure->metric == USAGE_CPU_PRESSURE || figure->metric == USAGE_IO_PRESSURE;
    return figure_applies(figure, &report->series) && (report->subject.machine || !is_pressure);
}

void stats_print(struct service_client *c, const struct stats_report *report) {
    const struct time_range *range = &report->usage.range;
    char since[32], until[32], step[32];
    print_plain(subject_name(&report->subject));
    printf(" from %s to %s, in steps of %s\n\n", second_text(range->since_ms, since),
           second_text(step_start(range, range->steps), until), duration_text((int64_t)range->step_ms, step));
    if (series_is_empty(&report->series) && report->timeline.missing_count > 0)
        printf("The machines that have responded recorded no usage in this range.\n");
    else if (series_is_empty(&report->series))
        printf("No usage was recorded in this range. Agents take a sample every 10 seconds.\n");
    else
        printf("%-13s %10s %10s\n", "", "MEAN", "PEAK");
    for (size_t i = 0; i < FIGURES; i++)
        if (is_shown(report, &figures[i])) chart_print(report, &figures[i]);
    marks_print(report);
    if (report->consumers.count > 0) {
        printf("\n");
        consumers_print(c, &report->consumers, report->limit);
    }
    if (report->consumers.count > report->limit)
        printf("%zu more are not listed; use --limit to see them.\n", report->consumers.count - report->limit);
    timeline_print_missing(&report->timeline);
    if (!report->subject.service) return;
    if (series_is_empty(&report->series)) {
        incident_command_print(report);
        return;
    }
    if (report->subject.view && report->subject.view->services[0]->n_urls && !report->series.totals[USAGE_REQUESTS])
        printf("\nThe proxy has reported no requests. One from version 0.5.0 or earlier needs conclave proxy up "
               "--update.\n");
    next_command_print(report);
}

/* ---- JSON ---- */

static void value_write(struct json_writer *w, double value) {
    char text[32];
    if (!isfinite(value))
        json_null(w);
    else
        json_raw(w, text, (size_t)snprintf(text, sizeof text, value >= 1e5 && value < 1e18 ? "%.0f" : "%.5g", value));
}

void member_figure(struct json_writer *w, const char *key, double value) {
    json_key(w, key);
    value_write(w, value);
}

void consumers_write(struct json_writer *w, const struct consumers *consumers, size_t limit) {
    member_array(w, "consumers");
    for (const struct usage_series *s = consumers->items; s < consumers->items + MIN(consumers->count, limit); s++) {
        json_begin_object(w);
        member_string(w, "kind", s->kind);
        if (*s->role) member_string(w, "role", s->role);
        if (strcmp(s->kind, "service") == 0) member_string(w, "name", s->name);
        for (size_t i = 0; i < FIGURES; i++)
            if (figure_applies(&figures[i], s)) member_figure(w, figures[i].key, mean_of(i, s));
        json_end_object(w);
    }
    json_end_array(w);
}

void timeline_write(struct json_writer *w, const struct timeline *timeline) {
    member_array(w, "events");
    for (const struct mark *mark = timeline->marks; mark < timeline->marks + timeline->count; mark++) {
        json_begin_object(w);
        member_string(w, "kind", mark_kind_name(mark->kind));
        member_u64(w, "begun_wall_ms", mark->begun_ms);
        member_u64(w, "ended_wall_ms", mark->ended_ms);
        member_string(w, "text", mark->text);
        json_end_object(w);
    }
    json_end_array(w);
    member_array(w, "missing");
    for (size_t i = 0; i < timeline->missing_count; i++) {
        json_begin_object(w);
        member_string(w, "machine", timeline->missing[i]->agent->hostname);
        member_string(w, "error", timeline->missing[i]->error);
        json_end_object(w);
    }
    json_end_array(w);
}

void json_document_print(struct buf *document) {
    (void)fwrite(document->data, 1, document->len, stdout);
    printf("\n");
    buf_done(document);
}

void stats_print_json(const struct stats_report *report) {
    const struct usage_series *series = &report->series;
    struct json_writer w;
    struct buf document;
    buf_init(&document, CLIENT_ANSWER_MAX);
    json_writer_init(&w, &document);
    json_begin_object(&w);
    if (report->subject.service) member_string(&w, "service", report->subject.service);
    if (report->subject.machine) member_string(&w, "machine", report->subject.machine->hostname);
    member_u64(&w, "since_wall_ms", report->usage.range.since_ms);
    member_u64(&w, "step_ms", report->usage.range.step_ms);
    member_object(&w, "figures");
    for (const struct figure *figure = figures; figure < figures + FIGURES; figure++) {
        if (!is_shown(report, figure)) continue;
        member_object(&w, figure->key);
        member_figure(&w, "mean", figure_value(figure, series, 0, series->steps));
        member_array(&w, "values");
        for (size_t step = 0; step < series->steps; step++) {
            const double value = figure_value(figure, series, step, step + 1);
            value_write(&w, value == 0 && is_unknown(report, step) ? NAN : value);
        }
        json_end_array(&w);
        json_end_object(&w);
    }
    json_end_object(&w);
    if (!report->subject.service) consumers_write(&w, &report->consumers, report->limit);
    timeline_write(&w, &report->timeline);
    json_end_object(&w);
    json_document_print(&document);
}
