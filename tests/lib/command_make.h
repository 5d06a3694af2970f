/* SPDX-License-Identifier: Apache-2.0
 * Packed commands for tests: each maker fills a struct made and returns its bytes. One command lives at a time:
 * the next call reuses the memory. Not for use by two threads. */
#ifndef CONCLAVE_TESTS_COMMAND_MAKE_H
#define CONCLAVE_TESTS_COMMAND_MAKE_H

#include <stdbool.h>
#include <stddef.h>
#include <stdint.h>

#include "conclave/log.pb-c.h"
#include "scheduler/state/state.h"

struct made {
    uint8_t *data;
    size_t len;
};

/* Envelope of the commands that follow; both begin at 1000 and stay until changed. */
void make_time(uint64_t cluster_ms, uint64_t wall_ms);
/* Frees what the makers keep. */
void make_done(void);
/* Admits the command as the only one of its entry and applies it: what state_admit or state_apply says. */
int made_apply(struct state *state, uint64_t index, uint32_t n, struct made made, struct outcome *outcome,
               struct effects *effects, struct err *err);
/* What state_admit says. */
int made_admit(const struct state *state, struct made made, struct err *err);

/* Any command: fill a Conclave__Log__Command (made with CONCLAVE__LOG__COMMAND__INIT) and pack it. */
struct made make_packed(Conclave__Log__Command *command);

struct make_amount { /* in whole units; ports begin..end, 0: none */
    double cpus, mem, disk, gpus;
    uint32_t port_begin, port_end;
};

struct made make_leader(uint64_t term,
                        const char *cluster16); /* 16 characters; node = term, seed: defaults, newest level */
struct made make_leader_seeded(uint64_t term, const char *cluster16, const Conclave__Log__Config *seed);
struct made make_config(const Conclave__Log__Config *config);
struct made make_config_if(const Conclave__Log__Config *config, const Conclave__Log__Position *changed);
/* `id` NULL: a new one; role "*"; capabilities as CAP_* */
struct made make_subscribe(const char *id, uint64_t failover_ms, uint32_t capabilities);
struct made make_subscribe_roles(const char *id, char **roles, size_t count);
struct made make_disconnected(uint32_t framework, uint64_t subscribed);
struct made make_expire(uint32_t framework, uint64_t since);
struct made make_teardown(uint32_t framework); /* as make_kill */
struct made make_teardown_of(const char *framework_id);
struct made make_sweep(uint32_t framework, uint64_t from);
struct made make_suppress(uint32_t framework, const char *role, bool suppressed); /* role NULL: all */
/* The id that the state gives to an agent when the cluster's begins with "0123". */
#define MAKE_AGENT_ID 32
char *make_agent_id(uint32_t agent, char ret[MAKE_AGENT_ID]);
/* uuid: 16 times the byte `who`. */
struct made make_agent(uint8_t who, struct make_amount total);
struct made make_agent_boot(uint8_t who, struct make_amount total, const char *boot_id);
struct made make_agent_uuid(const uint8_t uuid[16], struct make_amount total);
struct made make_returned(uint32_t agent);
struct made make_unreachable(uint32_t agent, uint64_t since);
struct made make_agent_expire(uint32_t agent, uint64_t since);
/* What operators do to an agent. */
struct made make_silent(uint32_t agent, uint64_t since, uint64_t silent_ms);
struct made make_gone(uint32_t agent);
struct made make_forget(uint32_t agent);
struct made make_drain(uint32_t agent, int64_t within_ms); /* negative: none given */
struct made make_undrain(uint32_t agent);
struct made make_evict(uint32_t agent, uint64_t evict_ms);
struct made make_member_add(const char *peer, uint64_t highest);
struct made make_member_remove(uint64_t id);
/* The role of the offers of all ACCEPTs that follow; "*" at first. NULL: none is named. */
void make_role(const char *role);
struct make_executor {
    const char *id, *info;
    const char *resources; /* as "cpus:1"; NULL: the leader saw it running */
};
/* The tasks of each ACCEPT that follows form one container with this executor. NULL ends that. */
void make_executor(const struct make_executor *executor);
/* Any tasks, each in a container of its own. */
struct made make_launches(uint32_t framework, uint32_t agent, bool offers_valid, Conclave__Log__TaskLaunch **launches,
                          size_t count);
/* One task, valid offers. */
struct made make_accept(uint32_t framework, uint32_t agent, const char *task_id, struct make_amount amount);
struct make_task {
    const char *id;
    struct make_amount amount;
    const char *refusal; /* NULL: none */
};
struct made make_accept_many(uint32_t framework, uint32_t agent, bool offers_valid, const struct make_task *tasks,
                             size_t count);
/* A framework that was given its id by the state, in a cluster whose id begins with "0123". grace_ms negative: none. */
struct made make_kill(uint32_t framework, const char *task_id, int64_t grace_ms);
struct made make_kill_of(const char *framework_id, const char *task_id, int64_t grace_ms);
/* uuid: 16 times the byte `uuid`; status: the agent's id as agents send it, and text that names the state. */
struct made make_report(uint32_t agent, const char *framework_id, const char *task_id, struct launch_id launch,
                        uint32_t state, uint32_t latest, uint8_t uuid);
struct made make_report_uuid(uint32_t agent, const char *framework_id, const char *task_id, struct launch_id launch,
                             uint32_t state, uint32_t latest, const uint8_t uuid[16]);
struct made make_acknowledge(uint32_t framework, const char *task_id, uint8_t uuid);
struct made make_acknowledge_uuid(uint32_t framework, const char *task_id, const uint8_t uuid[16]);
struct made make_vanished(uint32_t agent, const char *framework_id, const char *task_id, struct launch_id launch);

#endif
