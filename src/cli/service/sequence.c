/* SPDX-License-Identifier: Apache-2.0 */
#include "cli/service/sequence.h"

#include <stdlib.h>

#include "base/check.h"
#include "services/spec/spec_order.h"

void services_sequence(const char **names, ServiceView **views, size_t count, bool reverse) {
    static const Conclave__Services__Spec absent = CONCLAVE__SERVICES__SPEC__INIT;
    struct order_node *nodes = calloc(count + 1, sizeof *nodes);
    ServiceView **given = calloc(count + 1, sizeof(ServiceView *));
    size_t edges = 0;
    CHECK(nodes && given);
    for (size_t i = 0; i < count; i++) {
        given[i] = views[i];
        nodes[i] = (struct order_node){.name = names[i], .spec = views[i] ? service_wanted(views[i]).spec : &absent};
        edges += nodes[i].spec->n_depends_on;
    }
    bool ranked = edges > 0 && !order_rank(nodes, count);
    for (size_t i = 0; ranked && i < count; i++) {
        size_t place = reverse ? count - nodes[i].rank : nodes[i].rank - 1;
        names[place] = nodes[i].name;
        views[place] = given[i];
    }
    free(given);
    free(nodes);
}
