/* SPDX-License-Identifier: Apache-2.0
 * Traefik's metrics. No router may have more errors than requests. */
#include <stdlib.h>

#include "agent/history/router_counters.h"
#include "base/check.h"

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size);

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size) {
    struct router_counters now = {0};
    const struct router_counters none = {0};
    char *text = calloc(1, size + 1), *rest = NULL;
    CHECK(text);
    if (size) memcpy(text, data, size);
    for (const char *line = strtok_r(text, "\n", &rest); line; line = strtok_r(NULL, "\n", &rest))
        router_counters_add_line(&now, line);
    for (size_t i = 0; i < now.count; i++) {
        struct history_sample gain = {0};
        router_counter_gain(&now.items[i], &none, &gain);
        CHECK(gain.totals[USAGE_ERRORS] <= gain.totals[USAGE_REQUESTS]);
    }
    router_counters_done(&now);
    free(text);
    return 0;
}
