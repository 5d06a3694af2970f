/* SPDX-License-Identifier: Apache-2.0
 * Planted bugs, for the simulator to find (./dev sim --mutants). Each is one bit. No source of the program knows of
 * them: the linker puts functions of this directory in front of the real ones.
 *
 * A mutant is worth its lines when the bug is one that somebody could write. These rules of the simulator are
 * meant to find them, though another may be first:
 *
 *   open             vote-unsynced, log-unsynced
 *   vote-lost        vote-forgotten, term-kept
 *   scrub-missed     scrub-skips-open, repair-needs-entry
 *   scrub-invented   scrub-reads-tail
 *   scrub-unusable   repair-unsynced, repair-unverified, repair-drops-tail, base-ignored
 *   scrub-forgot     repair-drops-vote
 *   store-invented   crc-off
 *   liveness         truncate-ignored
 *   claim            suffix-kept
 *   store-lost       install-without-reset
 *   diverged         snapshot-drops-last, restore-skipped, batch-half, clock-in-apply, chain-by-index
 *   stored           early-completion
 *   unverified       commit-unclamped
 *   commit-quorum    learner-commits
 *   election-quorum  learner-votes
 *   stale-read       read-unapplied
 *   forgotten        bar-ignored, silence-ignored, claim-unchecked
 *   loss-unnoticed   proof-ignored, proof-unsynced
 *   loss-silent      extent-forgotten
 *   not-repaired     better-log-ignored
 *   admitted         directory-ignored
 *   slow-failover    wait-fixed
 *   vote-split       vote-apart
 *   vote-rewritten   vote-again
 *   term-unasked     pre-vote-skipped
 *   state            resources-kept
 *   lent-twice       offer-freed, unless pool_follows_state sees the second offer before a framework does
 *   lent             offer-kept
 *   overcommitted    list-cut
 *   update-lost      update-dropped
 *   vanished         update-dropped
 *   started-twice    journal-unsynced
 *   too-many         all-at-once
 *   undrained        drain-skipped
 *   no-delay         delay-skipped
 *   gap              withdrawn-early
 *   sick-listed      health-ignored
 *   unsettled        deadline-ignored
 *   bad-kept         deadline-passes
 *   run-twice        run-repeated
 *   run-overlaps     queue-ignored
 *   lost-early       given-up-early
 *   not-awaited      first-takes-all
 *   run-missing      missed-untold, clock-believed
 *   run-early        clock-believed
 *   address-again    address-lowest
 *   view-stale       report-unseen
 *   data_stays       home-ignored, home-early, seal-unawaited
 *   one_writer       writers-overlap, lost-writer-ignored
 *
 *   one_exclusive_copy      lease-from-answer, lease-unconfirmed, lease-forgotten, lease-same-rates, lease-after-end,
 *                           lease-with-grace, lock-ignored, lock-with-agent, lock-with-service, restore-unawaited
 *
 *   false-tolerance         status-by-answer, tolerance-by-count, lag-in-entries, probe-skipped
 *   false-survival          survival-by-contact
 *   unsafe-change           change-by-contact
 *   false-healthy           hello-resets
 *   false-alarm             silence-fixed
 *   incident-missing        first-symptom-kept, gap-views-ignored
 *   incident-blames         observer-blamed, isolated-believed
 *   incident-duration       dated-when-recorded, quorum-loss-forgotten
 *   incident-repeats        flapping-repeated, symptoms-ungrouped
 *   incident-merges         losses-merged
 *
 *   needless-election       one-fast-enough
 *
 *   one_attempt_per_index   short-run-dropped
 *   success-invented        lost-succeeds
 *   too-early               index-unawaited, hold-ignored
 *   too-many                running-uncounted
 *   gang_is_whole           gang-runs-on
 *   eviction_is_no_failure  eviction-fails
 *   only_elastic_yields     all-elastic
 *   unfinished              waits-in-vain
 *
 *   agents_follow_schedule  schedule-unread
 *   down_runs_nothing       down-loses-nothing
 *   moves_gain_time         flees-anywhere
 *   vacates_in_time         window-unseen
 *
 *   pool_follows_state      freed-unseen, share-stale, offer-outlives, account-stale
 *   stock_is_total          reserve-doubled
 *   reserved_for_role       reserved-to-all
 *   volume_taken_once       volume-unchecked
 *   operation_told_once     status-unrepeated
 *   poorest_is_first        richer-first
 *   pool_rests_empty        expiry-unseen
 *   limit_is_never_passed   limit-unchecked
 *   offers_respect_limits   offer-uncut
 *   guarantees_stay_free    guarantee-lent
 *   planner_misses_nothing  reminder-lost, turn-missed */
#ifndef CONCLAVE_TESTS_MUTANT_H
#define CONCLAVE_TESTS_MUTANT_H

#include <stdint.h>

/* X(NAME, "name on the command line", "the bug") */
#define MUTANTS(X)                                                                                                     \
    X(VOTE_UNSYNCED, "vote-unsynced", "the vote file is written but not made durable")                                 \
    X(VOTE_FORGOTTEN, "vote-forgotten", "a start reads the term and forgets the vote")                                 \
    X(LOG_UNSYNCED, "log-unsynced", "groups of the log are written but not made durable")                              \
    X(CRC_OFF, "crc-off", "the checksum of a group is not looked at")                                                  \
    X(TRUNCATE_IGNORED, "truncate-ignored", "a start does not obey TRUNCATE records")                                  \
    X(SUFFIX_KEPT, "suffix-kept", "a conflicting suffix is cut in memory, not on disk")                                \
    X(RESET_SKIPPED, "install-without-reset", "an installed snapshot leaves the old log in place")                     \
    X(SNAPSHOT_EARLY, "snapshot-drops-last", "a snapshot lacks what is committed and not applied yet")                 \
    X(RESTORE_SKIPPED, "restore-skipped", "an installed snapshot does not reach the state")                            \
    X(BATCH_HALF, "batch-half", "a batch that is interrupted by the end of a slice is not finished")                   \
    X(EARLY_COMPLETION, "early-completion", "the leader counts its own entries before they are durable")               \
    X(COMMIT_UNCLAMPED, "commit-unclamped", "a follower commits more than the request verified")                       \
    X(LEARNER_COMMITS, "learner-commits", "a learner's answer counts as a voter's")                                    \
    X(LEARNER_VOTES, "learner-votes", "learners are asked for votes, and theirs count")                                \
    X(READ_UNAPPLIED, "read-unapplied", "a read is answered before its index is applied")                              \
    X(BAR_IGNORED, "bar-ignored", "a reinstalled node votes and campaigns at once")                                    \
    X(DIRECTORY_IGNORED, "directory-ignored", "a member is believed whatever directory it comes with")                 \
    X(WAIT_FIXED, "wait-fixed", "a candidate waits for votes for half a timeout, and never longer")                    \
    X(VOTE_APART, "vote-apart", "term and vote are stored one after the other")                                        \
    X(VOTE_AGAIN, "vote-again", "a voter stores its vote again for each repeated request")                             \
    X(PRE_VOTE_SKIPPED, "pre-vote-skipped", "a candidate that has lost raises its term without a pre-vote")            \
    X(ONE_FAST_ENOUGH, "one-fast-enough", "a slow leader hands over if a single voter is fast")                        \
    X(CLOCK_IN_APPLY, "clock-in-apply", "apply looks at the machine's clock")                                          \
    X(USED_KEPT, "resources-kept", "a framework's share is not reduced when a task ends")                              \
    X(OFFER_FREED, "offer-freed", "an offer is given back while its ACCEPT is in the log")                             \
    X(OFFER_KEPT, "offer-kept", "the offer of an ACCEPT that launched nothing is never given back")                    \
    X(LIST_CUT, "list-cut", "a part of an agent's list of tasks is merged as if it were the whole")                    \
    X(UPDATE_DROPPED, "update-dropped", "an agent forgets an update when it is sent, not when it is acknowledged")     \
    X(JOURNAL_UNSYNCED, "journal-unsynced", "an agent starts a task before its journal is on disk")                    \
    X(FREED_UNSEEN, "freed-unseen", "the pool does not hear that a task has ended")                                    \
    X(SHARE_STALE, "share-stale", "a share is not computed anew when a task starts or ends")                           \
    X(RICHER_FIRST, "richer-first", "the second leaf of the tree is asked before the first")                           \
    X(EXPIRY_UNSEEN, "expiry-unseen", "the end of a refusal wakes no agent")                                           \
    X(OFFER_OUTLIVES, "offer-outlives", "the offers of an agent stay when its link ends")                              \
    X(LIMIT_UNCHECKED, "limit-unchecked", "apply trusts that an offer is within the limit of its role")                \
    X(OFFER_UNCUT, "offer-uncut", "a role below its limit is offered a whole machine")                                 \
    X(GUARANTEE_LENT, "guarantee-lent", "an offer is not cut to what the guarantees of others leave")                  \
    X(ACCOUNT_STALE, "account-stale", "a role's account misses the tasks that start and end")                          \
    X(REMINDER_LOST, "reminder-lost", "the planner does not look at a slot again when its time has come")              \
    X(TURN_MISSED, "turn-missed", "the planner forgets the slots that wait for their turn")                            \
    X(SCHEDULE_UNREAD, "schedule-unread", "an agent that registers is not looked up in the schedule")                  \
    X(DOWN_LOSES_NOTHING, "down-loses-nothing", "the tasks of a machine that goes down still count as alive")          \
    X(FLEES_ANYWHERE, "flees-anywhere", "a copy leaves a machine for one whose window is no later")                    \
    X(WINDOW_UNSEEN, "window-unseen", "the leader does not notice that a window is near")                              \
    X(RESERVED_TO_ALL, "reserved-to-all", "what is reserved is offered to every role")                                 \
    X(RESERVE_DOUBLED, "reserve-doubled", "a RESERVE is applied twice if there is room")                               \
    X(VOLUME_UNCHECKED, "volume-unchecked", "a persistent volume that a task has still counts as free")                \
    X(STATUS_UNREPEATED, "status-unrepeated", "a new stream is not told the operations that are not acknowledged")     \
    X(ALL_AT_ONCE, "all-at-once", "an update replaces all copies at the same time")                                    \
    X(DRAIN_SKIPPED, "drain-skipped", "a copy is killed in the moment in which it leaves discovery")                   \
    X(DELAY_SKIPPED, "delay-skipped", "a copy that has failed is launched again at once")                              \
    X(WITHDRAWN_EARLY, "withdrawn-early", "the old copy goes when the new one is launched")                            \
    X(HEALTH_IGNORED, "health-ignored", "a copy that runs counts as healthy")                                          \
    X(DEADLINE_IGNORED, "deadline-ignored", "an update waits for its new copy for ever")                               \
    X(DEADLINE_PASSES, "deadline-passes", "a copy that misses its deadline counts as replaced")                        \
    X(RUN_REPEATED, "run-repeated", "a run that is lost or fails is started again")                                    \
    X(QUEUE_IGNORED, "queue-ignored", "a run does not wait for the one before it")                                     \
    X(GIVEN_UP_EARLY, "given-up-early", "an unreachable copy is lost before it has a replacement")                     \
    X(FIRST_TAKES_ALL, "first-takes-all", "the first machine that returns replaces the copies of the others")          \
    X(MISSED_UNTOLD, "missed-untold", "runs that were missed are not counted")                                         \
    X(CLOCK_BELIEVED, "clock-believed", "the leader starts runs by its own clock alone")                               \
    X(ADDRESS_LOWEST, "address-lowest", "a copy gets the lowest free address, and not the next in turn")               \
    X(REPORT_UNSEEN, "report-unseen", "the views of networks do not follow what happens to tasks")                     \
    X(OLD_RUN_COUNTS, "old-run-counts", "a new release takes the migration of an earlier one for its own")             \
    X(FAILED_RUN_COUNTS, "failed-run-counts", "a migration that has failed counts as completed")                       \
    X(HEALTH_UNAWAITED, "health-unawaited", "service_healthy is met by any service")                                   \
    X(ROLLBACK_PARTIAL, "rollback-partial", "a stack rollback skips one service")                                      \
    X(ROLLBACK_MIGRATES, "rollback-migrates", "a stack rollback runs the old migration again")                         \
    X(ROLLBACK_SILENT, "rollback-silent", "a stack rollback does not name a service that it keeps")                    \
    X(ROLLBACK_LEAVES_NEW, "rollback-leaves-new", "a stack rollback keeps a service that was added later")             \
    X(ATOMIC_FORGOTTEN, "atomic-forgotten", "a failed atomic deployment is not rolled back")                           \
    X(TICKET_IGNORED, "ticket-ignored", "an older deployment overwrites a later one")                                  \
    X(RESTORE_EARLY, "restore-early", "a restore ends before its agents have installed the data")                      \
    X(RESTORE_UNHELD, "restore-unheld", "tasks launch on a volume while its data is replaced")                         \
    X(TRASH_BYPASSED, "trash-bypassed", "a removal without purge deletes the data")                                    \
    X(EXPIRY_EARLY, "expiry-early", "restore points expire at once")                                                   \
    X(TRASH_UNAWAITED, "trash-unawaited", "a rollback ignores volumes on their way to the trash")                      \
    X(RELEASE_KEPT, "release-kept", "the undone release restarts on the restored data")                                \
    X(RESTIC_UNLEASED, "restic-unleased", "an agent lets restic run after its lease has expired")                      \
    X(UNLOCK_SKIPPED, "unlock-skipped", "the lock of a dead restic is never removed")                                  \
    X(PRUNE_TOO_MUCH, "prune-too-much", "a prune deletes a backup that the state lists")                               \
    X(ABSENT_OMITTED, "absent-omitted", "a manifest omits the volumes of an absent machine")                           \
    X(FAILURE_UNREPORTED, "failure-unreported", "a backup run succeeds although a volume has failed")                  \
    X(LIVE_RECOVERED, "live-recovered", "a backup replaces the volume of a live machine")                              \
    X(RETURN_DISCARDS, "return-discards", "a returning machine removes its recovered volumes")                         \
    X(RESTART_HELD, "restart-held", "a copy that has ended waits again for what it depends on")                        \
    X(INDEX_UNAWAITED, "index-unawaited", "a task does not wait for its index in the earlier batch")                   \
    X(HOLD_IGNORED, "hold-ignored", "a batch that is held goes on launching")                                          \
    X(RUNNING_UNCOUNTED, "running-uncounted", "max_running bounds each launch, and not what runs")                     \
    X(WAITS_IN_VAIN, "waits-in-vain", "a batch waits for ever for one that has failed")                                \
    X(LOST_SUCCEEDS, "lost-succeeds", "an attempt that is lost counts as done")                                        \
    X(SHORT_RUN_DROPPED, "short-run-dropped", "a task that ends before it was seen running counts as not started")     \
    X(ALL_ELASTIC, "all-elastic", "the pool takes every batch for an elastic one")                                     \
    X(EVICTION_FAILS, "eviction-fails", "an evicted attempt counts as a failure")                                      \
    X(GANG_RUNS_ON, "gang-runs-on", "the other members of a broken gang are not killed")                               \
    X(LEASE_FROM_ANSWER, "lease-from-answer", "an agent counts a lease from its arrival")                              \
    X(LEASE_UNCONFIRMED, "lease-unconfirmed", "a leader grants leases without asking a majority")                      \
    X(LEASE_FORGOTTEN, "lease-forgotten", "a new leader takes it that no lease was granted before")                    \
    X(LEASE_SAME_RATES, "lease-same-rates", "the wait for a lease allows for no difference of clocks")                 \
    X(LEASE_AFTER_END, "lease-after-end", "a lease is granted although its end is proposed")                           \
    X(LEASE_WITH_GRACE, "lease-with-grace", "at the end of a lease the shim only sends the stop signal")               \
    X(LOCK_IGNORED, "lock-ignored", "a copy is launched while its lock is held")                                       \
    X(LOCK_WITH_AGENT, "lock-with-agent", "the locks of a forgotten agent are free at once")                           \
    X(LOCK_WITH_SERVICE, "lock-with-service", "the locks of a removed service are free at once")                       \
    X(RESTORE_UNAWAITED, "restore-unawaited", "a restored cluster starts exclusive copies at once")                    \
    X(STATUS_BY_ANSWER, "status-by-answer", "status counts a master that answers, whatever it can receive")            \
    X(TOLERANCE_BY_COUNT, "tolerance-by-count", "status and upgrade check ignore the links between followers")         \
    X(SURVIVAL_BY_CONTACT, "survival-by-contact", "doctor --survives counts every master heard within 5 s")            \
    X(CHANGE_BY_CONTACT, "change-by-contact", "a membership change counts every master heard recently")                \
    X(LAG_IN_ENTRIES, "lag-in-entries", "a master that stores nothing counts until it lacks 10,000 entries")           \
    X(HELLO_RESETS, "hello-resets", "each Hello erases an agent's history of failures")                                \
    X(FIRST_SYMPTOM_KEPT, "first-symptom-kept", "an incident keeps the cause that was seen first")                     \
    X(OBSERVER_BLAMED, "observer-blamed", "a master's fault is recorded for the leader")                               \
    X(DATED_WHEN_RECORDED, "dated-when-recorded", "an incident starts and ends when that is recorded")                 \
    X(FLAPPING_REPEATED, "flapping-repeated", "each recurrence of a problem gets a new entry")                         \
    X(QUORUM_LOSS_FORGOTTEN, "quorum-loss-forgotten", "a new leader does not record a lost quorum")                    \
    X(SYMPTOMS_UNGROUPED, "symptoms-ungrouped", "each symptom of a fault is a separate incident")                      \
    X(GAP_VIEWS_IGNORED, "gap-views-ignored", "a new leader ignores who was missing without a quorum")                 \
    X(ISOLATED_BELIEVED, "isolated-believed", "a master that was cut off is believed about the others")                \
    X(LOSSES_MERGED, "losses-merged", "a master's entry continues across unrelated quorum losses")                     \
    X(PROBE_SKIPPED, "probe-skipped", "idle masters exchange only small messages")                                     \
    X(SILENCE_FIXED, "silence-fixed", "the silence limit of masters is two election timeouts at any distance")         \
    X(ROOM_ASSUMED, "room-assumed", "the failover alarm assumes that a full machine has room")                         \
    X(VOLUME_ASSUMED, "volume-assumed", "the failover alarm assumes that every volume can fail over")                  \
    X(IMAGE_ASSUMED, "image-assumed", "the failover alarm assumes that every machine has the image")                   \
    X(FIRST_SYNC_PROTECTS, "first-sync-protects", "a stack counts as protected during its first sync")                 \
    X(FIRST_SYNC_PAGES, "first-sync-pages", "the first sync of a volume fires the failover alarm")                     \
    X(RISK_ONLY_NOTED, "risk-only-noted", "a lasting risk never becomes a problem")                                    \
    X(SLOW_IS_DEAD, "slow-is-dead", "only complete messages count as signs of life between masters")                   \
    X(ENTRIES_REPEATED, "entries-repeated", "a follower that catches up is sent every entry twice")                    \
    X(FLOOD_ADMITTED, "flood-admitted", "every client request enters the proposal queue at once")                      \
    X(ZONES_IGNORED, "zones-ignored", "voters are chosen without regard to zones")                                     \
    X(ZONE_GUESSED, "zone-guessed", "an unknown zone counts as a separate zone")                                       \
    X(STEADY_UNAWAITED, "steady-unawaited", "a zone gets its vote back as soon as it returns")                         \
    X(FAILURE_UNAWAITED, "failure-unawaited", "a voter is replaced as soon as it fails")                               \
    X(PIN_IGNORED, "pin-ignored", "the leader demotes a voter that an operator has promoted")                          \
    X(DEMOTION_IGNORED, "demotion-ignored", "the leader promotes a master that an operator has demoted")               \
    X(OFF_IGNORED, "off-ignored", "a voter_replace_ms of 0 means at once")                                             \
    X(HEALTHY_DEMOTED_FIRST, "healthy-demoted-first", "a healthy voter is demoted before its successor votes")         \
    X(LEADER_STAYS, "leader-stays", "a leader tries to demote itself without a transfer")                              \
    X(ONE_FAILURE_ONLY, "one-failure-only", "no voter is replaced while two have failed")                              \
    X(REMOVAL_UNSEEN, "removal-unseen", "a removal never lowers the intended number of voters")                        \
    X(FATAL_ZONE_UNTOLD, "fatal-zone-untold", "a zone that was made fatal raises no alarm")                            \
    X(SCRUB_SKIPS_OPEN, "scrub-skips-open", "scrubbing does not verify the groups of the open segment")                \
    X(SCRUB_READS_TAIL, "scrub-reads-tail", "scrubbing verifies a segment beyond its durable end")                     \
    X(REPAIR_UNSYNCED, "repair-unsynced", "a replacement file is renamed without a sync")                              \
    X(REPAIR_UNVERIFIED, "repair-unverified", "a replacement file is not read back")                                   \
    X(REPAIR_DROPS_TAIL, "repair-drops-tail", "the entries after the snapshot are not rewritten")                      \
    X(REPAIR_DROPS_VOTE, "repair-drops-vote", "a rewritten vote file has the term but no vote")                        \
    X(REPAIR_NEEDS_ENTRY, "repair-needs-entry", "a repair waits for the next regular snapshot")                        \
    X(PROOF_IGNORED, "proof-ignored", "a start does not compare the log with its proof")                               \
    X(PROOF_UNSYNCED, "proof-unsynced", "the proof of the log's length is not synced")                                 \
    X(TERM_KEPT, "term-kept", "a reinstalled node stays in the term of its lost acknowledgments")                      \
    X(EXTENT_FORGOTTEN, "extent-forgotten", "a damaged node does not report how far its log reached")                  \
    X(SILENCE_IGNORED, "silence-ignored", "a candidate does not wait for every voter's report")                        \
    X(BETTER_LOG_IGNORED, "better-log-ignored", "a candidate does not compare its log with the others")                \
    X(CLAIM_UNCHECKED, "claim-unchecked", "a damaged node votes for any candidate")                                    \
    X(CHAIN_BY_INDEX, "chain-by-index", "entries are adopted by index, without matching terms")                        \
    X(BASE_IGNORED, "base-ignored", "a start reads the segments that a repair has replaced")                           \
    X(QUORUM_UNCHECKED, "quorum-unchecked", "a roll takes a voter whatever the health of the others")                  \
    X(MASTERS_TOGETHER, "masters-together", "a wave has the hosts of two masters")                                     \
    X(REPLICAS_UNCHECKED, "replicas-unchecked", "a roll takes a host whatever the state of its volumes")               \
    X(ORDER_UNCHECKED, "order-unchecked", "the hazards are not checked again before an order")                         \
    X(REPORT_ONLY_IGNORED, "report-only-ignored", "a host starts a step that it should only report on")                \
    X(COPIES_UNCHECKED, "copies-unchecked", "a wave is chosen without regard to its services")                         \
    X(LINKS_ASSUMED, "links-assumed", "a copy counts as ready although its agent is not connected")                    \
    X(ABSENCE_IS_FAILURE, "absence-is-failure", "a roll ignores a service that lacks a copy only because of a host")   \
    X(RECOVERY_UNNOTICED, "recovery-unnoticed", "a roll keeps ignoring a broken service after it has recovered")       \
    X(STOP_UNCHECKED, "stop-unchecked", "the copies are not counted again after the drain")                            \
    X(DRAIN_UNAWAITED, "drain-unawaited", "tasks are stopped before their replacements run")                           \
    X(RECOVERY_UNAWAITED, "recovery-unawaited", "a wave ends before its services have recovered")                      \
    X(RETURN_UNAWAITED, "return-unawaited", "a wave ends although its host is not responding")                         \
    X(ZONES_MIXED, "zones-mixed", "a wave has workers of several zones")                                               \
    X(FIRST_WAVE_WIDE, "first-wave-wide", "the first wave has several hosts")                                          \
    X(LEADERSHIP_KEPT, "leadership-kept", "the leader restarts its own host")                                          \
    X(VOTERS_UNGUARDED, "voters-unguarded", "a voter can be demoted while another one is held")                        \
    X(CHECK_SKIPPED, "check-skipped", "a roll begins without checking its hosts")                                      \
    X(FAILURE_IGNORED, "failure-ignored", "a failed step does not halt the operation")                                 \
    X(ID_PER_TERM, "id-per-term", "each leader gives the same step a new ID")                                          \
    X(SUCCESS_FORGOTTEN, "success-forgotten", "a resume repeats the command where it has succeeded")                   \
    X(BLIND_CONFIRMATION, "blind-confirmation", "a new version is confirmed although it does not work")                \
    X(PAUSE_IGNORED, "pause-ignored", "a pause has no effect while hosts are held")                                    \
    X(CANCEL_IGNORED, "cancel-ignored", "a cancel has no effect while hosts are held")                                 \
    X(DRAIN_LEFT, "drain-left", "a released host stays drained")                                                       \
    X(STALE_STEP_APPLIED, "stale-step-applied", "apply takes a step with an old number")                               \
    X(LATE_HOLD_APPLIED, "late-hold-applied", "apply lets a pausing operation take further hosts")                     \
    X(LAST_REPLICA_APPLIED, "last-replica-applied", "apply lets a step stop every replica of a volume")                \
    X(SECOND_OP_BEGINS, "second-op-begins", "apply starts an operation beside a running one")                          \
    X(LOSSES_UNASKED, "losses-unasked", "a host removal does not ask about new losses")                                \
    X(REMOVAL_FORCED, "removal-forced", "a host removal takes a vote without the membership guard")                    \
    X(HOME_IGNORED, "home-ignored", "a copy starts on any machine, wherever its volume is")                            \
    X(HOME_EARLY, "home-early", "a move changes the home before the copy is whole")                                    \
    X(SEAL_UNAWAITED, "seal-unawaited", "a moved volume is used while its old directory could still launch")           \
    X(WRITERS_OVERLAP, "writers-overlap", "an update starts the new writer before the old one has ended")              \
    X(LOST_WRITER_IGNORED, "lost-writer-ignored", "a writer starts beside a lost one that has come back")

enum mutant {
    MUTANT_NONE,
#define MUTANT_ENUM(name, text, bug) MUTANT_##name,
    MUTANTS(MUTANT_ENUM)
#undef MUTANT_ENUM
        MUTANT_COUNT
};

extern enum mutant mutant_planted; /* a run has at most one */
#define MUTANT(name) (mutant_planted == MUTANT_##name)

#endif
