/* SPDX-License-Identifier: Apache-2.0
 * conclave recover plan reads the directories of the surviving masters and writes a plan of what `apply` will do. It
 * changes nothing else. */
#include <errno.h>
#include <fcntl.h>
#include <inttypes.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <unistd.h>

#include "base/clock.h"
#include "base/hex.h"
#include "cli/term/interrupt.h"
#include "cli/backup/incarnation.h"
#include "cli/backup/plan_file.h"
#include "cli/term/print.h"
#include "cli/backup/survivor.h"

struct planning {
    const char *dirs[PLAN_DIRECTORIES_MAX];
    size_t n;
    struct survivor survivors[PLAN_DIRECTORIES_MAX];
    size_t chosen;
    struct archive before; /* the old members */
    uint32_t wanted;       /* number of the new incarnation; 0: from the clock */
    uint64_t last_wall_ms; /* of the newest command that is known */
    struct incarnation next;
    char hash[33], cluster[33];
    /* the message and what it points to */
    Conclave__Tools__RecoverPlan plan;
    Conclave__Tools__PlanDirectory directories[PLAN_DIRECTORIES_MAX], *directory_pointers[PLAN_DIRECTORIES_MAX];
    Conclave__Tools__PlanMember members[PLAN_DIRECTORIES_MAX], *member_pointers[PLAN_DIRECTORIES_MAX];
    Conclave__Tools__PlanMember old[ARCHIVE_MEMBERS_MAX], *old_pointers[ARCHIVE_MEMBERS_MAX];
};

/* Compares as an election does: the higher last term wins, then the longer log. */
static bool better(const struct survivor *a, const struct survivor *b) {
    return a->last_term != b->last_term ? a->last_term > b->last_term : a->last > b->last;
}

static int survivors_read(struct planning *p, struct err *err) {
    for (size_t i = 0; i < p->n; i++) {
        struct survivor *s = &p->survivors[i];
        int rc = survivor_read(p->dirs[i], s, err);
        if (rc) return rc;
        for (size_t k = 0; k < i; k++) {
            const struct survivor *other = &p->survivors[k];
            if (memcmp(other->identity.cluster_id, s->identity.cluster_id, 16) != 0)
                return err_set(err, ERR_INVALID, "%.90s and %.90s belong to different clusters", other->dir, s->dir);
            if (other->identity.node_id == s->identity.node_id)
                return err_set(err, ERR_INVALID, "%.90s and %.90s belong to the same node: specify only one of them",
                               other->dir, s->dir);
        }
        if (better(s, &p->survivors[p->chosen])) p->chosen = i;
    }
    return 0;
}

static const struct archive_member *old_member(const struct planning *p, uint64_t id) {
    for (unsigned i = 0; i < p->before.member_count; i++)
        if (p->before.members[i].id == id) return &p->before.members[i];
    return NULL;
}

/* Refuses a majority of the voters, because it can simply run and loses nothing. */
static int survivors_judge(const struct planning *p, struct err *err) {
    unsigned voters = 0, here = 0;
    for (unsigned i = 0; i < p->before.member_count; i++)
        voters += p->before.members[i].voter;
    for (size_t i = 0; i < p->n; i++) {
        const struct archive_member *m = old_member(p, p->survivors[i].identity.node_id);
        if (!m)
            return err_set(err, ERR_INVALID,
                           "master %" PRIu64 " was already removed from the cluster: omit its directory",
                           p->survivors[i].identity.node_id);
        here += m->voter && !p->survivors[i].non_voting;
    }
    if (here <= voters / 2) return 0;
    return err_set(err, ERR_EXISTS,
                   "no recovery is needed because these %u of %u voters form a majority: start them, and replace the "
                   "others with conclave members replace",
                   here, voters);
}

static int state_read(struct planning *p, struct err *err) {
    struct log_source *source = NULL;
    struct replay replay = {0};
    int rc = survivor_replay(p->survivors[p->chosen].dir, &source, &replay, err);
    if (rc) return rc;
    p->before = replay.before;
    p->last_wall_ms = replay.last_wall_ms ? replay.last_wall_ms : state_leader(replay.state)->wall_ms;
    hash128_hex(state_hash(replay.state), p->hash);
    uint64_t term = replay.term;
    for (size_t i = 0; i < p->n; i++)
        if (p->survivors[i].term > term) term = p->survivors[i].term;
    uint32_t number = p->wanted ? p->wanted : state_incarnation_after(state_incarnation(replay.state), clock_wall_ms());
    rc = incarnation_next(replay.state, replay.index, term, number, &p->next, err);
    replay.before = (struct archive){0};
    replay_done(&replay);
    log_source_close(source);
    return rc == 0 ? survivors_judge(p, err) : rc;
}

static void plan_make(struct planning *p) {
    const struct survivor *chosen = &p->survivors[p->chosen];
    Conclave__Tools__RecoverPlan *m = &p->plan;
    *m = (Conclave__Tools__RecoverPlan)CONCLAVE__TOOLS__RECOVER_PLAN__INIT;
    hex16_text(chosen->identity.cluster_id, p->cluster);
    m->format = (char *)(uintptr_t)PLAN_FORMAT;
    m->version = PLAN_VERSION;
    m->cluster_id = p->cluster;
    m->created_wall_ms = clock_wall_ms();
    m->chosen = chosen->identity.node_id;
    m->last = chosen->last;
    m->last_term = chosen->last_term;
    m->state_hash = p->hash;
    m->incarnation = p->next.number;
    m->index = p->next.index;
    m->term = p->next.term;
    m->directories = p->directory_pointers;
    m->members = p->member_pointers;
    m->before = p->old_pointers;
    for (size_t i = 0; i < p->n; i++) {
        struct survivor *s = &p->survivors[i];
        Conclave__Tools__PlanDirectory *f = p->directory_pointers[i] = &p->directories[i];
        *f = (Conclave__Tools__PlanDirectory)CONCLAVE__TOOLS__PLAN_DIRECTORY__INIT;
        f->dir = s->dir;
        f->node = s->identity.node_id;
        f->term = s->term;
        f->last = s->last;
        f->last_term = s->last_term;
        f->snapshot = s->snapshot;
        f->fingerprint = s->fingerprint;
        Conclave__Tools__PlanMember *member = p->member_pointers[i] = &p->members[i];
        *member = (Conclave__Tools__PlanMember)CONCLAVE__TOOLS__PLAN_MEMBER__INIT;
        member->id = f->node;
        member->peer = (char *)(uintptr_t)old_member(p, f->node)->address;
    }
    m->n_directories = m->n_members = p->n;
    for (unsigned i = 0; i < p->before.member_count; i++) {
        Conclave__Tools__PlanMember *member = p->old_pointers[i] = &p->old[i];
        *member = (Conclave__Tools__PlanMember)CONCLAVE__TOOLS__PLAN_MEMBER__INIT;
        member->id = p->before.members[i].id;
        member->peer = p->before.members[i].address;
        m->n_before = i + 1;
    }
}

static int plan_write(const struct planning *p, const char *file, struct err *err) {
    struct buf text;
    buf_init(&text, PLAN_BYTES_MAX);
    int rc = plan_print(&p->plan, &text);
    int fd = rc ? -1 : open(file, O_WRONLY | O_CREAT | O_EXCL | O_CLOEXEC, 0600);
    if (rc)
        (void)err_set(err, rc, "the plan is too large");
    else if (fd < 0)
        rc = err_sys(err, errno, "make %.150s", file);
    else if (write(fd, text.data, text.len) != (ssize_t)text.len || fsync(fd) != 0)
        rc = err_sys(err, errno, "write %.150s", file);
    if (fd >= 0) (void)close(fd);
    if (rc && fd >= 0) (void)unlink(file);
    buf_done(&text);
    return rc;
}

static void plan_tell(const struct planning *p, const char *file) {
    const Conclave__Tools__RecoverPlan *m = &p->plan;
    printf("cluster %s had %zu members:", m->cluster_id, m->n_before);
    for (size_t i = 0; i < m->n_before; i++) {
        printf(" %" PRIu64 "=", m->before[i]->id);
        print_plain(m->before[i]->peer);
    }
    printf("\n\nsurvivors:\n");
    for (size_t i = 0; i < m->n_directories; i++) {
        const Conclave__Tools__PlanDirectory *f = m->directories[i];
        printf("  master %-3" PRIu64 " last entry %" PRIu64 " of term %" PRIu64 ", snapshot at %" PRIu64
               ", saw term %" PRIu64 "%s\n    ",
               f->node, f->last, f->last_term, f->snapshot, f->term, f->node == m->chosen ? "   <- chosen" : "");
        print_plain(f->dir);
        (void)putchar('\n');
    }
    printf("\nMaster %" PRIu64
           " has the best log: the highest last term, then the longest log. The cluster continues from its state after "
           "entry %" PRIu64 " (hash %s).\n\n"
           "May be lost: what the missing masters acknowledged after entry %" PRIu64 " of term %" PRIu64
           ". The survivors do not know how much that is.\n"
           "Will be kept: entries of master %" PRIu64
           " that no majority had. They may never have been acknowledged, and count as committed from now on.\n\n",
           m->chosen, m->last, m->state_hash, m->last, m->last_term, m->chosen);
    char wall[32];
    printf("The most recent command found is from %s. If the cluster was running after that time, look for a newer "
           "directory or backup: a master that was removed or partitioned does not have later changes.\n\n",
           wall_text(p->last_wall_ms, wall));
    printf("Incarnation %" PRIu32 " will have the voters", m->incarnation);
    for (size_t i = 0; i < m->n_members; i++) {
        printf(" %" PRIu64 "=", m->members[i]->id);
        print_plain(m->members[i]->peer);
    }
    printf(" and begin after entry %" PRIu64 " in term %" PRIu64 ". Old files are set aside, not deleted.\n"
           "Never start the missing masters again on their old directories.\n\nplan:    ",
           m->index, m->term);
    print_plain(file);
    printf("\nnext:    conclave recover apply ");
    print_plain(file);
    (void)putchar('\n');
}

/* Takes every --data-dir out of argv, because the table of flags allows only one. Returns the new argc. */
static int dirs_take(struct planning *p, int argc, char **argv, struct err *err) {
    int n = 0;
    for (int i = 0; i < argc; i++) {
        const char *dir = NULL;
        if (!strcmp(argv[i], "--data-dir") && i + 1 < argc)
            dir = argv[++i];
        else if (!strncmp(argv[i], "--data-dir=", 11))
            dir = argv[i] + 11;
        if (!dir)
            argv[n++] = argv[i];
        else if (p->n < PLAN_DIRECTORIES_MAX)
            p->dirs[p->n++] = dir;
        else
            (void)err_set(err, ERR_INVALID, "--data-dir was specified more than %d times", PLAN_DIRECTORIES_MAX);
    }
    return n;
}

CLI_COMMAND("recover", "plan", recover_plan_main, .help = "create a plan to recover from quorum loss",
            .about = "Writes a recovery plan without changing any data. Pass --data-dir for each surviving master.");
int recover_plan_main(int argc, char **argv) {
    static struct planning planning; /* too large for the stack */
    struct options o = {0};
    const char *file = NULL, *shown = NULL;
    uint64_t incarnation = 0;
    const struct flag table[] = {
        OPTION_FLAGS(o),
        {"data-dir", FLAG_STRING, &shown, 0, 0, false, "DIR",
         "data directory of a surviving master, which must be stopped; may be repeated"},
        {"out", FLAG_STRING, &file, 0, 0, true, "FILE", "output file for the plan; must not already exist"},
        {"incarnation", FLAG_U64, &incarnation, 1, UINT32_MAX, false, "N",
         "incarnation (generation) number of the recovered cluster (default: derived from the current time)"},
        {0}};
    struct err err = {0};
    int rest, code;
    argc = dirs_take(&planning, argc, argv, &err);
    if (options_parse(table, &o, argc, argv, &rest, &code)) return code;
    int rc = err.code;
    if (rc == 0 && planning.n == 0)
        rc = err_set(&err, ERR_INVALID, "--data-dir is required: specify the data directory of each surviving master");
    planning.wanted = (uint32_t)incarnation;
    interrupt_catch();
    if (rc == 0) rc = survivors_read(&planning, &err);
    if (rc == 0) rc = state_read(&planning, &err);
    if (rc == 0) {
        plan_make(&planning);
        rc = plan_write(&planning, file, &err);
    }
    if (interrupted()) return EXIT_INTERRUPTED;
    if (rc) return fail(&err);
    Conclave__Tools__PlanReport report = CONCLAVE__TOOLS__PLAN_REPORT__INIT;
    report.file = (char *)(uintptr_t)file;
    report.plan = &planning.plan;
    if (o.output == OUTPUT_TABLE)
        plan_tell(&planning, file);
    else
        print_row(&report.base);
    return 0;
}
