/* SPDX-License-Identifier: Apache-2.0
 * emulator --masters HOST,... [--per-link N] [--tls-...]: see emulator.h. The words of an order are separated by tabs.
 * The process ends with its standard input. */
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include "base/check.h"
#include "base/descriptors.h"
#include "base/log.h"
#include "emulator.h"
#include "net/link_channel.h"

#define WORDS_MAX 64

struct emulator emulator;

_Noreturn void die(const char *what, const char *why) {
    (void)fprintf(stderr, "emulator: %s: %s\n", what, why);
    exit(1);
}

void *must_alloc(size_t size) {
    void *memory = calloc(1, size);
    CHECK(memory);
    return memory;
}

char *must_copy(const char *text) {
    char *copy = strdup(text);
    CHECK(copy);
    return copy;
}

void order_flags(const struct order *order, const struct flag *table) {
    struct err err = {0};
    int rest;
    if (flags_parse(table, order->argc, order->argv, &rest, &err)) die(order->argv[0], err.text);
}

/* Times are of the monotonic clock, which all processes of this machine share. */
static void order_count(const struct order *order) {
    agents_count(order->answer);
    frameworks_count(order->answer);
}

static void order_follow(char *line) {
    static const struct {
        const char *name;
        void (*follow)(const struct order *order);
    } orders[] = {
        {"agents", order_agents},         {"agent", order_agent}, {"churn", order_churn},   {"exit", order_exit},
        {"frameworks", order_frameworks}, {"tasks", order_tasks}, {"shares", order_shares}, {"count", order_count}};
    char *words[WORDS_MAX] = {line};
    struct json_writer w;
    struct buf out;
    struct order order = {.argv = words, .answer = &w};
    size_t i = 0;
    while (line && order.argc < WORDS_MAX - 1)
        words[order.argc++] = strsep(&line, "\t");
    while (strcmp(orders[i].name, words[0]) != 0)
        if (++i == sizeof orders / sizeof *orders) die(words[0], "there is no such order");
    buf_init(&out, 1u << 30);
    json_writer_init(&w, &out);
    json_begin_object(&w);
    orders[i].follow(&order);
    json_end_object(&w);
    CHECK(buf_append_byte(&out, '\n') == 0);
    if (fwrite(out.data, 1, out.len, stdout) != out.len || fflush(stdout)) die("answering", "nobody reads");
    buf_done(&out);
}

static char input[4096];
static size_t input_len;

static void on_room(uv_handle_t *handle, size_t suggested, uv_buf_t *ret) {
    (void)handle, (void)suggested;
    *ret = uv_buf_init(input + input_len, (unsigned)(sizeof input - input_len));
}

static void on_input(uv_stream_t *stream, ssize_t n, const uv_buf_t *buf) {
    (void)stream, (void)buf;
    if (n == UV_EOF) _Exit(0);
    if (n < 0) die("reading orders", uv_strerror((int)n));
    input_len += (size_t)n;
    for (char *end; (end = memchr(input, '\n', input_len));) {
        *end++ = '\0';
        order_follow(input);
        input_len -= (size_t)(end - input);
        memmove(input, end, input_len);
    }
}

static void on_tick(uv_timer_t *timer) {
    (void)timer;
    agents_tick();
    frameworks_tick();
}

int main(int argc, char **argv) {
    struct emulator *e = &emulator;
    const struct tls_identity self = {.role = TLS_AGENT};
    struct tls_files tls = {0};
    const char *masters = NULL;
    uint64_t seed = 1;
    struct err err = {0};
    uv_pipe_t orders;
    uv_timer_t tick;
    e->per_link = 1;
    const struct flag table[] = {
        {"masters", FLAG_STRING, &masters, 0, 0, true, "HOST,...", "they have the usual ports"},
        {"per-link", FLAG_U64, &e->per_link, 1, LINK_CHANNELS_MAX, false, "N", "agents on one connection (1)"},
        {"seed", FLAG_U64, &seed, 0, 0, false, "N", "of the tasks' times (1)"},
        TLS_FLAGS(tls),
        {0}};
    order_flags(&(struct order){.argc = argc, .argv = argv}, table);
    if (address_list_parse(masters, MASTER_LINK_PORT, 0, e->links, MASTERS_MAX, &e->master_count, &err) ||
        address_list_parse(masters, MASTER_HTTP_PORT, 0, e->https, MASTERS_MAX, &e->master_count, &err) ||
        tls_open(&tls, &self, &e->tls, &err))
        die("flags", err.text);
    log_setup(LOG_ERROR, "emulator");
    (void)descriptors_raise();
    rng_seed(&e->rng, seed);
    CHECK(uv_loop_init(&e->loop) == 0 && (e->net = net_open(&e->loop)));
    CHECK(uv_timer_init(&e->loop, &tick) == 0 && uv_timer_start(&tick, on_tick, TICK_MS, TICK_MS) == 0);
    if (uv_pipe_init(&e->loop, &orders, 0) || uv_pipe_open(&orders, 0) ||
        uv_read_start((uv_stream_t *)&orders, on_room, on_input))
        die("reading orders", "the standard input must be a pipe");
    return uv_run(&e->loop, UV_RUN_DEFAULT);
}
