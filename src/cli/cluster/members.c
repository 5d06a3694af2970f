/* SPDX-License-Identifier: Apache-2.0
 * `conclave members` shows and changes who the masters are. Each change is one request to the leader. `replace` makes
 * several, and continues where it was interrupted when it is run again. */
#include <inttypes.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <unistd.h>

#include "base/clock.h"
#include "base/err_cause.h"
#include "base/number.h"
#include "cli/client/api.h"
#include "cli/cluster/member_start.h"
#include "cli/term/list.h"
#include "cli/term/print.h"
#include "net/address.h"
#include "scheduler/state/standby_request.h"

#define MEMBERS_POLL_MS  200
#define MEMBERS_TELL_MS  5000  /* between two reasons to wait */
#define MEMBERS_RETRY_MS 15000 /* while there is no leader, or another change is in progress */

struct member_options {
    struct options o;
    const char *peer, *http, *link;
    uint64_t wait_s;
    bool force, standby;
};

/* Reads the members from the leader, or from any master if `any`. The memory is the arena's. */
static Conclave__Admin__Members *members_get(const struct options *o, bool any, struct arena *arena, struct err *err) {
    struct options asked = *o;
    Conclave__Admin__Members *m = NULL;
    (void)client_leader_first(&asked);
    if (api_read(&asked, API(list_members, &m), 2000, arena, err)) return NULL;
    if (any || (m->has_leader && m->leader == m->node)) return m;
    (void)err_set(err, ERR_NO_QUORUM,
                  "the cluster has no leader; check which masters are running with conclave status");
    return NULL;
}

static const Conclave__Admin__Member *member_find(const Conclave__Admin__Members *m, uint64_t id) {
    for (size_t i = 0; i < m->n_members; i++)
        if (m->members[i]->id == id) return m->members[i];
    return NULL;
}

static const Conclave__Admin__Member *member_at(const Conclave__Admin__Members *m, const char *peer) {
    for (size_t i = 0; i < m->n_members; i++)
        if (m->members[i]->peer && !strcmp(m->members[i]->peer, peer)) return m->members[i];
    return NULL;
}

/* Sends the change to the leader, and tries again for `patience_ms` while there is none. */
static int change_post(struct member_options *p, const Conclave__Admin__MemberChange *change, unsigned patience_ms,
                       struct arena *arena, Conclave__Admin__MemberChanged **ret, struct err *err) {
    /* An unknown outcome is tried again too, because a change that was made is refused the second time. Without
     * patience, this wait makes no second attempt, so client_ask must resend the change with its idempotency key. */
    struct leader_wait wait = {.limit_ms = patience_ms, .repeatable = patience_ms > 0};
    const struct request how = {.timeout_ms = 60000, .follow = true, .wait = &wait};
    return api_ask(&p->o, API_BODY(change_members, change, ret), &how, arena, err);
}

/* ---- ls ---- */

static const char *heard_cell(const void *row, char ret[CELL_BYTES]) {
    const Conclave__Admin__Member *m = row;
    return m->has_contact_ms ? duration_text(m->contact_ms, ret) : NULL;
}

static const struct column columns[] = {
    {"ID", .field = "id"},
    {"ROLE", .field = "role"},
    {"STATE", .field = "state"},
    {"BEHIND", .field = "lag_entries"},
    {"HEARD", .cell = heard_cell},
    {"PEER", .field = "peer"},
    {"HTTP", .field = "http"},
    {"AGENTS", .field = "link"},
    {0},
};

static void members_print(const Conclave__Admin__Members *m, enum output output) {
    list_print(output, columns, m->members, m->n_members, &m->base);
    if (output == OUTPUT_TABLE && m->change)
        printf("\nin progress for %" PRId64 " ms: %s of master %" PRIu64 "\n", m->change_ms, m->change, m->change_id);
}

CLI_COMMAND("members", "ls", members_ls_main, .help = "list masters with their roles and replication lag",
            .like = "member masters peers server-members");
int members_ls_main(int argc, char **argv) {
    struct options o = {0};
    const struct flag table[] = {OPTION_FLAGS(o), {0}};
    struct arena arena;
    struct err err = {0};
    int rest, code;
    if (options_parse(table, &o, argc, argv, &rest, &code)) return code;
    arena_init(&arena, CLIENT_ANSWER_MAX);
    Conclave__Admin__Members *m = members_get(&o, true, &arena, &err);
    for (size_t i = 0; m && i < m->n_members; i++)
        if (!m->members[i]->state)
            m->members[i]->state = (char *)(m->members[i]->connected ? "follower" : "not connected");
    if (m) members_print(m, o.output);
    code = !m ? fail(&err) : m->has_leader ? 0 : EXIT_NO_QUORUM;
    arena_done(&arena);
    return code;
}

/* ---- changes ---- */

static void changed_print(const struct member_options *p, Conclave__Admin__MemberChanged *changed) {
    static const char *const done[][2] = {
        {"add", "is a learner now"},    {"promote", "is a voter now"},
        {"demote", "is a learner now"}, {"remove", "is removed; its process ends by itself"},
        {"replace", "is a voter now"},  {"transfer", "leads now"},
        {"standby", "is a standby now"}};
    if (p->o.output != OUTPUT_TABLE) {
        print_row(&changed->base);
        return;
    }
    for (size_t i = 0; i < sizeof done / sizeof *done; i++) {
        if (strcmp(changed->verb, done[i][0]) != 0) continue;
        if (changed->id)
            printf("master %" PRIu64 " %s", changed->id, done[i][1]);
        else
            printf("another master %s", done[i][1]); /* its id is not known yet */
    }
    if (changed->has_removed) printf(", master %" PRIu64 " is removed", changed->removed);
    printf("\n");
    const struct member_start start = {.line = changed->start, .certificate = changed->certificate};
    member_start_print(stdout, &start);
}

static bool peer_normal(const char *text, char ret[ADDRESS_TEXT_MAX], struct err *err) {
    struct address address;
    if (!text) return err_set(err, ERR_INVALID, "--peer is required: specify the HOST[:PORT] of the new master") == 0;
    if (address_parse(text, MASTER_PEER_PORT, 0, &address, err)) return err_wrap(err, "--peer") == 0;
    if (!strcmp(address.host, "0.0.0.0") || !strcmp(address.host, "::"))
        return err_set(err, ERR_INVALID, "--peer must be an address that the other masters can reach") == 0;
    (void)address_format(&address, ret);
    return true;
}

/* Completes --http and --link. A master advertises one host to clients and agents, so that of one flag is that of the
 * other. */
static bool advertised_normal(struct member_options *p, char text[ADDRESS_TEXT_MAX], struct err *err) {
    struct address http, link;
    if (p->http && address_parse(p->http, MASTER_HTTP_PORT, 0, &http, err)) return err_wrap(err, "--http") == 0;
    if (p->link && address_parse(p->link, MASTER_LINK_PORT, 0, &link, err)) return err_wrap(err, "--link") == 0;
    if (p->http && p->link && strcmp(http.host, link.host) != 0)
        return err_set(err, ERR_INVALID,
                       "--http and --link must use the same host, because a master advertises only one host") == 0;
    if (p->http && !p->link) {
        http.port = MASTER_LINK_PORT;
        p->link = address_format(&http, text);
    } else if (p->link && !p->http) {
        link.port = MASTER_HTTP_PORT;
        p->http = address_format(&link, text);
    }
    return true;
}

static int member_add(struct member_options *p, const char *peer, struct arena *arena,
                      Conclave__Admin__MemberChanged **ret, struct err *err) {
    Conclave__Admin__MemberChange change = CONCLAVE__ADMIN__MEMBER_CHANGE__INIT;
    Conclave__Admin__Members *m = members_get(&p->o, true, arena, err);
    for (size_t i = 0; m && i < m->n_members; i++) {
        const Conclave__Admin__Member *other = m->members[i];
        if ((other->http && !strcmp(other->http, peer)) || (other->link && !strcmp(other->link, peer)))
            return err_set(err, ERR_INVALID,
                           "master %" PRIu64 " already uses %s; --peer must be the address of the new master",
                           other->id, peer);
    }
    change.verb = (char *)"add";
    change.peer = (char *)peer;
    change.http = (char *)p->http;
    change.link = (char *)p->link;
    change.has_force = p->force;
    change.force = p->force;
    int rc = change_post(p, &change, MEMBERS_RETRY_MS, arena, ret, err);
    m = rc ? NULL : members_get(&p->o, false, arena, err);
    const Conclave__Admin__Member *added = m ? member_find(m, (*ret)->id) : NULL;
    if (added) {
        struct member_start start;
        member_start_make(m, added, arena, &start);
        (*ret)->start = start.line;
        (*ret)->certificate = start.certificate;
    }
    return rc;
}

static int change_within(struct member_options *p, const char *verb, uint64_t id, unsigned patience_ms,
                         struct arena *arena, Conclave__Admin__MemberChanged **ret, struct err *err) {
    Conclave__Admin__MemberChange change = CONCLAVE__ADMIN__MEMBER_CHANGE__INIT;
    change.verb = (char *)verb;
    change.has_id = id != 0;
    change.id = id;
    change.has_force = p->force;
    change.force = p->force;
    return change_post(p, &change, patience_ms, arena, ret, err);
}

static int change_simple(struct member_options *p, const char *verb, uint64_t id, struct arena *arena,
                         Conclave__Admin__MemberChanged **ret, struct err *err) {
    return change_within(p, verb, id, MEMBERS_RETRY_MS, arena, ret, err);
}

/* Removes or demotes a master. The leader cannot leave, so it hands over first, unless it rejects the change for
 * another reason. */
static int member_leave(struct member_options *p, const char *verb, uint64_t id, struct arena *arena,
                        Conclave__Admin__MemberChanged **ret, struct err *err) {
    Conclave__Admin__Members *m = members_get(&p->o, false, arena, err);
    int rc = change_simple(p, verb, id, arena, ret, err);
    if (rc == 0 || !m || m->leader != id || err->cause != ERR_CAUSE_CONFLICT) return rc;
    fprintf(stderr, "conclave: master %" PRIu64 " is the leader; transferring leadership first\n", id);
    rc = change_simple(p, "transfer", 0, arena, ret, err);
    return rc ? rc : change_simple(p, verb, id, arena, ret, err);
}

struct roles {
    size_t voters, standbys; /* the second counts only those that respond */
    bool is_voter;           /* the master in question */
};

static int roles_read(struct member_options *p, uint64_t id, struct arena *arena, struct roles *ret, struct err *err) {
    const Conclave__Admin__Members *m = members_get(&p->o, false, arena, err);
    *ret = (struct roles){0};
    for (size_t i = 0; m && i < m->n_members; i++) {
        const Conclave__Admin__Member *row = m->members[i];
        const bool votes = !strcmp(row->role, "voter");
        ret->voters += votes;
        ret->standbys += row->standby && row->connected;
        ret->is_voter |= votes && row->id == id;
    }
    return m ? 0 : err->code;
}

/* The leader promotes a standby whenever the number of voters is even. So a voter first becomes a learner, and only
 * after another standby has taken its vote does it become a standby itself. */
static int member_stand_by(struct member_options *p, uint64_t id, struct arena *arena,
                           Conclave__Admin__MemberChanged **ret, struct err *err) {
    const Conclave__Admin__ClusterConfig *config = NULL;
    struct roles roles;
    int rc = api_read_leader(&p->o, API(get_config, &config), arena, err);
    if (rc == 0 && config->level < STANDBY_REQUEST_LEVEL)
        return err_set(err, ERR_LEVEL, "--standby requires feature level 6; see conclave upgrade check");
    if (rc == 0) rc = roles_read(p, id, arena, &roles, err);
    if (rc) return rc;
    if (!roles.is_voter) return change_simple(p, "standby", id, arena, ret, err);
    if (roles.voters % 2 && !roles.standbys)
        return err_set(err, ERR_EXISTS,
                       "master %" PRIu64 " would get its vote back at once, because no other standby can take it; "
                       "join another master first",
                       id);
    rc = member_leave(p, "demote", id, arena, ret, err);
    for (const uint64_t until = clock_mono_ms() + MEMBERS_RETRY_MS; rc == 0; (void)usleep(MEMBERS_POLL_MS * 1000)) {
        if (roles_read(p, id, arena, &roles, err) == 0 && roles.voters % 2)
            return change_simple(p, "standby", id, arena, ret, err);
        if (clock_mono_ms() >= until)
            rc = err_set(err, ERR_TIMEOUT,
                         "master %" PRIu64 " is a learner, but no standby has taken its vote yet; see conclave status, "
                         "and run the same command again",
                         id);
    }
    return rc;
}

/* Asks once whether the learner may become a voter. Returns 0 when it is one, and ERR_BUSY with the reason when a later
 * try may succeed. Only the leader knows whether a learner answers and has caught up, so nothing is judged here. */
static int promote_try(struct member_options *p, uint64_t id, struct err *err) {
    struct arena arena;
    Conclave__Admin__MemberChanged *changed = NULL;
    arena_init(&arena, CLIENT_ANSWER_MAX);
    const Conclave__Admin__Members *m = members_get(&p->o, false, &arena, err);
    const Conclave__Admin__Member *row = m ? member_find(m, id) : NULL;
    int rc = m ? 0 : ERR_BUSY;
    if (m && !row)
        rc = err_set(err, ERR_NOT_FOUND, "master %" PRIu64 " was removed while it was catching up", id);
    else if (row && !row->connected)
        rc = err_set(err, ERR_BUSY, "%s", row->fault ? row->fault : "not responding yet");
    else if (row && strcmp(row->role, "voter") != 0 && change_within(p, "promote", id, 0, &arena, &changed, err))
        rc = err->code == ERR_INVALID || err->code == ERR_NOT_FOUND ? err->code : ERR_BUSY;
    arena_done(&arena);
    return rc;
}

/* Tries until the learner is a voter, or until --wait is over. Says what it waits for when that changes. */
static int learner_promote(struct member_options *p, uint64_t id, struct err *err) {
    uint64_t until = clock_mono_ms() + p->wait_s * 1000, tell_ms = 0;
    struct err why = {0}, told = {0};
    for (;;) {
        int rc = promote_try(p, id, &why);
        if (rc != ERR_BUSY) {
            if (rc) *err = why;
            return rc;
        }
        if (clock_mono_ms() >= until)
            return err_set(err, ERR_TIMEOUT,
                           "master %" PRIu64 " was not ready within %" PRIu64
                           " s (%.110s); run the same command again to resume",
                           id, p->wait_s, why.text);
        if (strcmp(why.text, told.text) != 0 && clock_mono_ms() >= tell_ms) {
            fprintf(stderr, "conclave: waiting for master %" PRIu64 ": %s\n", id, why.text);
            told = why;
            tell_ms = clock_mono_ms() + MEMBERS_TELL_MS;
        }
        (void)usleep(MEMBERS_POLL_MS * 1000);
    }
}

/* Tells whether an interrupted `replace` has promoted this voter. Then it is younger than the master that leaves, and
 * the number of voters is even. Any other voter at that address is a mistake, and removing `old` would only make the
 * cluster smaller. */
static bool promoted_for(const Conclave__Admin__Members *m, uint64_t old, const Conclave__Admin__Member *fresh) {
    size_t voters = 0;
    for (size_t i = 0; i < m->n_members; i++)
        voters += !strcmp(m->members[i]->role, "voter");
    return fresh->id > old && voters % 2 == 0;
}

static int member_replace(struct member_options *p, uint64_t old, const char *peer, struct arena *arena,
                          Conclave__Admin__MemberChanged **ret, struct err *err) {
    Conclave__Admin__Members *m = members_get(&p->o, false, arena, err);
    if (!m) return err->code;
    const Conclave__Admin__Member *fresh = member_at(m, peer), *gone = member_find(m, old);
    if (fresh && fresh->id == old)
        return err_set(err, ERR_INVALID,
                       "master %" PRIu64
                       " already has the address %s; if its disk is lost, run conclave members remove %" PRIu64
                       ", then conclave members add --peer %s",
                       old, peer, old, peer);
    uint64_t id = fresh ? fresh->id : 0;
    bool voter = fresh && !strcmp(fresh->role, "voter");
    if (!gone && !(voter && id > old))
        return err_set(err, ERR_NOT_FOUND, "master %" PRIu64 " not found; list master IDs with conclave members ls",
                       old);
    if (gone && voter && !promoted_for(m, old, fresh))
        return err_set(err, ERR_INVALID,
                       "master %" PRIu64 " at %s is already a voter: use a different address for the new master, or "
                       "run conclave members remove %" PRIu64 " to remove the old master without replacing it",
                       id, peer, old);
    int rc = 0;
    struct member_start start = {0};
    if (fresh) {
        member_start_make(m, fresh, arena, &start);
    } else {
        rc = member_add(p, peer, arena, ret, err);
        if (rc) return rc;
        id = (*ret)->id;
        start = (struct member_start){.line = (*ret)->start, .certificate = (*ret)->certificate};
    }
    if (!voter) {
        fprintf(stderr, "conclave: master %" PRIu64 " is now a learner (non-voting member)\n", id);
        member_start_print(stderr, &start);
        rc = learner_promote(p, id, err);
    }
    if (rc == 0 && gone) rc = member_leave(p, "remove", old, arena, ret, err);
    if (rc) return rc;
    Conclave__Admin__MemberChanged *out = arena_alloc(arena, sizeof *out);
    if (!out) return err_set(err, ERR_NOMEM, "out of memory");
    *out = (Conclave__Admin__MemberChanged)CONCLAVE__ADMIN__MEMBER_CHANGED__INIT;
    out->verb = (char *)"replace";
    out->id = id;
    out->has_removed = 1;
    out->removed = old;
    *ret = out;
    return 0;
}

static bool id_parse(const char *text, uint64_t *ret, struct err *err) {
    const char *digits = text + (*text == 'm'); /* logs call master 1 "m1" */
    if (number_parse(digits, strlen(digits), UINT64_MAX, ret) && *ret > 0) return true;
    return err_set(err, ERR_INVALID, "invalid master ID '%.40s'; list master IDs with conclave members ls", text) == 0;
}

static int change_main(int argc, char **argv, const char *verb) {
    struct member_options p = {.wait_s = 300};
    bool add = !strcmp(verb, "add"), replace = !strcmp(verb, "replace");
    bool fresh = add || replace;
    const struct flag standby = {"standby", FLAG_BOOL, &p.standby,
                                 .help = "make the voter or learner a standby, which the leader promotes when needed"};
    const struct flag rows[] = {
        OPTION_FLAGS(p.o),
        {"force", FLAG_BOOL, &p.force, 0, 0, false, "",
         "proceed even if the cluster would lose quorum or a voter has lost its data directory"},
        /* Commands that add no master ignore the rest, as they did in 5b80e55. */
        {"peer", FLAG_STRING, &p.peer, 0, 120, false, "HOST[:PORT]",
         fresh ? "address that other masters connect to (default: port 5060)" : NULL},
        {"http", FLAG_STRING, &p.http, 0, 120, false, "HOST:PORT",
         fresh ? "address that frameworks connect to (default: host of --peer or --link, port 5050)" : NULL},
        {"link", FLAG_STRING, &p.link, 0, 120, false, "HOST:PORT",
         fresh ? "address that agents connect to (default: host of --peer or --http, port 5061)" : NULL},
        {"wait", FLAG_U64, &p.wait_s, 1, 86400, false, "S",
         fresh ? "seconds that `replace` waits for the new master to catch up (default: 300)" : NULL},
        !strcmp(verb, "demote") ? standby : (struct flag){0},
        {0}};
    char peer[ADDRESS_TEXT_MAX] = "", advertised[ADDRESS_TEXT_MAX];
    struct arena arena;
    struct err err = {0};
    Conclave__Admin__MemberChanged *changed = NULL;
    uint64_t id = 0;
    int rest, code;
    if (options_parse(rows, &p.o, argc, argv, &rest, &code)) return code;
    bool good = (!fresh || (peer_normal(p.peer, peer, &err) && advertised_normal(&p, advertised, &err))) &&
                (rest >= argc || id_parse(argv[rest], &id, &err));
    if (!good) return usage_error(&err);
    arena_init(&arena, CLIENT_ANSWER_MAX);
    if (add)
        code = member_add(&p, peer, &arena, &changed, &err);
    else if (replace)
        code = member_replace(&p, id, peer, &arena, &changed, &err);
    else if (p.standby)
        code = member_stand_by(&p, id, &arena, &changed, &err);
    else if (!strcmp(verb, "remove") || !strcmp(verb, "demote"))
        code = member_leave(&p, verb, id, &arena, &changed, &err);
    else
        code = change_simple(&p, verb, id, &arena, &changed, &err);
    if (code || !changed)
        code = fail(&err);
    else
        changed_print(&p, changed);
    arena_done(&arena);
    return code;
}

#define CHANGE_MAIN(verb)                                                                                              \
    int members_##verb##_main(int argc, char **argv) {                                                                 \
        return change_main(argc, argv, #verb);                                                                         \
    }
CLI_COMMAND("members", "add", members_add_main,
            .help = "add a non-voting master (learner), and print its start command",
            .about = "--peer HOST[:PORT] is required.");
CHANGE_MAIN(add)
CLI_COMMAND("members", "promote", members_promote_main, "ID", .help = "promote a learner to a voter");
CHANGE_MAIN(promote)
CLI_COMMAND("members", "demote", members_demote_main, "ID", .help = "demote a voter to a learner or a standby");
CHANGE_MAIN(demote)
CLI_COMMAND("members", "remove", members_remove_main, "ID", .help = "permanently remove a master");
CHANGE_MAIN(remove)
CLI_COMMAND("members", "transfer", members_transfer_main, "[ID]", .help = "transfer leadership to another master");
CHANGE_MAIN(transfer)
CLI_COMMAND(
    "members", "replace", members_replace_main, "ID", .help = "add a new master, then remove an old one",
    .about =
        "ID is the master to replace. --peer HOST[:PORT] is required and specifies the address of the new master.");
CHANGE_MAIN(replace)
