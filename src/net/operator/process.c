/* SPDX-License-Identifier: Apache-2.0 */
#include "net/operator/process.h"

#include <inttypes.h>
#include <stdio.h>
#include <string.h>
#include <sys/sysinfo.h>

#include "base/flag_values.h"
#include "base/log.h"
#include "wire/mesos_version.h"
#include "wire/resources_use.h"

#define KEY_BYTES 160

static void flags_write(struct message_writer *w) {
    const struct flag_value *flag;
    for (size_t i = 0; (flag = flag_values_nth(i)); i++) {
        field_open(w, "flags");
        field_string(w, "name", flag->name);
        field_string(w, "value", flag->text);
        field_close(w);
    }
}

void operator_describe(const struct operator_call *call) {
    struct operator_response response;
    struct message_writer *w = operator_response_begin(call, &response);
    if (!strcmp(call->type, "GET_HEALTH")) {
        field_number(w, "healthy", true);
    } else if (!strcmp(call->type, "GET_VERSION")) {
        field_open(w, "version_info");
        field_string(w, "version", MESOS_VERSION);
    } else if (!strcmp(call->type, "GET_FLAGS")) {
        flags_write(w);
    } else {
        field_number(w, "level", log_verbosity());
    }
    operator_response_send(call, &response);
}

void operator_list_nothing(const struct operator_call *call) {
    struct operator_response response;
    (void)operator_response_begin(call, &response);
    operator_response_send(call, &response);
}

void operator_set_logging_level(const struct operator_call *call, uint32_t level, int64_t duration_ns) {
    if (duration_ns < 0) {
        http_reply_text(call->x, 400, "set_logging_level.duration: must not be negative");
        return;
    }
    uint64_t duration_ms = (uint64_t)duration_ns / 1000000;
    log_verbosity_set(level, duration_ms);
    log_event(LOG_DEBUG, "verbosity_set", "level=%" PRIu32 " for_ms=%" PRIu64, level, duration_ms);
    http_reply_text(call->x, 200, NULL);
}

static void object_begin(struct json_writer *w, struct buf *body) {
    buf_init(body, OPERATOR_ANSWER_BYTES_MAX);
    json_writer_init(w, body);
    json_begin_object(w);
}

void process_reply_object(struct http_exchange *x, void (*write)(struct json_writer *w)) {
    struct buf body;
    struct json_writer w;
    object_begin(&w, &body);
    write(&w);
    json_end_object(&w);
    http_reply_buffer(x, "application/json", &body);
}

/* ---- figures ---- */

struct figures { /* one of the two is NULL */
    struct json_writer *object;
    struct message_writer *message;
};

void figure_put(struct figures *f, const char *key, double value) {
    if (f->object) {
        json_key(f->object, key);
        json_double(f->object, value);
        return;
    }
    field_open(f->message, "metrics");
    field_string(f->message, "name", key);
    field_double(f->message, "value", value);
    field_close(f->message);
}

void figures_put_resources(struct figures *f, const char *prefix, const struct resources *total,
                           const struct resources *used) {
    static const char *const ends[] = {"total",           "used",           "percent",
                                       "revocable_total", "revocable_used", "revocable_percent"};
    const char *name;
    int64_t milli;
    for (uint32_t i = 0; (name = resources_figure(total, i, &milli)); i++) {
        double whole = (double)milli / 1000, part = (double)resources_amount(used, name) / 1000;
        const double values[] = {whole, part, milli > 0 ? part / whole : 0, 0, 0, 0};
        for (size_t k = 0; k < sizeof ends / sizeof *ends; k++) {
            char key[KEY_BYTES];
            (void)snprintf(key, sizeof key, "%s/%s_%s", prefix, name, ends[k]);
            figure_put(f, key, values[k]);
        }
    }
}

static void figures_write(struct figures *f, figures_fill fill, const void *ctx) {
    static const char *const loads[] = {"system/load_1min", "system/load_5min", "system/load_15min"};
    struct sysinfo host;
    fill(f, ctx);
    figure_put(f, "system/cpus_total", get_nprocs());
    if (sysinfo(&host) != 0) return;
    for (size_t i = 0; i < sizeof loads / sizeof *loads; i++)
        figure_put(f, loads[i], (double)host.loads[i] / (1 << SI_LOAD_SHIFT));
    figure_put(f, "system/mem_total_bytes", (double)host.totalram * host.mem_unit);
    figure_put(f, "system/mem_free_bytes", (double)host.freeram * host.mem_unit);
}

void figures_reply(struct http_exchange *x, figures_fill fill, const void *ctx) {
    struct buf body;
    struct json_writer w;
    object_begin(&w, &body);
    figures_write(&(struct figures){.object = &w}, fill, ctx);
    json_end_object(&w);
    http_reply_buffer(x, "application/json", &body);
}

void operator_get_metrics(const struct operator_call *call, figures_fill fill, const void *ctx) {
    struct operator_response response;
    figures_write(&(struct figures){.message = operator_response_begin(call, &response)}, fill, ctx);
    operator_response_send(call, &response);
}
