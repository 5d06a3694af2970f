/* SPDX-License-Identifier: Apache-2.0
 * The JSON of Mesos' old addresses that masters and agents have in common. Ids are plain strings, agents are "slaves",
 * and times are seconds. Each function but legacy_task writes members of an object that is open. Pure. */
#ifndef CONCLAVE_WIRE_LEGACY_JSON_H
#define CONCLAVE_WIRE_LEGACY_JSON_H

#include "mesos/v1/mesos.pb-c.h"
#include "wire/arena.h"
#include "wire/json_write.h"
#include "wire/resources.h"

/* The message's own resources are not looked at. */
void legacy_task(struct json_writer *w, const Mesos__V1__Task *task, const struct resources *resources,
                 const char *role);

void legacy_version(struct json_writer *w);
void legacy_flags(struct json_writer *w); /* of this process */
#define LOG_FLAG "external_log_file"
void legacy_log(struct json_writer *w, const char *key); /* the path of its log, if that is a file */
void legacy_seconds(struct json_writer *w, const char *key, uint64_t ms);
void legacy_resources(struct json_writer *w, const char *key, const struct resources *resources);
void legacy_resources_full(struct json_writer *w, const char *key, const struct resources *resources);
/* An agent's resources: all, the reserved ones (none) and the others. */
void legacy_agent_resources(struct json_writer *w, const struct resources *total);
struct domain_message {
    Mesos__V1__DomainInfo info;
    Mesos__V1__DomainInfo__FaultDomain domain;
    Mesos__V1__DomainInfo__FaultDomain__RegionInfo region;
    Mesos__V1__DomainInfo__FaultDomain__ZoneInfo zone;
};
/* Returns a DomainInfo that lies in `room` and borrows the names. NULL if `room` is. */
Mesos__V1__DomainInfo *domain_message(const char *region, const char *zone, struct domain_message *room);
/* Reads a DomainInfo in JSON. The names lie in the arena. */
int domain_parse(const char *json, struct arena *arena, const char **ret_region, const char **ret_zone,
                 struct err *err);

void legacy_attributes(struct json_writer *w, const Mesos__V1__AgentInfo *info); /* NULL has none */
void legacy_labels(struct json_writer *w, const Mesos__V1__Labels *labels);      /* NULL writes nothing */
/* user, failover_timeout, checkpoint, principal, and role or roles. */
void legacy_framework_terms(struct json_writer *w, const Mesos__V1__FrameworkInfo *info);
void legacy_message(struct json_writer *w, const char *key, const void *message); /* NULL writes nothing */
void legacy_empty_array(struct json_writer *w, const char *key);
void legacy_empty_object(struct json_writer *w, const char *key);
void legacy_agent_capabilities(struct json_writer *w);

#endif
