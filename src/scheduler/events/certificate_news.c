/* SPDX-License-Identifier: Apache-2.0 */
#include "scheduler/events/certificate_news.h"

#include "scheduler/state/sites/certificates.h"

bool certificate_news_find(const Conclave__Log__Command *c, struct point_news *ret) {
    const Conclave__Log__CertificateSet *set = c->certificate_set;
    const Conclave__Log__CertificateFail *fail = c->certificate_fail;
    ret->volume = NULL;
    ret->agent = NULL;
    if (set && set->has_ordered) return point_news_set(ret, EVENT_certificate_issued, "%s", set->name);
    if (set && set->dns_hook) return point_news_set(ret, EVENT_certificate_hook_set, "%s", set->name);
    if (set) return point_news_set(ret, EVENT_certificate_supplied, "%s", set->name);
    /* The error of a wildcard may quote its hook, and events reach more people than the hook's author. */
    if (fail)
        return point_news_set(ret, EVENT_certificate_rejected, "%.100s failed: %s", fail->name,
                              name_is_wildcard(fail->name) ? "see conclave site show" : fail->error);
    if (!c->certificate_remove || c->certificate_remove->has_unused) return false;
    return point_news_set(ret, EVENT_certificate_removed, "%s", c->certificate_remove->name);
}
