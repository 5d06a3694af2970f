/* SPDX-License-Identifier: Apache-2.0 */
#include "agent/link/hello.h"

#include <math.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include "agent/task/shortage_report.h"
#include "base/alarm_table/table.h"
#include "base/clock.h"
#include "base/version.h"
#include "mesos/v1/mesos.pb-c.h"
#include "wire/arena.h"
#include "wire/legacy_json.h"
#include "wire/protobuf.h"
#include "wire/resources_mesos.h"

#define ARENA_BYTES_MAX (8u << 20)
#define BUSY_BYTES_MAX  32768      /* of a Hello: a frame of an unknown peer must stay small */
#define LIST_BYTES_MAX  (1u << 20) /* of one TASK_LIST frame */

static char *unconst(const char *text) {
    return (char *)(uintptr_t)text; /* packing reads only, but the generated structs are not const */
}

static int info_make(const struct agent_profile *profile, struct arena *arena, struct buf *ret) {
    Mesos__V1__AgentInfo info = MESOS__V1__AGENT_INFO__INIT;
    Mesos__V1__Attribute attributes[ATTRIBUTES_MAX], *pointers[ATTRIBUTES_MAX];
    Mesos__V1__Value__Text texts[ATTRIBUTES_MAX];
    Mesos__V1__Value__Scalar scalars[ATTRIBUTES_MAX];
    info.hostname = unconst(profile->hostname);
    info.has_port = 1;
    info.port = profile->port;
    for (size_t i = 0; i < profile->attribute_n; i++) {
        char *end;
        double number = strtod(profile->attributes[i].value, &end);
        bool is_text = *end || !isfinite(number);
        attributes[i] = (Mesos__V1__Attribute)MESOS__V1__ATTRIBUTE__INIT;
        texts[i] = (Mesos__V1__Value__Text)MESOS__V1__VALUE__TEXT__INIT;
        scalars[i] = (Mesos__V1__Value__Scalar)MESOS__V1__VALUE__SCALAR__INIT;
        attributes[i].name = profile->attributes[i].name;
        attributes[i].type = is_text ? MESOS__V1__VALUE__TYPE__TEXT : MESOS__V1__VALUE__TYPE__SCALAR;
        texts[i].value = profile->attributes[i].value;
        scalars[i].value = number;
        if (is_text)
            attributes[i].text = &texts[i];
        else
            attributes[i].scalar = &scalars[i];
        pointers[i] = &attributes[i];
    }
    info.n_attributes = profile->attribute_n;
    info.attributes = pointers;
    struct domain_message domain;
    if (*profile->domain.zone) info.domain = domain_message(profile->domain.region, profile->domain.zone, &domain);
    int rc = resources_to_mesos(profile->offered, NULL, arena, &info.n_resources, &info.resources);
    return rc ? rc : protobuf_print(&info.base, ret);
}

Mesos__V1__AgentInfo *hello_info(const struct agent_profile *profile, struct arena *arena) {
    struct buf packed;
    Mesos__V1__AgentInfo *info = NULL;
    buf_init(&packed, ARENA_BYTES_MAX);
    if (info_make(profile, arena, &packed) == 0)
        info = protobuf_load(&mesos__v1__agent_info__descriptor, packed.data, packed.len, arena);
    buf_done(&packed);
    return info;
}

/* A row for a task, in the arena. */
static Conclave__Link__TaskKey *key_make(const struct instance *task, struct arena *arena) {
    Conclave__Link__TaskKey *key = arena_alloc(arena, sizeof *key);
    Conclave__Log__LaunchId *launch = arena_alloc(arena, sizeof *launch);
    if (!key || !launch) return NULL;
    conclave__link__task_key__init(key);
    conclave__log__launch_id__init(launch);
    launch->index = task->key.launch.index;
    launch->n = task->key.launch.n;
    launch->k = task->key.launch.k;
    key->framework_id = unconst(task->key.framework_id);
    key->task_id = unconst(task->key.task_id);
    key->launch = launch;
    key->state = engine_task_state(task);
    return key;
}

/* Fills in digest and busy, or neither if busy would be too long. */
static int tasks_make(const struct engine *engine, struct arena *arena, Conclave__Link__Hello *hello,
                      uint8_t digest[16]) {
    const struct task_table *tasks = engine_tasks(engine);
    size_t bytes = 0, n = 0;
    for (const struct instance *t = task_table_next(tasks, NULL); t; t = task_table_next(tasks, t))
        if (engine_task_busy(t)) bytes += strlen(t->key.framework_id) + strlen(t->key.task_id) + 32, n++;
    if (bytes > BUSY_BYTES_MAX) return 0;
    hello->busy = arena_alloc(arena, (n + 1) * sizeof *hello->busy);
    if (!hello->busy) return ERR_NOMEM;
    for (const struct instance *t = task_table_next(tasks, NULL); t; t = task_table_next(tasks, t)) {
        if (!engine_task_busy(t)) continue;
        hello->busy[hello->n_busy] = key_make(t, arena);
        if (!hello->busy[hello->n_busy]) return ERR_NOMEM;
        hello->n_busy++;
    }
    struct hash128 sum = engine_digest(engine);
    store_u64(digest, sum.lo);
    store_u64(digest + 8, sum.hi);
    hello->has_digest = 1;
    hello->digest.data = digest;
    hello->digest.len = 16;
    return 0;
}

static void admission_describe(const struct host_admission *admission, Conclave__Link__Hello *hello) {
    hello->has_admission = 1;
    hello->admission = host_admission_state(admission);
    hello->has_accepted_boot_id = *admission->boot_id != '\0';
    hello->accepted_boot_id = (ProtobufCBinaryData){strlen(admission->boot_id), (uint8_t *)unconst(admission->boot_id)};
    /* No master of any release accepts, relays or vouches for a link that only watches. */
    if (admission->rejected) hello->has_watch_only = hello->watch_only = 1;
}

static void witness_describe(const struct store *store, Conclave__Link__TimelinePosition *position,
                             Conclave__Link__Hello *hello) {
    const struct witness *w = &store->witness;
    uint64_t now_ms = clock_wall_ms();
    if (w->incarnation != store->fence.incarnation) return;
    hello->position = timeline_position_write(w->position, position);
    hello->has_rollback_age_ms = w->rollback_wall_ms && w->rollback_wall_ms <= now_ms;
    hello->rollback_age_ms = now_ms - w->rollback_wall_ms;
}

int hello_make(const struct agent_profile *profile, const struct store *store, const struct engine *engine,
               bool watch_only, struct buf *ret) {
    struct arena arena;
    struct buf info;
    uint8_t digest[16];
    Conclave__Link__Hello hello = CONCLAVE__LINK__HELLO__INIT;
    Conclave__Link__Fence fence = CONCLAVE__LINK__FENCE__INIT;
    Conclave__Link__TimelinePosition position;
    arena_init(&arena, ARENA_BYTES_MAX);
    buf_init(&info, 65536);
    hello.uuid.data = (uint8_t *)(uintptr_t)store->uuid;
    hello.uuid.len = sizeof store->uuid;
    if (*store->agent_id) hello.agent_id = unconst(store->agent_id);
    if (store->fence.set) {
        fence.cluster_id.data = (uint8_t *)(uintptr_t)store->fence.cluster_id;
        fence.cluster_id.len = sizeof store->fence.cluster_id;
        fence.incarnation = store->fence.incarnation;
        fence.term = store->fence.term;
        fence.has_began_ms = 1;
        fence.began_ms = store->fence.began_ms;
        hello.fence = &fence;
        witness_describe(store, &position, &hello);
    }
    const uint8_t *cluster = profile->cluster_id ? profile->cluster_id
                             : store->fence.set  ? store->fence.cluster_id
                                                 : NULL;
    hello.has_cluster_id = cluster != NULL;
    hello.cluster_id = (ProtobufCBinaryData){.data = (uint8_t *)(uintptr_t)cluster, .len = cluster ? 16 : 0};
    hello.hostname = unconst(profile->hostname);
    hello.http = unconst(profile->endpoint);
    hello.resources = resources_to_log(profile->offered, &arena.allocator);
    hello.version = unconst(conclave_version);
    hello.boot_id = unconst(store->boot_id);
    if (*store->machine_id) hello.machine_id = unconst(store->machine_id);
    hello.has_protocol = 1;
    hello.protocol = CONCLAVE__LINK__PROTOCOL__CURRENT;
    hello.has_capabilities = 1;
    hello.capabilities = CONCLAVE__LINK__CAPABILITY__KEEPS_VOLUMES | CONCLAVE__LINK__CAPABILITY__PINS_IMAGES |
                         CONCLAVE__LINK__CAPABILITY__ANY_STOP_SIGNAL | CONCLAVE__LINK__CAPABILITY__CONFINES |
                         CONCLAVE__LINK__CAPABILITY__GUARDS_STORAGE | CONCLAVE__LINK__CAPABILITY__RUNS_STACKS |
                         CONCLAVE__LINK__CAPABILITY__JOINS_NETWORKS;
    hello.capabilities |= CONCLAVE__LINK__CAPABILITY__OPENS_LOCAL_PORTS;
    hello.capabilities |= CONCLAVE__LINK__CAPABILITY__KNOWS_ENCRYPTION;
    hello.capabilities |= CONCLAVE__LINK__CAPABILITY__HOLDS_SECRETS;
    hello.capabilities |= CONCLAVE__LINK__CAPABILITY__KEEPS_FILES;
    hello.capabilities |= CONCLAVE__LINK__CAPABILITY__HOLDS_LEASES;
    hello.capabilities |= CONCLAVE__LINK__CAPABILITY__AWAITS_CLIENTS;
    hello.capabilities |= CONCLAVE__LINK__CAPABILITY__MOUNTS_STORAGE | CONCLAVE__LINK__CAPABILITY__MOUNTS_SUBPATHS;
    hello.capabilities |= CONCLAVE__LINK__CAPABILITY__KEEPS_IMAGES | CONCLAVE__LINK__CAPABILITY__KEEPS_POINTS;
    hello.capabilities |= CONCLAVE__LINK__CAPABILITY__PREPULLS | CONCLAVE__LINK__CAPABILITY__CHECKS_STARTS;
    hello.capabilities |= CONCLAVE__LINK__CAPABILITY__SERVES_PROXY | CONCLAVE__LINK__CAPABILITY__GIVES_IDENTITY;
    hello.capabilities |= CONCLAVE__LINK__CAPABILITY__CHANGES_TIME_LIMITS;
    if (profile->runs_host_steps) hello.capabilities |= CONCLAVE__LINK__CAPABILITY__RUNS_HOST_STEPS;
    if (profile->runs_drills) hello.capabilities |= CONCLAVE__LINK__CAPABILITY__RUNS_DRILLS;
    hello.has_ephemeral = hello.ephemeral = profile->ephemeral;
    if (*profile->domain.zone) hello.region = unconst(profile->domain.region);
    if (*profile->domain.zone) hello.zone = unconst(profile->domain.zone);
    hello.has_process = 1;
    hello.process = profile->process;
    hello.containment = unconst(containment_name(profile->containment));
    hello.has_watch_only = watch_only;
    hello.watch_only = watch_only;
    if (profile->admission) admission_describe(profile->admission, &hello);
    int rc = hello.resources ? info_make(profile, &arena, &info) : ERR_NOMEM;
    hello.info.data = info.data;
    hello.info.len = info.len;
    if (rc == 0 && !hello.watch_only && engine) rc = tasks_make(engine, &arena, &hello, digest);
    if (rc == 0) rc = protobuf_print(&hello.base, ret);
    buf_done(&info);
    arena_done(&arena);
    return rc;
}

struct floating_ip_messages {
    Conclave__Link__FloatingIp items[HOST_FLOATING_IPS_MAX], *pointers[HOST_FLOATING_IPS_MAX];
};

static void floating_ips_describe(const struct host_floating_ips *ips, struct floating_ip_messages *messages,
                                  Conclave__Link__Condition *condition) {
    for (size_t i = 0; i < ips->count; i++) {
        Conclave__Link__FloatingIp *message = messages->pointers[i] = &messages->items[i];
        conclave__link__floating_ip__init(message);
        message->address = ips->items[i].address;
        message->held = ips->items[i].held;
        if (*ips->items[i].problem) message->problem = unconst(ips->items[i].problem);
    }
    condition->floating_ips = messages->pointers;
    condition->n_floating_ips = ips->count;
}

int condition_make(const struct agent_profile *profile, const struct engine *engine, const struct fabric *fabric,
                   const struct stall_verdict *stall, struct buf *ret) {
    const struct room *room = engine_room(engine);
    Conclave__Link__Condition condition = CONCLAVE__LINK__CONDITION__INIT;
    Conclave__Link__Alarm alarms[ROOM_LACKS], *pointers[ROOM_LACKS];
    bool stalled = stall && stall->alarm;
    if (stalled) {
        conclave__link__alarm__init(&alarms[0]);
        alarms[0].code = unconst(ALARM_AGENT_DISK_STALLED);
        alarms[0].text = unconst(stall->text);
        alarms[0].next = unconst("check the host's kernel log (dmesg) and disk load; reconnect the disk, or unfreeze "
                                 "it after a snapshot. The agent then recovers automatically");
        pointers[condition.n_alarms++] = &alarms[0];
        condition.has_blocked_ms = stall->blocked_ms != 0;
        condition.blocked_ms = stall->blocked_ms;
    }
    struct shortage_alarm of_host[ROOM_ALARMS_MAX];
    size_t host_count = shortage_alarms(profile->shortages, room, of_host);
    for (size_t i = 0; i < host_count && condition.n_alarms < ROOM_ALARMS_MAX; i++) {
        Conclave__Link__Alarm *alarm = &alarms[condition.n_alarms];
        conclave__link__alarm__init(alarm);
        alarm->code = unconst(of_host[i].code);
        alarm->text = of_host[i].text;
        alarm->next = unconst(of_host[i].next);
        if (*of_host[i].long_next) alarm->long_next = of_host[i].long_next;
        pointers[condition.n_alarms++] = alarm;
    }
    char lost[160];
    if (profile->address_lost && condition.n_alarms < ROOM_ALARMS_MAX) {
        Conclave__Link__Alarm *alarm = &alarms[condition.n_alarms];
        conclave__link__alarm__init(alarm);
        (void)snprintf(lost, sizeof lost, "it advertises %.60s, but its host no longer has that address",
                       profile->endpoint);
        alarm->code = unconst(ALARM_AGENT_ADDRESS_CHANGED);
        alarm->text = lost;
        alarm->next = unconst("restore the address, or set advertise to the new static address in "
                              "/etc/conclave/conclave.conf and run systemctl restart conclave-agent");
        pointers[condition.n_alarms++] = alarm;
    }
    for (size_t i = 0; i < HOST_ALARMS && condition.n_alarms < ROOM_ALARMS_MAX; i++) {
        if (!profile->alarms[i].code) continue;
        Conclave__Link__Alarm *alarm = &alarms[condition.n_alarms];
        conclave__link__alarm__init(alarm);
        alarm->code = unconst(profile->alarms[i].code);
        alarm->text = unconst(profile->alarms[i].text);
        alarm->next = unconst(profile->alarms[i].next);
        pointers[condition.n_alarms++] = alarm;
    }
    size_t count = 0;
    const struct fabric_alarm *of_network = fabric ? fabric_alarms(fabric, &count) : NULL;
    for (size_t i = 0; i < count && condition.n_alarms < ROOM_ALARMS_MAX; i++) {
        Conclave__Link__Alarm *alarm = &alarms[condition.n_alarms];
        conclave__link__alarm__init(alarm);
        alarm->code = unconst(of_network[i].code);
        alarm->text = unconst(of_network[i].text);
        alarm->next = unconst(of_network[i].next);
        if (*of_network[i].long_next) alarm->long_next = unconst(of_network[i].long_next);
        pointers[condition.n_alarms++] = alarm;
    }
    struct floating_ip_messages floating_ips;
    floating_ips_describe(&profile->floating_ips, &floating_ips, &condition);
    const char *relieving[RELIEVING_COPIES_MAX];
    condition.n_relieving_copies = stalled ? 0 : shortage_relieving_copies(profile->shortages, room, relieving);
    condition.relieving_copies = (char **)relieving;
    condition.alarms = pointers;
    condition.has_offers_nothing = 1;
    condition.offers_nothing = stalled || room_full(room);
    condition.has_disk_relief_bytes = room->disk_relief != 0;
    condition.disk_relief_bytes = room->disk_relief;
    condition.has_shuts_down = condition.shuts_down = halt_ends_host(room->halt);
    condition.has_reboots = condition.reboots = room->halt == HALT_REBOOT;
    condition.has_tasks_max = 1;
    condition.tasks_max = profile->tasks_max;
    return protobuf_print(&condition.base, ret);
}

static int list_part_send(struct master_link *masters, Conclave__Link__TaskList *list, bool more) {
    list->has_more = more;
    list->more = more;
    int rc = master_link_send(masters, LINK_BULK, CONCLAVE__LINK__FRAME_TYPE__TASK_LIST, &list->base);
    list->n_tasks = 0;
    return rc;
}

void task_list_send(struct master_link *masters, const struct engine *engine) {
    struct arena arena;
    const struct task_table *tasks = engine_tasks(engine);
    Conclave__Link__TaskList list = CONCLAVE__LINK__TASK_LIST__INIT;
    arena_init(&arena, 64u << 20);
    list.tasks = arena_alloc(&arena, (task_table_count(tasks) + 1) * sizeof *list.tasks);
    size_t bytes = 0;
    int rc = list.tasks ? 0 : ERR_NOMEM;
    for (const struct instance *t = task_table_next(tasks, NULL); rc == 0 && t; t = task_table_next(tasks, t)) {
        if (bytes > LIST_BYTES_MAX) {
            rc = list_part_send(masters, &list, true);
            bytes = 0;
        }
        bytes += strlen(t->key.framework_id) + strlen(t->key.task_id) + 32;
        list.tasks[list.n_tasks] = key_make(t, &arena);
        if (!list.tasks[list.n_tasks]) rc = ERR_NOMEM;
        list.n_tasks++;
    }
    if (rc == 0) rc = list_part_send(masters, &list, false);
    arena_done(&arena);
    if (rc) master_link_drop(masters, "the task list could not be sent");
}
