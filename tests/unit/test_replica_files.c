/* SPDX-License-Identifier: Apache-2.0
 * What an agent reads of one side of a replicated volume: the kernel's status, and its own note. */
#include "../lib/cmocka_all.h"

#include <stdio.h>

#include "agent/replicas/drbd_status.h"
#include "agent/replicas/metadata.h"

#define HEAD     "version: 8.4.11 (api:1/proto:86-101)\nsrcversion: 0123456789ABCDEF0123456 \n\n"
#define COUNTERS "    ns:1 nr:0 dw:0 dr:1 al:0 bm:0 lo:0 pe:0 ua:0 ap:0 ep:1 wo:f oos:"

static const char STATUS[] =
    HEAD " 9: cs:Connected ro:Secondary/Primary ds:UpToDate/UpToDate C r-----\n" COUNTERS "0\n\n"
         "30900: cs:SyncSource ro:Primary/Secondary ds:UpToDate/Inconsistent C r-----\n" COUNTERS "2048\n"
         "\t[=>..................] sync'ed: 12.5% (2048/2340)K\n\tfinish: 0:00:01 speed: 1,024 (1,024) K/sec\n"
         "30901: cs:StandAlone ro:Primary/Unknown ds:UpToDate/DUnknown   s-----\n" COUNTERS "4\n"
         "30902: cs:Unconfigured\n"
         "30903: cs:VerifyS ro:Primary/Secondary ds:UpToDate/UpToDate C r----s\n" COUNTERS "0\n"
         "\t[>....................] verified:  3.0% (64/65)K\n";

static struct side_facts facts_of(const char *text, uint32_t minor) {
    struct side_facts f;
    assert_true(drbd_status_read(text, minor, &f));
    return f;
}

static struct side_facts facts_in(const char *connection, const char *disk) {
    char text[512];
    (void)snprintf(text, sizeof text, HEAD " 1: cs:%s ro:Secondary/Unknown ds:%s/DUnknown C r-----\n" COUNTERS "0\n",
                   connection, disk);
    return facts_of(text, 1);
}

static void each_minor_has_its_own_facts(void **unused) {
    (void)unused;
    struct side_facts f = facts_of(STATUS, 30900);
    assert_true(f.exists && f.primary && !f.peer_primary && f.resyncing && !f.verifying && !f.suspended);
    assert_true(f.link == LINK_CONNECTED && f.disk == DISK_UP_TO_DATE && f.peer_disk == DISK_INCONSISTENT);
    assert_true(f.percent == 12 && f.out_of_sync == 2048 << 10);
    f = facts_of(STATUS, 30901);
    assert_true(f.suspended && f.link == LINK_STANDALONE && f.peer_disk == DISK_UNKNOWN && f.percent == 0);
    f = facts_of(STATUS, 30902);
    assert_true(f.exists && f.disk == DISK_DISKLESS && f.link == LINK_STANDALONE && !f.primary);
    f = facts_of(STATUS, 30903);
    assert_true(f.verifying && !f.resyncing && !f.suspended && f.percent == 3);
    f = facts_of(STATUS, 9);
    assert_true(f.peer_primary && !f.primary && !f.resyncing);
    assert_false(facts_of(STATUS, 900).exists || facts_of(STATUS, 3090).exists || facts_of("", 9).exists);
    assert_int_equal(facts_of(STATUS, 900).disk, DISK_DISKLESS);
}

static void only_a_link_that_carries_writes_is_connected(void **unused) {
    (void)unused;
    const char *const listening[] = {"Disconnecting", "Unconnected", "Timeout",      "BrokenPipe",    "NetworkFailure",
                                     "ProtocolError", "TearDown",    "WFConnection", "WFReportParams"};
    const char *const resyncing[] = {"StartingSyncS", "StartingSyncT", "WFBitMapS",   "WFBitMapT",  "WFSyncUUID",
                                     "SyncSource",    "SyncTarget",    "PausedSyncS", "PausedSyncT"};
    for (size_t i = 0; i < sizeof listening / sizeof *listening; i++)
        assert_int_equal(facts_in(listening[i], "UpToDate").link, LINK_CONNECTING);
    for (size_t i = 0; i < sizeof resyncing / sizeof *resyncing; i++) {
        struct side_facts f = facts_in(resyncing[i], "UpToDate");
        assert_true(f.link == LINK_CONNECTED && f.resyncing);
    }
    assert_int_equal(facts_in("Connected", "Failed").disk, DISK_DISKLESS);
    assert_int_equal(facts_in("Connected", "Negotiating").disk, DISK_UNKNOWN);
    assert_int_equal(facts_in("Connected", "Outdated").disk, DISK_OUTDATED);
}

static void a_status_that_is_cut_or_strange_tells_nothing(void **unused) {
    struct side_facts f;
    (void)unused;
    assert_false(drbd_status_read(HEAD " 1: cs:Conn", 1, &f));
    assert_false(drbd_status_read(HEAD " 1: cs:Connected ro:Primary/Secondary ds:UpToDate/UpToDate C r-----\n", 1, &f));
    assert_false(
        drbd_status_read(" 1: cs:Connected ro:Primary/Secondary ds:Fine/Fine C r-----\n" COUNTERS "0\n", 1, &f));
    assert_true(drbd_status_is_known(STATUS));
    assert_false(drbd_status_is_known("version: 9.2.5 (api:2/proto:86-122)\n") || drbd_status_is_known(""));
}

static void drbd_9_names_its_real_version_after_core(void **unused) {
    static const char status[] = "version: 8.4.11 (api:1/proto:86-124) (compat 8.4) core: 9.3.1\nsrcversion: 01\n";
    (void)unused;
    assert_true(drbd_status_is_known(status));
    assert_int_equal(drbd_status_core_version(status), 903);
    assert_int_equal(drbd_status_core_version(STATUS), 0);
}

struct resync_run {
    struct resync_rate rate;
    struct write_totals totals;
    uint64_t now_ms, resynced_kb;
};

/* A write takes `usual_us` on an idle link, and waits for as much of the time as the resync occupies the link. Returns
 * the mean latency of the run. */
static uint64_t resync_run(struct resync_run *r, enum resync_phase phase, uint32_t link_kb, uint64_t usual_us,
                           unsigned seconds) {
    const struct write_totals before = r->totals;
    r->resynced_kb = 0;
    for (unsigned i = 0; i < seconds; i++) {
        const uint32_t used_kb = r->rate.kb < link_kb ? r->rate.kb : link_kb;
        const uint64_t latency_us = used_kb < link_kb ? usual_us * link_kb / (link_kb - used_kb) : 200000;
        r->resynced_kb += used_kb;
        r->totals.count += usual_us ? 20 : 0;
        r->totals.ms += usual_us ? (uint32_t)(20 * latency_us / 1000) : 0;
        resync_rate_update(&r->rate, phase, r->totals, r->now_ms += RESYNC_SAMPLE_MS);
    }
    return usual_us ? (r->totals.ms - before.ms) * UINT64_C(1000) / (r->totals.count - before.count) : 0;
}

static void a_resync_takes_the_share_of_any_link_that_keeps_writes_fast(void **unused) {
    (void)unused;
    for (uint32_t link_kb = 6000; link_kb < 400000; link_kb = link_kb * 3 / 2) {
        struct resync_run r = {.totals.ms = UINT32_MAX - 5000};
        if (link_kb % 4) (void)resync_run(&r, RESYNC_COMPLETE, link_kb, 4000, 10);
        assert_in_range(resync_run(&r, RESYNC_RUNNING, link_kb, 4000, 120), 4000, 3 * 4000);
        assert_in_range(r.resynced_kb / 120, link_kb / 4, link_kb);

        (void)resync_run(&r, RESYNC_RUNNING, link_kb, 40000, 130); /* a slower workload must not starve the resync */
        (void)resync_run(&r, RESYNC_RUNNING, link_kb, 40000, 60);
        assert_in_range(r.resynced_kb / 60, link_kb / 4, link_kb);
        (void)resync_run(&r, RESYNC_RUNNING, link_kb, 0, 6);
        assert_int_equal(r.rate.kb, RESYNC_RATE_FULL_KB);
        (void)resync_run(&r, RESYNC_COMPLETE, link_kb, 0, 1);
        assert_int_equal(r.rate.kb, 0);
    }
}

/* Its names are the longest that there are. */
static void metadata_make(uint64_t epoch, struct replica_metadata *ret, uint8_t slot[METADATA_SLOT_BYTES]) {
    struct replica_view *view = &ret->order.view;
    memset(ret, 0, sizeof *ret);
    memset(view->role, 'r', ID_BYTES_MAX);
    memset(view->name, 'n', VOLUME_NAME_MAX);
    view->primary[0] = 1, view->secondary[0] = 2, view->mark[0] = 3;
    view->epoch = epoch, view->size = REPLICA_BYTES_MOST, view->stage = STAGE_READY;
    memcpy(&ret->linked, &ret->order, sizeof ret->linked);
    ret->linked.peer_port = 30907, ret->number = 30900, ret->key[15] = 9;
    ret->sole_source = ret->filled = ret->ahead = ret->salvageable = ret->stopped_cleanly = ret->checksums =
        ret->peer_rotates_key = true;
    ret->trust = TRUST_ROLLED_BACK;
    ret->linked_session = 11;
    ret->proven_session = 13;
    ret->clean_key = 17;
    ret->chosen = 7, ret->file_system_bytes = 1 << 30;
    metadata_encode(ret, "boot", slot);
}

static void metadata_tell_whether_the_host_has_rebooted(void **unused) {
    uint8_t slot[METADATA_SLOT_BYTES];
    struct replica_metadata metadata, read;
    bool rebooted;
    (void)unused;
    metadata_make(5, &metadata, slot);
    assert_true(metadata_decode(slot, sizeof slot, "boot", &read, &rebooted) && !rebooted);
    assert_memory_equal(&read, &metadata, sizeof metadata);
    assert_true(metadata_decode(slot, sizeof slot, "next boot", &read, &rebooted) && rebooted);
    metadata_encode(&metadata, "", slot);
    assert_true(metadata_decode(slot, sizeof slot, "", &read, &rebooted) && rebooted);
}

static void a_damaged_heartbeat_is_rejected(void **unused) {
    const struct heartbeat_record record = {{1, 2}, {3, 4}, {5, 6}, {7}};
    struct heartbeat_record read;
    uint8_t file[HEARTBEAT_FILE_BYTES];
    (void)unused;
    heartbeat_encode(&record, file);
    assert_true(heartbeat_decode(file, sizeof file, &read));
    assert_memory_equal(&read, &record, sizeof record);
    assert_false(heartbeat_decode(file, sizeof file - 1, &read));
    file[20] ^= 1;
    assert_false(heartbeat_decode(file, sizeof file, &read));
}

static void destructive_actions_have_preconditions(void **unused) {
    const uint8_t primary[16] = {1}, secondary[16] = {2};
    const struct side_facts facts = {.exists = true, .disk = DISK_CONSISTENT};
    struct replica_metadata m = {.order.view = {.primary = {1}, .secondary = {2}, .stage = STAGE_READY},
                                 .trust = TRUST_COMPLETE};
    (void)unused;
    m.linked = m.order;
    assert_null(side_violation(ACT_PROMOTE_ALONE, &m, primary, &facts));
    assert_null(side_violation(ACT_WIPE, &m, secondary, &facts));
    assert_non_null(side_violation(ACT_PROMOTE, &m, secondary, &facts));
    assert_non_null(side_violation(ACT_WIPE, &m, primary, &facts));
    assert_non_null(side_violation(ACT_FILL, &m, primary, &facts));
    assert_non_null(side_violation(ACT_INVALIDATE, &m, secondary, &facts));
    m.trust = TRUST_ROLLED_BACK;
    assert_non_null(side_violation(ACT_PROMOTE_ALONE, &m, primary, &facts));
    assert_non_null(side_violation(ACT_INVALIDATE, &m, primary, &facts));
    assert_non_null(side_violation(ACT_CONNECT, &m, secondary, &facts));
    m.trust = TRUST_COMPLETE;
    m.order.view.current = true;
    assert_non_null(side_violation(ACT_RESUME, &m, primary, &facts));
    assert_non_null(side_violation(ACT_WIPE, &m, secondary, &facts));
    assert_non_null(side_violation(ACT_CONNECT, &m, secondary, &facts)); /* it was configured to discard */
}

static void the_second_slot_counts_only_if_the_first_is_torn(void **unused) {
    uint8_t file[METADATA_FILE_BYTES];
    struct replica_metadata metadata;
    (void)unused;
    metadata_make(6, &metadata, file);
    metadata_make(5, &metadata, file + METADATA_SLOT_BYTES);
    assert_true(metadata_decode(file, sizeof file, "boot", &metadata, &(bool){0}) && metadata.order.view.epoch == 6);
    file[600] ^= 1;
    assert_true(metadata_decode(file, sizeof file, "boot", &metadata, &(bool){0}) && metadata.order.view.epoch == 5);
    file[METADATA_SLOT_BYTES + 600] ^= 1;
    assert_false(metadata_decode(file, sizeof file, "boot", &metadata, &(bool){0}));
}

int main(void) {
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(each_minor_has_its_own_facts),
        cmocka_unit_test(only_a_link_that_carries_writes_is_connected),
        cmocka_unit_test(a_status_that_is_cut_or_strange_tells_nothing),
        cmocka_unit_test(drbd_9_names_its_real_version_after_core),
        cmocka_unit_test(a_resync_takes_the_share_of_any_link_that_keeps_writes_fast),
        cmocka_unit_test(metadata_tell_whether_the_host_has_rebooted),
        cmocka_unit_test(a_damaged_heartbeat_is_rejected),
        cmocka_unit_test(destructive_actions_have_preconditions),
        cmocka_unit_test(the_second_slot_counts_only_if_the_first_is_torn),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
