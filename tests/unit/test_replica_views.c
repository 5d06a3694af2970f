/* SPDX-License-Identifier: Apache-2.0
 * What people are told of a replicated volume: rows, reasons, notes, alarms, metrics and events. The test takes the
 * steps that a leader would propose. */
#include "../lib/cmocka_all.h"

#include <stdio.h>

#include "conclave/admin.pb-c.h"
#include "conclave/catalog.pb-c.h"
#include "planner_rig.h"
#include "scheduler/api/volumes/volume_advice.h"
#include "scheduler/events/watch.h"
#include "scheduler/reader/answer.h"
#include "scheduler/reader/drain_waits.h"
#include "scheduler/reader/volumes/volume_rows.h"
#include "scheduler/state/services/locks.h"
#include "scheduler/state/volumes/replicas.h"
#include "services/body/compose.h"
#include "wire/json.h"

#define AGENTS     3
#define RECENT     (CAPABILITY_KEEPS_VOLUMES | CAPABILITY_HOLDS_LEASES)
#define CAPABLE    (RECENT | CAPABILITY_REPLICATES)
#define DB(more)   "{command: v1, volumes: ['rows:/r']" more "}"
#define REPLICATED DB(", x-replicated: 'rows:1G'")

static const struct make_amount machine = {.cpus = 4, .mem = 4000, .disk = 10000};
static struct rig rig;
static struct soft soft;
static struct view view;
static struct arena arena;
static struct event_watch watch;
static const Conclave__Log__Command *applying; /* NULL: it is one of the rig's */
static void (*rig_applied)(struct world *w);
static struct buf events, text;

/* ---- looking ---- */

static const struct agent *agent(uint32_t number) {
    return state_agent(rig.w.state, number);
}

static const struct volume *rows(void) {
    return family_after(state_family(rig.w.state, "*", "rows"), NULL);
}

static uint32_t primary(void) {
    return volume_agent(rig.w.state, rows())->number;
}

static uint32_t after(uint32_t number) {
    return number % AGENTS + 1;
}

static const char *text_of(struct buf *buf) {
    const char *copy = arena_strndup(&arena, buf->len ? (const char *)buf->data : "", buf->len);
    buf_clear(buf);
    return copy;
}

/* Each line of `parts` must occur, or must not if it begins with '!'. */
__attribute__((format(printf, 2, 3))) static void assert_has(const char *whole, const char *parts, ...) {
    char all[1000], *rest = all;
    va_list ap;
    va_start(ap, parts);
    (void)vsnprintf(all, sizeof all, parts, ap);
    va_end(ap);
    for (const char *part; (part = strsep(&rest, "\n"));)
        if (!strstr(whole, part + (*part == '!')) != (*part == '!'))
            fail_msg("'%s' does not hold of:\n%s", part, whole);
}

static const void *answer(const struct question *q, const ProtobufCMessageDescriptor *type) {
    ProtobufCMessage *message = NULL;
    answer_write(q, &view, &text);
    if (json_parse_exact(type, text.data, text.len, &arena, &message, &rig.w.err)) fail_msg("%s", rig.w.err.text);
    buf_clear(&text);
    return message;
}

static const Conclave__Catalog__Volumes *listed_on(uint32_t number) {
    struct question q = {.kind = QUESTION_VOLUMES, .limit = 10, .volume = "rows", .by_agent = true};
    (void)snprintf(q.agent, sizeof q.agent, "%s", agent(number)->id);
    return answer(&q, &conclave__catalog__volumes__descriptor);
}

static const Conclave__Catalog__Volume *row(void) {
    return listed_on(primary())->volumes[0];
}

static const char *reason_if(const char *state, bool trouble) {
    assert_string_equal(row()->replication->state, state);
    if (row()->trouble != trouble) fail_msg("trouble is %d: %s", row()->trouble, row()->reason);
    return row()->reason;
}

static const char *why(void) {
    const Conclave__Catalog__Services *list =
        answer(&(struct question){.kind = QUESTION_SERVICES, .limit = 1}, &conclave__catalog__services__descriptor);
    return list->services[0]->reason;
}

static const char *alarms(void) {
    static struct alarms all;
    all.n = 0;
    volume_alarms(rig.w.state, &all);
    for (unsigned i = 0; i < all.n; i++)
        (void)buf_printf(&text, "%s %s: %s\n", all.items[i].only_warns ? "warning" : "alarm", all.items[i].code,
                         all.items[i].text);
    return text_of(&text);
}

static const char *metrics(void) {
    struct json_writer w;
    json_writer_init(&w, &text);
    volume_metrics_write(&w, &view);
    return text_of(&text);
}

static const char *drain_wait(void) {
    drain_wait_say(&view, volume_task_after(rig.w.state, rows(), NULL), false, &text);
    return text_of(&text);
}

static Conclave__Services__Spec *spec_of(const char *body) {
    struct compose_service s;
    if (compose_body_read(body, strlen(body), &arena, &s, &rig.w.err)) fail_msg("%s", rig.w.err.text);
    return s.spec;
}

static const char *notes_of(const char *body) {
    Conclave__Log__ServicePut put = CONCLAVE__LOG__SERVICE_PUT__INIT;
    struct volume_notes notes = {0};
    put.name = (char *)"db";
    put.spec = spec_of(body);
    assert_int_equal(volume_put_check(rig.w.state, &put, &notes, &rig.w.err), 0);
    for (unsigned i = 0; i < notes.count; i++)
        (void)buf_printf(&text, "%s\n", notes.texts[i]);
    return text_of(&text);
}

/* ---- acting ---- */

static void on_event(void *ctx, const struct cluster_event *event) {
    (void)ctx;
    if (event->type >= EVENT_volume_created) event_write(event, &events);
}

static void on_applied(struct world *w) {
    static const Conclave__Log__Command other = CONCLAVE__LOG__COMMAND__INIT;
    event_watch_after(&watch, w->state, w->index, 0, applying ? applying : &other, w->outcome);
    rig_applied(w);
}

/* Returns the events of volumes that the command has. */
static const char *told(const struct command *command) {
    buf_clear(&events);
    event_watch_before(&watch, rig.w.state, applying = command->message);
    enum outcome_code code = rig_apply(&rig, make_packed(command->message));
    applying = NULL;
    if (code != OUTCOME_OK) fail_msg("outcome %d: %s", code, rig.w.outcome->reason);
    return text_of(&events);
}

#define STEP_OF(v, kind, ...)                                                                                          \
    told(COMMAND(replica_step, .volume = (v)->number, .epoch = (v)->epoch, .what = REPLICA_STEP(kind), __VA_ARGS__))
#define STEP(kind, ...) STEP_OF(rows(), kind, __VA_ARGS__)

static void capabilities_set(uint32_t number, uint64_t capabilities) {
    (void)RIG_DO(&rig, agent_inventory, .agent = number, .registered = agent(number)->registered,
                 .capabilities = capabilities);
}

static void all_have(uint64_t capabilities) {
    for (uint32_t i = 1; i <= AGENTS; i++)
        capabilities_set(i, capabilities);
}

static void put(const char *body) {
    assert_int_equal(RIG_DO(&rig, service_put, .name = (char *)"db", .spec = spec_of(body)), OUTCOME_OK);
    rig_run(&rig, 20000);
}

static void current_make(const struct volume *v) {
    (void)STEP_OF(v, TURNED, );
    (void)STEP_OF(v, SECONDARY, .has_agent = true, .agent = after(primary()));
    (void)STEP_OF(v, CURRENT, );
}

/* Returns the secondary's agent. */
static uint32_t healthy_start(const char *body) {
    put(body);
    current_make(rows());
    return after(primary());
}

static void cut_off(uint32_t number) {
    assert_int_equal(rig_apply(&rig, make_unreachable(number, agent(number)->since)), OUTCOME_OK);
}

static void agent_add(uint8_t who) {
    const struct made made = make_agent(who, machine);
    Conclave__Log__Command *command = conclave__log__command__unpack(&arena.allocator, made.len, made.data);
    command->agent_register->hostname = (char[]){'a', (char)('0' + who), '\0'};
    assert_int_equal(rig_apply(&rig, make_packed(command)), OUTCOME_OK);
}

static int set_up(void **unused) {
    (void)unused;
    rig_open(&rig, 0, machine);
    arena_init(&arena, 64u << 20);
    buf_init(&events, 1u << 20);
    buf_init(&text, 1u << 20);
    view = (struct view){.state = rig.w.state, .soft = &soft, .caller = &caller_unchecked};
    watch = (struct event_watch){.on_event = on_event};
    rig_applied = rig.w.applied;
    rig.w.applied = on_applied;
    for (uint8_t i = 1; i <= AGENTS; i++)
        agent_add(i);
    all_have(CAPABLE);
    return 0;
}

static int tear_down(void **unused) {
    (void)unused;
    rig_close(&rig);
    arena_done(&arena);
    buf_done(&events);
    buf_done(&text);
    return 0;
}

/* ---- the tests ---- */

static void a_new_volume_is_told_until_its_secondary_is_current(void **unused) {
    (void)unused;
    assert_string_equal(notes_of(REPLICATED), "");
    put(REPLICATED);
    const char *first = agent(primary())->hostname, *second = agent(after(primary()))->hostname;
    assert_has(text_of(&events), "volume_converting\nVolume rows is being converted to a replicated volume");
    assert_has(reason_if("filling", false), "being converted to a replicated volume");
    assert_has(alarms(), "warning VOLUME_ONE_COPY");
    assert_has(STEP(TURNED, ), "volume_replicated");
    assert_has(reason_if("single", true), "its data is stored only on %s. A secondary will be created", first);
    assert_has(alarms(), "alarm VOLUME_ONE_COPY\nit has no secondary");
    assert_has(STEP(SECONDARY, .has_agent = true, .agent = after(primary()), .why = (char *)"it had none"),
               "was assigned a new secondary on %s: it had none", second);
    assert_string_equal(STEP(ALONE, ), ""); /* It has never been current. */
    assert_string_equal(STEP(PROGRESS, .has_synced_percent = true, .synced_percent = 40), "");
    assert_has(reason_if("syncing", false), "on %s is catching up (40%% complete)", second);
    assert_int_equal(row()->replication->synced_percent, 40);
    assert_has(alarms(), "warning VOLUME_ONE_COPY");
    assert_has(metrics(),
               "conclave_replicated_synced_ratio{volume=\"rows\",role=\"*\",machine=\"%s\",secondary=\"%s\","
               "number=\"1\"} 0.4",
               first, second);
    assert_has(STEP(CURRENT, ), "volume_current");
    assert_string_equal(reason_if("current", false), "");
    assert_string_equal(alarms(), "");
    assert_true(row()->replication->current && row()->replication->size == 1u << 30);
    assert_string_equal(row()->replication->secondary_agent_id, agent(after(primary()))->id);
    assert_int_equal(listed_on(after(primary()))->n_volumes, 1);
    assert_int_equal(listed_on(after(after(primary())))->n_volumes, 0);
    const Conclave__Admin__Demand *demand =
        answer(&(struct question){.kind = QUESTION_DEMAND}, &conclave__admin__demand__descriptor);
    assert_int_equal(demand->n_empty, 1); /* An autoscaler may take only that machine away. */
    assert_string_equal(demand->empty[0]->id, agent(after(after(primary())))->id);
}

static void a_failover_and_a_stale_side_have_their_causes(void **unused) {
    (void)unused;
    uint32_t second = healthy_start(REPLICATED), first = primary();
    assert_has(STEP(SWAP, .why = (char *)"a cause"), "volume_failed_over\nfrom %s to %s: a cause\n!volume_moved",
               agent(first)->hostname, agent(second)->hostname);
    assert_has(STEP(ALONE, .why = (char *)"no link"), "volume_stale\non %s: no link", agent(first)->hostname);
    assert_string_equal(STEP(ALONE, ), "");
    assert_has(reason_if("stale", true), "cannot fail over and is unavailable whenever %s is\n30900-30999/tcp",
               agent(second)->hostname);
    assert_has(alarms(), "alarm VOLUME_ONE_COPY\nis stale");
    (void)STEP(PROGRESS, .has_synced_percent = true);
    assert_has(alarms(), "alarm VOLUME_ONE_COPY\nis catching up");
    (void)STEP(PROGRESS, .why = (char *)"the disk is full");
    assert_has(row()->reason, "!/tcp\nAn agent reports: the disk is full.");
    cut_off(first);
    assert_has(row()->reason, "stays down for 10 minutes");
    rig_run(&rig, 5000);
    cut_off(second);
    assert_has(row()->reason, "conclave volume choose rows %s to use the stale replica", agent(first)->hostname);
    assert_has(why(), "why the volume has not failed over\n!abandon");
}

static void a_conversion_whose_machine_is_lost_names_the_next_step(void **unused) {
    (void)unused;
    put(REPLICATED);
    (void)STEP(PROGRESS, .has_unusable = true, .unusable = 1u << CHOICE_PRIMARY);
    assert_has(reason_if("filling", true), "That machine is unreachable\nconclave volume abandon rows\n!volume choose");
    current_make(rows());
    put(DB(", x-replicated: 'rows:false'"));
    assert_has(reason_if("emptying", false), "!unreachable");
    cut_off(primary());
    assert_has(reason_if("emptying", true), "conclave volume choose rows %s to finish the conversion\n!will be lost",
               agent(after(primary()))->hostname);
}

static void a_copy_on_a_full_machine_says_what_it_waits_for(void **unused) {
    (void)unused;
    uint32_t second = healthy_start(DB(", x-replicated: 'rows:1G', deploy: {resources: {reservations: {cpus: 3}}}"));
    uint32_t first = primary();
    rig.full = after(second);
    assert_int_equal(rig_put(&rig, "web", 1, "{'command':'run','resources':'cpus:2;mem:1'}"), OUTCOME_OK);
    rig_run(&rig, 1000);
    (void)STEP(SWAP, );
    (void)STEP(ALONE, );
    rig.silent = first;
    rig_run(&rig, 3000);
    assert_has(why(), "enough free cpus\nrows will fail back to %s after that machine is back", agent(first)->hostname);
    rig.full = 0;
    rig_run(&rig, 2000);
    assert_has(why(), "web.1.\nwill stop to make room as soon as its replacement is ready\n!fail back");
    (void)STEP(CURRENT, );
    assert_has(STEP(SWAP, .has_agent = true, .agent = first, .why = (char *)"a cause"),
               "volume_failing_back\nfrom %s to %s: a cause\n!volume_failed_over", agent(second)->hostname,
               agent(first)->hostname);
}

static void a_move_changes_roles_and_is_no_failover(void **unused) {
    (void)unused;
    uint32_t third = after(healthy_start(REPLICATED));
    assert_has(told(COMMAND(volume_move, .volume = rows()->number, .agent_id = agent(third)->id)), "volume_moving");
    assert_has(row()->reason, "a secondary must be synchronized first. The service keeps running");
    (void)STEP(SECONDARY, .has_agent = true, .agent = third);
    (void)STEP(CURRENT, );
    assert_has(row()->reason, "where the secondary will be promoted to primary as soon as db.1.");
    assert_has(STEP(SWAP, .why = (char *)"it was moved"), "volume_moved\n!volume_move_failed\n!volume_failed_over");
    assert_int_equal(primary(), third);
    assert_has(told(COMMAND(volume_move, .volume = rows()->number, .agent_id = agent(after(after(third)))->id)),
               "volume_moving");
    assert_has(told(COMMAND(volume_stay, .volume = rows()->number, .move = rows()->move, .why = (char *)"no")),
               "volume_move_failed\n!volume_moved");
}

static void a_failover_tells_each_companion(void **unused) {
    (void)unused;
    (void)healthy_start("{command: v1, volumes: ['rows:/r', 'wal:/w'], x-replicated: 'rows:1G wal:1G'}");
    assert_has(reason_if("current", true), "until volume wal, used by the same copy, has an up-to-date secondary");
    current_make(family_after(state_family(rig.w.state, "*", "wal"), NULL));
    assert_has(STEP(SWAP, ), "Volume rows failed over\nVolume wal failed over");
}

static void what_prevents_a_failover_is_named(void **unused) {
    (void)unused;
    const char *body = "{command: v1, volumes: ['rows:/r', 'logs:/l'], x-replicated: 'rows:1G'}";
    assert_has(notes_of(body), "rows cannot fail over\nlocal volume logs");
    assert_string_equal(notes_of("{command: v1, volumes: ['rows:/r', 'c:/c'], x-caches: c, x-replicated: 'rows:1G'}"),
                        "");
    assert_has(notes_of("{x-stack: s, x-stack-service: db, image: i, volumes: ['rows:/r', '/srv/a:/a'], "
                        "x-replicated: 'rows:1G'}"),
               "also writes to host path /srv/a");
    assert_has(notes_of(DB(", x-replicated: 'rows:1G', restart: 'no'")),
               "the restart policy prevents the service from restarting");
    assert_has(notes_of(DB(", x-replicated: 'rows:1G', deploy: {placement: {constraints: [node.hostname == x]}}")),
               "the constraints match fewer than two");
    (void)healthy_start(body);
    assert_has(reason_if("current", true), "because a copy also writes to local volume logs");
    assert_has(drain_wait(), "cannot move because its volume's secondary is not ready to take over");
}

static void a_drained_copy_leaves_with_its_volume(void **unused) {
    (void)unused;
    uint32_t second = healthy_start(REPLICATED);
    assert_has(drain_wait(), "will move when the secondary of rows on %s has become the primary",
               agent(second)->hostname);
    capabilities_set(second, RECENT);
    assert_has(drain_wait(), "cannot move because its volume");
    assert_has(reason_if("current", true), "which needs drbd-utils");
}

static void absent_agents_whose_capabilities_are_unknown_are_not_called_too_old(void **unused) {
    (void)unused;
    all_have(0);
    put(REPLICATED);
    assert_has(why(), "too old");
    soft.current = true; /* and no agent is connected */
    assert_has(why(), "cannot start tasks now\n!too old");
    all_have(CAPABILITY_KEEPS_VOLUMES);
    assert_has(why(), "too old");
    soft.current = false;
}

static void machines_without_drbd_are_told_what_to_install(void **unused) {
    (void)unused;
    all_have(RECENT | CAPABILITY_SHARES_KERNEL);
    assert_has(notes_of(REPLICATED), "rows is created as a local volume\n!install");
    all_have(CAPABILITY_KEEPS_VOLUMES);
    put(REPLICATED);
    assert_has(why(), "too old to replicate a volume");
    all_have(RECENT);
    assert_has(notes_of(REPLICATED), "the service cannot start: install drbd-utils, e2fsprogs");
    assert_has(why(), "need drbd-utils, e2fsprogs and the drbd kernel module (see REPLICATED-VOLUMES.md) to "
                      "replicate a volume\n!too old");
    capabilities_set(1, CAPABLE);
    assert_has(notes_of(REPLICATED), "will have no secondary: install drbd-utils");
    rig_run(&rig, 20000);
    (void)STEP(TURNED, );
    assert_has(reason_if("single", true), "No other machine can host a secondary: %s needs drbd-utils",
               agent(2)->hostname);
}

static void an_older_volume_that_blocks_a_secondary_is_named_with_its_removal(void **unused) {
    (void)unused;
    (void)healthy_start(REPLICATED);
    const struct volume *old = rows();
    const char *first = agent(primary())->hostname;
    assert_int_equal(RIG_DO(&rig, service_stop, .name = (char *)"db"), OUTCOME_OK);
    rig_run(&rig, 20000);
    assert_int_equal(RIG_DO(&rig, volume_abandon, .volume = old->number), OUTCOME_OK);
    put(REPLICATED);
    const struct volume *fresh = family_after(state_family(rig.w.state, "*", "rows"), NULL);
    if (fresh == old) fresh = family_after(state_family(rig.w.state, "*", "rows"), old);
    (void)STEP_OF(fresh, TURNED, );
    assert_has(listed_on(volume_agent(rig.w.state, fresh)->number)->volumes[0]->reason,
               "conclave volume rm rows --machine %s deletes", first);
}

static void a_full_volume_and_one_that_cannot_grow_raise_alarms(void **unused) {
    (void)unused;
    (void)healthy_start(REPLICATED);
    (void)STEP(PROGRESS, .has_bytes = true, .bytes = 900u << 20);
    assert_string_equal(alarms(), "");
    (void)STEP(PROGRESS, .has_bytes = true, .bytes = 930u << 20);
    assert_has(alarms(), "alarm VOLUME_FULL");
    assert_has(reason_if("current", true), "The volume is full or nearly full; increase x-size");
    put(DB(", x-replicated: 'rows:2G'"));
    rig_run(&rig, 20000);
    (void)STEP(PROGRESS, .why = (char *)"h1: no room");
    assert_has(alarms(), "alarm VOLUME_FAULT\nrows reported an error on h1: no room");
    assert_has(reason_if("current", true), "The volume has not grown to 2G yet");
    (void)STEP(GROW, );
    (void)STEP(PROGRESS, );
    assert_string_equal(alarms(), "");
    assert_int_equal(row()->replication->size, UINT64_C(2) << 30);
}

static void conversions_and_sizes_are_announced(void **unused) {
    (void)unused;
    put(DB(""));
    assert_has(notes_of(REPLICATED),
               "rows will be converted to a replicated volume: services that use it are stopped\n1G");
    assert_string_equal(notes_of(DB(", x-replicated: 'rows:false'")), "");
    capabilities_set(primary(), RECENT);
    assert_int_equal(RIG_DO(&rig, service_stop, .name = (char *)"db"), OUTCOME_OK);
    rig_run(&rig, 20000);
    put(REPLICATED);
    assert_has(why(), "which has rows: the machine cannot replicate volumes; install drbd-utils");
    all_have(CAPABLE);
    rig_run(&rig, 20000);
    assert_has(STEP(UNTURNED, .why = (char *)"it is full"), "volume_conversion_failed\nrows stays local: it is full");
    assert_true(!row()->replication && row()->trouble);
    assert_has(row()->reason, "remains local: it is full");
    rig_run(&rig, 20000);
    assert_string_equal(notes_of(DB(", x-replicated: 'rows:512M'")), ""); /* It has no size to keep yet. */
    current_make(rows());
    assert_string_equal(notes_of(REPLICATED), "");
    assert_has(notes_of(DB(", x-replicated: 'rows:512M'")), "remains at 1G");
    assert_has(notes_of(DB(", x-replicated: 'rows:false'")), "will be converted to a local volume");
    put(DB(", x-replicated: 'rows:false'"));
    assert_has(text_of(&events), "Volume rows is being converted to a local volume");
    assert_has(STEP(TURNED, ), "volume_plain");
    assert_has(metrics(), "conclave_volume_bytes\n!conclave_replicated_size_bytes{");
}

static void the_limit_of_a_role_is_named(void **unused) {
    (void)unused;
    Conclave__Log__RoleTerms terms = CONCLAVE__LOG__ROLE_TERMS__INIT, *all = &terms;
    terms.role = (char *)"web";
    terms.limit = (char *)"disk:500";
    assert_int_equal(RIG_DO(&rig, role_set, .roles = &all, .n_roles = 1), OUTCOME_OK);
    assert_int_equal(RIG_DO(&rig, service_put, .name = (char *)"db", .role = terms.role, .spec = spec_of(REPLICATED)),
                     OUTCOME_OK);
    rig_run(&rig, 20000);
    assert_has(why(), "x-size would exceed the role's disk limit");
}

static void a_comparison_has_one_event_when_it_ends(void **unused) {
    (void)unused;
    (void)healthy_start(REPLICATED);
    assert_string_equal(STEP(VERIFY, ), "");
    (void)STEP(PROGRESS, .has_synced_percent = true, .synced_percent = 10);
    assert_has(reason_if("current", false), "being verified (10%% complete)");
    uint64_t id = row()->replication->verify;
    assert_has(STEP(PROGRESS, .has_verified = true, .verified = id, .has_differing = true, .differing = 8192),
               "volume_differs\n8 KB");
    assert_string_equal(STEP(PROGRESS, .has_verified = true, .verified = id, .has_differing = true, .differing = 8192),
                        "");
    assert_has(reason_if("current", true), "differ by 8 KB");
    assert_true(row()->replication->verified == id && row()->replication->differing_bytes == 8192);
    (void)STEP(VERIFY, );
    assert_has(STEP(PROGRESS, .has_verified = true, .verified = rows()->verify), "volume_verified");
    assert_string_equal(reason_if("current", false), "");
}

static void a_volume_that_waits_says_what_a_choice_risks(void **unused) {
    (void)unused;
    const char *second = agent(healthy_start(REPLICATED))->hostname, *first = agent(primary())->hostname;
    assert_has(STEP(WAIT, ), "volume_waiting");
    assert_has(reason_if("waiting", true), "choose rows %s to continue. Writes stored only on %s are lost", first,
               second);
    assert_has(alarms(), "alarm VOLUME_WAITS\n!VOLUME_ONE_COPY");
    state_begin_incarnation(rig.w.state, state_incarnation(rig.w.state) + 1, state_applied_index(rig.w.state));
    assert_has(reason_if("unconfirmed", true), "until both %s and %s report their replica status", first, second);
    assert_has(alarms(), "alarm VOLUME_WAITS\nrestored masters");
}

int main(void) {
#define TEST(name) cmocka_unit_test_setup_teardown(name, set_up, tear_down)
    const struct CMUnitTest tests[] = {
        TEST(a_new_volume_is_told_until_its_secondary_is_current),
        TEST(a_failover_and_a_stale_side_have_their_causes),
        TEST(a_conversion_whose_machine_is_lost_names_the_next_step),
        TEST(a_copy_on_a_full_machine_says_what_it_waits_for),
        TEST(a_move_changes_roles_and_is_no_failover),
        TEST(a_failover_tells_each_companion),
        TEST(what_prevents_a_failover_is_named),
        TEST(a_drained_copy_leaves_with_its_volume),
        TEST(absent_agents_whose_capabilities_are_unknown_are_not_called_too_old),
        TEST(machines_without_drbd_are_told_what_to_install),
        TEST(an_older_volume_that_blocks_a_secondary_is_named_with_its_removal),
        TEST(a_full_volume_and_one_that_cannot_grow_raise_alarms),
        TEST(conversions_and_sizes_are_announced),
        TEST(the_limit_of_a_role_is_named),
        TEST(a_comparison_has_one_event_when_it_ends),
        TEST(a_volume_that_waits_says_what_a_choice_risks),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
