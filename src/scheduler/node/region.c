/* SPDX-License-Identifier: Apache-2.0 */
#include "scheduler/node/region.h"

#define AGAIN_MS 1000

static const char *own_region(const struct leader *lead) {
    const char *region = lead->config->domain.region;
    return *region && strcmp(region, DOMAIN_UNNAMED) != 0 ? region : NULL;
}

void region_seed_tick(struct region_seed *seed, struct leader *lead, uint64_t now_ms) {
    const struct config_record *known = state_config(lead->state);
    if (!own_region(lead) || *known->region || known->level < 2 || now_ms < seed->next_ms) return;
    Conclave__Log__Config config = CONCLAVE__LOG__CONFIG__INIT;
    Conclave__Log__Position unchanged = CONCLAVE__LOG__POSITION__INIT;
    config.region = (char *)own_region(lead);
    unchanged.index = known->changed_index;
    unchanged.n = known->changed_n;
    seed->next_ms = now_ms + AGAIN_MS;
    (void)leader_propose(lead, NULL, COMMAND(config_set, .config = &config, .if_changed = &unchanged), NULL, NULL);
}

void region_alarms(const struct leader *lead, struct alarms *ret) {
    const char *own = own_region(lead), *common = state_config(lead->state)->region;
    if (own && *common && strcmp(own, common) != 0)
        alarms_add(ret, ALARM_MASTER_REGION, 0,
                   "move this master to the same region as the other masters, or correct its --region flag or the "
                   "cluster's region setting",
                   "this master is in region %s, but the cluster's masters must be in %s", own, common);
}
