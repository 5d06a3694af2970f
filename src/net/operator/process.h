/* SPDX-License-Identifier: Apache-2.0
 * What a master and an agent tell alike about their process: health, version, flags, logging and figures. */
#ifndef CONCLAVE_NET_OPERATOR_PROCESS_H
#define CONCLAVE_NET_OPERATOR_PROCESS_H

#include "net/operator/call.h"

/* Answers GET_HEALTH, GET_VERSION, GET_FLAGS or GET_LOGGING_LEVEL. */
void operator_describe(const struct operator_call *call);
/* Answers with a list that has no elements. */
void operator_list_nothing(const struct operator_call *call);
void operator_set_logging_level(const struct operator_call *call, uint32_t level, int64_t duration_ns);

/* Answers with a JSON object whose members `write` gives: /version, /flags. */
void process_reply_object(struct http_exchange *x, void (*write)(struct json_writer *w));

/* The metrics under the keys of Mesos. */
struct figures; /* opaque */
typedef void (*figures_fill)(struct figures *figures, const void *ctx);
void figure_put(struct figures *figures, const char *key, double value);
/* Puts PREFIX/cpus_total, _used and _percent, the same for each other scalar, and for revocable ones (always 0:
 * nothing is oversubscribed). */
void figures_put_resources(struct figures *figures, const char *prefix, const struct resources *total,
                           const struct resources *used);
/* Both answer with what `fill` puts, and with the host's system/... figures. */
void figures_reply(struct http_exchange *x, figures_fill fill, const void *ctx); /* /metrics/snapshot */
void operator_get_metrics(const struct operator_call *call, figures_fill fill, const void *ctx);

#endif
