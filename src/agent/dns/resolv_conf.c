/* SPDX-License-Identifier: Apache-2.0 */
#include "agent/dns/resolv_conf.h"

#include <stdio.h>

#include "agent/dns/domain.h"

#define SPACES " \t\r"

struct word {
    const char *at;
    int len; /* 0: the line has ended, or a comment begins */
};

static struct word word_at(const char *at) {
    return (struct word){at, (int)strcspn(at, SPACES "\n#;")};
}

static struct word word_after(struct word word) {
    const char *end = word.at + word.len;
    return word_at(end + strspn(end, SPACES));
}

/* Returns the first word of the next line. */
static struct word line_after(struct word word) {
    const char *end = word.at + strcspn(word.at, "\n");
    return word_at(*end ? end + 1 : end);
}

static bool word_is(struct word word, const char *text) {
    return !strncmp(word.at, text, (size_t)word.len) && !text[word.len];
}

static void server_add(struct word host, const char *own, struct resolv_servers *ret) {
    if (word_is(host, own) || ret->count == RESOLV_SERVERS_MAX || host.len >= (int)sizeof *ret->hosts) return;
    (void)snprintf(ret->hosts[ret->count++], sizeof *ret->hosts, "%.*s", host.len, host.at);
}

void resolv_conf_servers(const char *text, const char *own, struct resolv_servers *ret) {
    bool any = false;
    ret->count = 0;
    for (struct word key = word_at(text); *key.at; key = line_after(key)) {
        if (!word_is(key, "nameserver") || !word_after(key).len) continue;
        server_add(word_after(key), own, ret);
        any = true;
    }
    if (!any) server_add(word_at("127.0.0.1"), own, ret);
}

static void values_append(struct word key, const char *except, struct buf *ret) {
    for (struct word word = word_after(key); word.len; word = word_after(word))
        if (!word_is(word, except)) (void)buf_printf(ret, " %.*s", word.len, word.at);
}

void resolv_conf_for_tasks(const char *text, const char *agent, const char *relay, struct buf *ret) {
    struct word search = word_at("");
    (void)buf_printf(ret, "nameserver %s\nnameserver %s\n", agent, relay);
    for (struct word key = word_at(text); *key.at; key = line_after(key)) {
        if (word_is(key, "search") || word_is(key, "domain")) search = key;
        if (!word_is(key, "options")) continue;
        (void)buf_append_str(ret, "options");
        values_append(key, "rotate", ret); /* It would only add a detour through the relay. */
        (void)buf_append_byte(ret, '\n');
    }
    (void)buf_append_str(ret, "search");
    values_append(search, DOMAIN_NAME, ret);
    (void)buf_append_str(ret, " " DOMAIN_NAME "\n");
}
