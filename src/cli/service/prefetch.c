/* SPDX-License-Identifier: Apache-2.0 */
#include "cli/service/prefetch.h"

#include <stdlib.h>
#include <string.h>

#include "base/check.h"

struct prefetched {
    struct api_encoded encoded;
    struct answer answer;
    bool has_answer;
};

void prefetch_add(struct prefetch *p, const struct api_call *call, const struct request *how) {
    if ((p->count & (p->count - 1)) == 0) p->items = realloc(p->items, (2 * p->count + 1) * sizeof *p->items);
    CHECK(p->items);
    struct prefetched *item = &p->items[p->count++];
    *item = (struct prefetched){.encoded = api_encode(call, how)};
    if (!call->json) return;
    CHECK(buf_append(&item->encoded.body, call->json, strlen(call->json) + 1) == 0);
    item->encoded.request.body = (const char *)item->encoded.body.data;
}

static bool is_same(const struct request *a, const struct request *b) {
    return !strcmp(a->method, b->method) && !strcmp(a->path, b->path) &&
           !strcmp(a->body ? a->body : "", b->body ? b->body : "");
}

static void batch_send(struct prefetch *p, const char *master, size_t first) {
    struct request requests[CLIENT_BATCH_MAX] = {0};
    struct answer answers[CLIENT_BATCH_MAX];
    size_t count = p->count - first < CLIENT_BATCH_MAX ? p->count - first : CLIENT_BATCH_MAX;
    for (size_t i = 0; i < count; i++)
        requests[i] = p->items[first + i].encoded.request;
    client_request_batch(master, requests, count, answers);
    for (size_t i = 0; i < count; i++) {
        p->items[first + i].answer = answers[i];
        p->items[first + i].has_answer = true;
    }
    p->sent = first + count;
}

bool prefetch_take(struct prefetch *p, const char *master, const struct request *request, struct answer *ret) {
    size_t i = p->next;
    while (i < p->count && !is_same(&p->items[i].encoded.request, request))
        i++;
    if (i == p->count) return false;
    if (i >= p->sent) batch_send(p, master, i);
    struct prefetched *item = &p->items[i];
    p->next = i + 1;
    if (!item->has_answer) return false;
    if (item->answer.status != 200 && item->answer.status != 404) {
        if (item->answer.status == 0 || item->answer.status / 100 != 4) p->next = p->count; /* The master is unfit. */
        return false;
    }
    *ret = item->answer;
    item->has_answer = false;
    return true;
}

void prefetch_clear(struct prefetch *p) {
    for (size_t i = 0; i < p->count; i++) {
        api_encoded_done(&p->items[i].encoded);
        if (p->items[i].has_answer) answer_done(&p->items[i].answer);
    }
    free(p->items);
    *p = (struct prefetch){0};
}
