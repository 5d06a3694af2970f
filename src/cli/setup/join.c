/* SPDX-License-Identifier: Apache-2.0
 * conclave join HOST TOKEN adds this host to a cluster. The other side is scheduler/api/api_join.c. */
#include <inttypes.h>
#include <stdio.h>
#include <string.h>
#include <unistd.h>

#include "base/clock.h"
#include "base/hex.h"
#include "base/owner.h"
#include "base/files/whole_file.h"
#include "cli/client/api.h"
#include "cli/client/ca_fetch.h"
#include "cli/setup/commands.h"
#include "cli/setup/this_host.h"
#include "cli/setup/tunnel_setup.h"
#include "net/tls_cert.h"

#define ASK_MS   30000
#define VOTE_MS  10000
#define PAUSE_US 200000

struct join {
    struct this_host host;
    bool agent; /* the flag */
    char token[2 * JOIN_TOKEN_BYTES];
    struct join_token_parts parts;
    struct address master;
    char master_text[ADDRESS_TEXT_MAX];
    char bundle[TLS_PEM_MAX];
    char links[MASTERS_MAX * ADDRESS_TEXT_MAX];
    struct arena arena;
    const Conclave__Join__Answer *answer; /* in the arena; NULL if the masters were not asked */
};

/* Every user of the host can read a command line, so the token is wiped there before anything else happens. */
static int operands_take(struct join *j, char *host, char *token, struct err *err) {
    (void)snprintf(j->token, sizeof j->token, "%s", token);
    memset(token, 'x', strlen(token));
    if (strstr(host, "cvj_"))
        return err_set(err, ERR_INVALID, "wrong argument order: specify the host before the token");
    if (!strcmp(j->token, "-") && fgets(j->token, sizeof j->token, stdin)) j->token[strcspn(j->token, " \r\n")] = '\0';
    if (!join_token_parse(j->token, &j->parts))
        return err_set(err, ERR_INVALID,
                       "invalid or incomplete join token; create one with conclave join-token create");
    if (j->agent && !j->parts.agent)
        return err_set(err, ERR_INVALID,
                       "this token is for a master; create an agent token with conclave join-token create --agent");
    if (j->host.no_agent && j->parts.agent)
        return err_set(err, ERR_INVALID, "an agent join token cannot be used with --no-agent");
    if (j->host.overrides.ephemeral && !j->parts.agent)
        return err_set(err, ERR_INVALID, "a master join token cannot be used for an ephemeral host");
    j->host.open = j->parts.open;
    int rc = address_parse(host, MASTER_HTTP_PORT, ADDRESS_URL, &j->master, err);
    if (rc == 0) (void)address_format(&j->master, j->master_text);
    return rc;
}

struct posting {
    struct join *j;
    const struct api_call *call;
    bool noted;
};

/* ERR_NO_QUORUM: it may work in a moment. */
static int post(void *ctx, struct err *err) {
    const struct posting *p = ctx;
    struct answer answer;
    int rc = api_send(p->j->master_text, p->call, &(struct request){.timeout_ms = 15000, .follow = true}, &answer);
    if (rc)
        rc = err_set(err, ERR_NO_QUORUM, "%.160s; check this host's clock and its connectivity to all masters",
                     answer.err.text);
    else if (answer.status == 200)
        rc = api_parse(p->call, &answer, &p->j->arena, err);
    else
        rc = err_set(err, answer.status == 503 ? ERR_NO_QUORUM : ERR_FORBIDDEN, "%.*s", (int)answer.body.len,
                     answer.body.len ? (const char *)answer.body.data : "");
    answer_done(&answer);
    return rc;
}

static void on_leaderless(void *ctx, const struct err *why) {
    struct posting *p = ctx;
    if (!p->noted) fprintf(stderr, "conclave: %s; retrying for up to %d s\n", why->text, ASK_MS / 1000);
    p->noted = true;
}

/* The request may be repeated, because the cluster knows this host by its secret. ERR_BUSY: it was tried in vain. */
static int post_patiently(struct join *j, const struct api_call *call, struct err *err) {
    struct posting p = {.j = j, .call = call};
    struct leader_wait wait = {.limit_ms = ASK_MS, .on_pause = on_leaderless, .ctx = &p};
    int rc = leader_wait_run(&wait, post, &p, err);
    if (rc == ERR_NO_QUORUM) rc = err->code = ERR_BUSY;
    return rc;
}

static int ask(struct join *j, Conclave__Join__Request request, const Conclave__Join__Answer **ret, struct err *err) {
    const Conclave__Join__Answer *answer = NULL;
    uint8_t id[16];
    request.token = j->token;
    request.host_secret = j->host.secret;
    request.cluster_id = *j->host.cluster_id ? j->host.cluster_id : NULL;
    int rc = post_patiently(j, API_BODY(join_cluster, &request, &answer), err);
    if (rc) return rc;
    if (!hex16_parse(answer->cluster_id, id) ||
        (!j->host.open && !(j->parts.agent ? answer->certificate : answer->ca_key)))
        return err_set(err, ERR_PARSE, "the master's response is incomplete");
    hex16_text(id, j->host.cluster_id);
    for (size_t i = 0, len = 0; i < answer->n_links && len < sizeof j->links; i++)
        len += (size_t)snprintf(j->links + len, sizeof j->links - len, "%s%s", i ? "," : "", answer->links[i]);
    *ret = j->answer = answer;
    return 0;
}

static void tunnel_tell(const struct join *j, struct tunnel_terms terms) {
    tunnel_terms_print(terms, j->host.open);
    tunnel_host_check(&j->host, terms);
}

static int join_as_agent(struct join *j, struct err *err) {
    Conclave__Join__Request request = CONCLAVE__JOIN__REQUEST__INIT;
    const Conclave__Join__Answer *answer = NULL;
    struct tls_key_pair pair;
    int rc = tls_key_pair_make(&pair, err);
    request.public_key = pair.public_key;
    if (rc == 0) rc = ask(j, request, &answer, err);
    if (rc == 0 && !j->host.open) rc = whole_file_write(HOST_AGENT_CA, 0644, j->bundle, err);
    if (rc == 0 && !j->host.open) rc = tls_cert_store(HOST_AGENT_CERT, answer->certificate, &pair, err);
    if (rc == 0) rc = this_host_agent(&j->host, j->links, false, err);
    if (rc) return rc;
    this_host_print(&j->host, false);
    tunnel_tell(j, (struct tunnel_terms){answer->tunnel_port, answer->encryption != 0});
    return 0;
}

static int member_become(struct join *j, struct err *err) {
    char peer[ADDRESS_TEXT_MAX], http[ADDRESS_TEXT_MAX], link[ADDRESS_TEXT_MAX];
    Conclave__Join__Request request = CONCLAVE__JOIN__REQUEST__INIT;
    const Conclave__Join__Answer *answer = NULL;
    struct owner owner;
    request.peer = this_host_endpoint(&j->host, NULL, MASTER_PEER_PORT, peer);
    request.http = this_host_endpoint(&j->host, "http-port", MASTER_HTTP_PORT, http);
    request.link = this_host_endpoint(&j->host, "link-port", MASTER_LINK_PORT, link);
    int rc = ask(j, request, &answer, err);
    if (rc == 0) j->host.node = answer->node;
    if (rc || j->host.open) return rc;
    owner_become(HOST_MASTER_DIR, &owner);
    rc = whole_file_write(HOST_CA_KEY, 0600, answer->ca_key, err);
    if (rc == 0) rc = whole_file_write(HOST_MASTER_CA, 0644, j->bundle, err);
    owner_leave(&owner);
    return rc;
}

/* A host with a master's data goes on as that master, and leaves the token unused. */
static int member_resume(struct join *j, struct err *err) {
    char own[TLS_PEM_MAX] = "";
    (void)whole_file_read(HOST_MASTER_CA, own, sizeof own, NULL);
    if (!*own && *j->bundle && !settings_get(&j->host.settings, "master", "open", NULL))
        return err_set(err, ERR_NOT_FOUND, HOST_CA_LOST);
    if (strncmp(own, j->bundle, sizeof own) != 0)
        return err_set(err, ERR_EXISTS,
                       "this host is a master of another cluster, %s: see Remove Conclave from a host in INSTALL.md",
                       j->host.cluster_id);
    fprintf(stderr,
            "conclave: note: found existing data, resuming as master %" PRIu64
            ". If this master was removed from the cluster or lost, stop it and empty its data directory first\n",
            j->host.node);
    (void)this_host_endpoint(&j->host, "link-port", MASTER_LINK_PORT, j->links);
    return 0;
}

/* Waits for the promotions that are due, and says what came of them. */
static int vote_await(struct join *j, struct err *err) {
    struct options o = {0};
    uint64_t end_ms = clock_mono_ms() + VOTE_MS;
    size_t voters = 0;
    bool votes = false;
    int rc = this_host_connect(&j->host, &o, err);
    for (Conclave__Admin__Members *all; rc == 0 && (rc = this_host_members(&o, &j->arena, &all, err)) == 0;) {
        voters = 0;
        for (size_t i = 0; i < all->n_members; i++) {
            bool voter = !strcmp(all->members[i]->role, "voter");
            voters += voter;
            if (all->members[i]->id == j->host.node) votes = voter;
        }
        if (all->n_members - voters <= voters % 2 || clock_mono_ms() > end_ms) break;
        (void)usleep(PAUSE_US);
    }
    if (rc) return rc;
    if (votes)
        printf("%zu masters vote, so the cluster survives the loss of %zu.\n", voters, (voters - 1) / 2);
    else
        printf("To keep the number of voters odd, this master becomes a voter only when another\nmaster joins or a "
               "voter is removed.\n");
    return 0;
}

static int join_as_master(struct join *j, struct err *err) {
    int rc = j->host.node ? member_resume(j, err) : member_become(j, err);
    if (rc == 0) rc = this_host_master(&j->host, false, err);
    if (rc == 0 && !j->host.no_agent) rc = this_host_agent(&j->host, j->links, true, err);
    if (rc) return rc;
    struct options o = {0};
    this_host_print(&j->host, true);
    if (!j->host.no_agent && this_host_connect(&j->host, &o, err) == 0) tunnel_tell(j, tunnel_terms_ask(&o, &j->arena));
    return vote_await(j, err);
}

/* Behind NAT, the masters see another host's address. In an open cluster, they also list this host's own agent. */
static void predecessors_print(const struct join *j) {
    for (size_t i = 0; j->answer && i < j->answer->n_predecessors; i++) {
        const Conclave__Join__Predecessor *old = j->answer->predecessors[i];
        if (strcmp(old->address, j->host.address.host) != 0 || this_host_is_agent(&j->host, old->id)) continue;
        fprintf(stderr, "conclave: note: the earlier agent %s (%s) is still registered at this address.\n", old->id,
                old->hostname);
        fprintf(stderr, "  Its volumes:%s", old->volume_count ? "" : " none");
        for (size_t k = 0; k < old->n_volumes; k++)
            fprintf(stderr, "%s %s", k ? "," : "", old->volumes[k]);
        if (old->volume_count > old->n_volumes) fprintf(stderr, " and %zu more", old->volume_count - old->n_volumes);
        if (old->volume_count)
            fprintf(stderr, "\n  This host does not inherit them. Run conclave why SERVICE for a service that waits.");
        fprintf(stderr, "\n  If that agent's disk is permanently lost, run on a master: conclave agent forget %s\n",
                old->id);
    }
}

CLI_COMMAND("join", NULL, join_main, "HOST TOKEN", .help = "join this host to a cluster as a master and an agent",
            .about = "HOST is the address of any master. conclave join-token create prints the full command. Use - as "
                     "TOKEN to read\nthe token from standard input, which keeps it out of sudo logs and shell "
                     "history.\nIf the command is interrupted, run it again.",
            .examples = "conclave join 10.0.0.1 - < master-token.txt\n"
                        "conclave join --agent 10.0.0.1 - < agent-token.txt\n");
int join_main(int argc, char **argv) {
    static struct join j;
    const struct flag table[] = {
        {"agent", FLAG_BOOL, &j.agent, 0, 0, false, "", "run only an agent; requires an agent join token"},
        THIS_HOST_FLAGS(j.host),
        AGENT_OVERRIDES_FLAGS(j.host.overrides),
        {0}};
    struct err err = {0};
    int rest, rc = usage_parse(table, argc, argv, &rest, &err);
    if (rc == 0) rc = operands_take(&j, argv[rest], argv[rest + 1], &err);
    if (rc == 0) rc = this_host_flags_check(&j.host, &err);
    if (rc == 0) rc = agent_overrides_check(&j.host.overrides, &err);
    if (rc) return rc == FLAGS_HELP ? 0 : usage_error(&err);
    arena_init(&j.arena, CLIENT_ANSWER_MAX);
    rc = this_host_open(&j.host, &j.master, &err);
    if (rc == 0 && !j.host.open) rc = ca_fetch(j.master_text, j.parts.ca_hash, j.bundle, &err);
    if (rc == 0) rc = j.parts.agent ? join_as_agent(&j, &err) : join_as_master(&j, &err);
    if (rc == 0) predecessors_print(&j);
    arena_done(&j.arena);
    return rc ? fail(&err) : 0;
}
