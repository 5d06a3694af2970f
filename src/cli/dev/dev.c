/* SPDX-License-Identifier: Apache-2.0 */
#include "cli/dev/dev.h"

#include <errno.h>
#include <fcntl.h>
#include <glob.h>
#include <inttypes.h>
#include <signal.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/wait.h>
#include <unistd.h>

#include "agent/common/cgroup_base.h"
#include "agent/lifecycle/network_release.h"
#include "base/clock.h"
#include "base/text_file.h"
#include "base/files/whole_file.h"
#include "cli/access/user.h"
#include "cli/client/client.h"
#include "cli/client/connection.h"
#include "cli/cluster/status.h"
#include "cli/term/list.h"
#include "cli/term/print.h"
#include "wire/resources_reserved.h"
#include "wire/resources_use.h"

#define DEV_STOP_MS     10000
#define DEV_OBEY_ROUNDS 20 /* of 100 ms each, which shims get to end their tasks by themselves */

struct dev {
    struct options o;
    const char *dir, *resources;
    bool no_tls, access;
    struct dev_cluster cluster;
};

static const char *state_text(enum dev_state s) {
    return s == DEV_RUNNING ? "running" : s == DEV_PAUSED ? "paused" : "down";
}

/* ---- up and status ---- */

static void nodes_message(const struct dev_cluster *c, uint64_t leader, enum output output) {
    Conclave__Admin__DevNode rows[DEV_NODES], *masters[DEV_MASTERS], *agents[DEV_AGENTS];
    static char http[DEV_NODES][HOST_PORT_MAX], peer[DEV_NODES][64], link[DEV_NODES][64];
    Conclave__Admin__DevUp up = CONCLAVE__ADMIN__DEV_UP__INIT;
    up.has_leader = leader != 0;
    up.leader = leader;
    up.masters = masters;
    up.agents = agents;
    for (unsigned i = 0; i < DEV_NODES; i++) {
        const struct dev_node *n = &c->nodes[i];
        rows[i] = (Conclave__Admin__DevNode)CONCLAVE__ADMIN__DEV_NODE__INIT;
        dev_node_http(n, http[i]);
        (void)snprintf(peer[i], sizeof peer[i], "%s:%d", n->host, MASTER_PEER_PORT);
        (void)snprintf(link[i], sizeof link[i], "%s:%d", n->host, MASTER_LINK_PORT);
        rows[i].id = n->id;
        rows[i].http = http[i];
        rows[i].peer = n->master ? peer[i] : NULL;
        rows[i].agent = n->master ? link[i] : NULL;
        rows[i].has_pid = dev_node_state(n) != DEV_DOWN;
        rows[i].pid = n->pid;
        rows[i].dir = (char *)n->dir;
        rows[i].state = (char *)state_text(dev_node_state(n));
        if (n->master)
            masters[up.n_masters++] = &rows[i];
        else
            agents[up.n_agents++] = &rows[i];
    }
    if (output != OUTPUT_TABLE) {
        print_row(&up.base);
        return;
    }
    static const struct column columns[] = {{.title = "NODE"}, {.title = "HTTP"},      {.title = "STATE"},
                                            {.title = "PID"},  {.title = "DIRECTORY"}, {0}};
    char name[DEV_NODES][CELL_BYTES], pid[DEV_NODES][CELL_BYTES];
    const char *cells[DEV_NODES][5], **lines[DEV_NODES];
    for (unsigned i = 0; i < DEV_NODES; i++) {
        const struct dev_node *n = &c->nodes[i];
        (void)cell_printf(name[i], "%s%s", n->name, n->master && n->id == leader ? " leader" : "");
        (void)cell_printf(pid[i], "%ld", (long)n->pid);
        const char *line[] = {name[i], http[i], rows[i].state, rows[i].has_pid ? pid[i] : NULL, n->dir};
        lines[i] = memcpy(cells[i], line, sizeof line);
    }
    list_print(OUTPUT_TABLE, columns, lines, DEV_NODES, NULL);
}

/* Returns 0 if the cluster has no leader now. Says so if another cluster has its addresses. */
static uint64_t leader_now(const struct dev_cluster *c) {
    struct options o = {0};
    struct arena arena;
    struct err err;
    arena_init(&arena, CLIENT_ANSWER_MAX);
    options_dev_masters(&o);
    Conclave__Admin__Status *s = status_gather(&o, 1000, &arena, &err);
    uint64_t leader = s && s->leader ? s->leader->id : 0;
    if (s && dev_status_check(c, s, &err)) {
        fprintf(stderr, "conclave: %s\n", err.text);
        leader = 0;
    }
    arena_done(&arena);
    return leader;
}

/* Tells whether the running cluster has removed this master. It would end as soon as it is started. */
static bool was_removed(const struct dev_cluster *c, const struct dev_node *master) {
    struct options o = {0};
    struct arena arena;
    struct err err;
    arena_init(&arena, CLIENT_ANSWER_MAX);
    options_dev_masters(&o);
    const Conclave__Admin__Status *s = c->fresh ? NULL : status_gather(&o, 500, &arena, &err);
    bool removed = s && status_exit(s) != EXIT_NO_QUORUM && dev_status_check(c, s, &err) == 0;
    for (size_t i = 0; removed && i < s->n_members; i++)
        removed = s->members[i]->id != master->id;
    arena_done(&arena);
    return removed;
}

static int dev_start_all(struct dev *d, struct err *err) {
    for (unsigned i = 0; i < DEV_NODES; i++) {
        struct dev_node *n = &d->cluster.nodes[i];
        if (dev_node_state(n) == DEV_PAUSED) (void)dev_node_signal(n, SIGCONT, err);
        if (dev_node_state(n) != DEV_DOWN) continue;
        if (n->master && was_removed(&d->cluster, n)) {
            fprintf(stderr, "conclave: not starting %s because it was removed from the cluster\n", n->name);
            n->pid = 0;
            continue;
        }
        int rc = i == 0 ? dev_save(&d->cluster, err) : 0;
        if (rc == 0) rc = dev_node_start(&d->cluster, n, err);
        if (rc) return rc;
    }
    return dev_wait_ready(&d->cluster, DEV_AGENTS, DEV_WAIT_MS, err);
}

/* Makes the certificates of a new cluster. A cluster keeps the choice between TLS and plain links for good. */
static int dev_tls(struct dev *d, struct err *err) {
    struct dev_cluster *c = &d->cluster;
    if (c->tls && d->no_tls)
        return err_set(
            err, ERR_INVALID,
            "--no-tls: this cluster was created with TLS; run conclave dev clean first, then conclave dev up");
    if (!c->fresh || d->no_tls) return 0;
    int rc = dev_save(c, err); /* makes the directory */
    if (rc == 0) rc = dev_tls_make(c, err);
    c->tls = rc == 0;
    return rc;
}

/* Refuses what cannot be done, before anything is written or started. */
static int dev_up_check(const struct dev *d, struct err *err) {
    const struct dev_cluster *c = &d->cluster;
    struct resources each = {0};
    const char *now = c->resources[0] ? c->resources : RESOURCES_AGENT_USUAL;
    int rc = dev_directory_free(c, err);
    if (rc == 0 && d->resources) rc = resources_parse_reserved(d->resources, &each, err);
    resources_done(&each);
    for (unsigned i = DEV_MASTERS; rc == 0 && d->resources && strcmp(d->resources, now) != 0 && i < DEV_NODES; i++)
        if (dev_node_state(&c->nodes[i]) != DEV_DOWN)
            rc = err_set(err, ERR_INVALID,
                         "--resources: %s is already running with %s; run conclave dev down, then rerun this command",
                         c->nodes[i].name, now);
    return rc ? rc : dev_addresses_free(c, err);
}

/* Says how to speak to this cluster, if commands would go to another one. */
static void address_tell(const struct options *o) {
    struct options dev = {0};
    options_dev_masters(&dev);
    for (size_t i = 0; i < o->master_count; i++)
        for (size_t k = 0; k < dev.master_count; k++)
            if (!strcmp(o->masters[i], dev.masters[k])) return;
    printf("\nThis host is configured for another cluster. To use the dev cluster, run:\n  export CONCLAVE_MASTERS=");
    for (size_t i = 0; i < dev.master_count; i++)
        printf("%s%s", i ? "," : "", dev.masters[i]);
    printf("\n");
}

#define SECRET_FILE "%s/tls/admin.token"

/* The commands of conclave dev kill masters, so they cannot depend on one's socket. They use the secret of --access. */
static void dev_connect(const struct dev_cluster *c) {
    char path[600], secret[CREDENTIAL_SECRET_BYTES];
    struct dev_tls_paths tls = {0};
    dev_tls_paths(c, &c->nodes[0], &tls);
    (void)snprintf(path, sizeof path, SECRET_FILE, c->dir);
    bool secured = text_file_read(AT_FDCWD, path, secret, sizeof secret) > 0;
    connection_set(&(struct connection){.ca = secured ? tls.ca : NULL, .token = secret, .direct = true});
}

static int dev_access(const struct dev_cluster *c, struct err *err) {
    char path[600], secret[CREDENTIAL_SECRET_BYTES];
    struct options o = {0};
    options_dev_masters(&o);
    (void)snprintf(path, sizeof path, SECRET_FILE, c->dir);
    int rc = user_create(&o, "admin", "person", "admin", secret, err);
    if (rc == 0) rc = whole_file_write(path, 0600, secret, err);
    if (rc == 0)
        fprintf(stderr,
                "The API token for user admin is in %s. The CA certificate (ca.pem) is in the same directory.\n", path);
    dev_connect(c);
    return rc;
}

static int dev_up(struct dev *d, const char *node) {
    (void)node;
    struct err err = {0};
    uint64_t t0 = clock_mono_ms();
    int rc = dev_up_check(d, &err);
    if (rc) return fail(&err);
    if (d->resources) (void)snprintf(d->cluster.resources, sizeof d->cluster.resources, "%s", d->resources);
    rc = dev_tls(d, &err);
    if (rc == 0) rc = dev_start_all(d, &err);
    if (rc == 0 && d->access && connection_is_plain()) rc = dev_access(&d->cluster, &err);
    if (rc) return fail(&err);
    uint64_t leader = leader_now(&d->cluster);
    unsigned masters = 0;
    for (unsigned i = 0; i < DEV_MASTERS; i++)
        masters += dev_node_state(&d->cluster.nodes[i]) == DEV_RUNNING;
    char api[HOST_PORT_MAX];
    dev_node_http(dev_master(&d->cluster, leader), api);
    nodes_message(&d->cluster, leader, d->o.output);
    if (d->o.output == OUTPUT_TABLE)
        printf("\n%u masters and %u agents are up after %" PRIu64 " ms; master %" PRIu64 " leads.\n"
               "Web page and API: http://%s (or any other master)\n\nTry:\n"
               "  conclave run 'echo hello from $(hostname)'\n"
               "  conclave run --name web --count 3 'python3 -m http.server $PORT'\n"
               "  conclave dev kill leader      # watch the fail-over; conclave dev up starts it again\n"
               "  conclave log ls --limit 20    # see what is in the replicated log\n",
               masters, DEV_AGENTS, clock_mono_ms() - t0, leader, api);
    if (d->o.output == OUTPUT_TABLE) address_tell(&d->o);
    (void)fflush(stdout);
    dev_limits_tell(&d->cluster);
    return 0;
}

static int dev_status(struct dev *d, const char *node) {
    (void)node;
    uint64_t leader = leader_now(&d->cluster);
    nodes_message(&d->cluster, leader, d->o.output);
    return leader ? 0 : EXIT_NO_QUORUM;
}

/* ---- resume, down, clean ---- */

static bool dev_there(const struct dev *d, struct err *err) {
    char path[600];
    (void)snprintf(path, sizeof path, "%s/cluster", d->cluster.dir);
    return access(path, F_OK) == 0 ||
           err_set(err, ERR_NOT_FOUND, "no dev cluster found in %s; create one with conclave dev up", d->cluster.dir) ==
               0;
}

static int dev_resume(struct dev *d, const char *target) {
    struct err err = {0};
    if (!dev_there(d, &err)) return fail(&err);
    struct dev_node *n = dev_node_find(&d->cluster, target);
    if (!n) {
        (void)err_set(&err, ERR_INVALID, "invalid node '%.20s'; expected m1 to m3 or a1 to a3", target);
        return fail(&err);
    }
    uint64_t t0 = clock_mono_ms();
    enum dev_state before = dev_node_state(n);
    int rc = 0;
    if (before == DEV_PAUSED) rc = dev_node_signal(n, SIGCONT, &err);
    if (before == DEV_DOWN) rc = dev_node_start(&d->cluster, n, &err);
    unsigned agents = 0;
    for (unsigned i = DEV_MASTERS; i < DEV_NODES; i++)
        agents += dev_node_state(&d->cluster.nodes[i]) == DEV_RUNNING;
    struct dev_cluster asked = d->cluster;
    for (unsigned i = 0; i < DEV_NODES; i++) /* a node that was down before does not count as a failure now */
        if (&d->cluster.nodes[i] != n && dev_node_state(&asked.nodes[i]) == DEV_DOWN) asked.nodes[i].pid = 0;
    if (rc == 0) rc = dev_wait_ready(&asked, agents, DEV_WAIT_MS, &err);
    if (rc) return fail(&err);
    if (d->o.output == OUTPUT_TABLE)
        printf("%s was %s, is %s; the cluster was ready %" PRIu64 " ms later\n", n->name, state_text(before),
               state_text(dev_node_state(n)), clock_mono_ms() - t0);
    else
        nodes_message(&d->cluster, leader_now(&d->cluster), d->o.output);
    return 0;
}

static void dev_stop_all(struct dev *d) {
    struct err err = {0};
    uint64_t end = clock_mono_ms() + DEV_STOP_MS;
    unsigned left = DEV_NODES;
    for (unsigned i = 0; i < DEV_NODES; i++) {
        if (dev_node_state(&d->cluster.nodes[i]) == DEV_PAUSED)
            (void)dev_node_signal(&d->cluster.nodes[i], SIGCONT, &err);
        (void)dev_node_signal(&d->cluster.nodes[i], SIGTERM, &err); /* fails if it has ended, which is what we want */
    }
    while (left && clock_mono_ms() < end) {
        left = 0;
        while (waitpid(-1, NULL, WNOHANG) > 0) /* in the foreground they are our children */
            continue;
        for (unsigned i = 0; i < DEV_NODES; i++)
            left += dev_node_state(&d->cluster.nodes[i]) != DEV_DOWN;
        if (left) (void)usleep(20000);
    }
    for (unsigned i = 0; left && i < DEV_NODES; i++)
        (void)dev_node_signal(&d->cluster.nodes[i], SIGKILL, &err);
}

static int dev_down(struct dev *d, const char *node) {
    (void)node;
    struct err err = {0};
    if (!dev_there(d, &err)) return fail(&err);
    dev_stop_all(d);
    if (d->o.output == OUTPUT_TABLE)
        printf("The masters and agents are down. Tasks keep running until you run conclave dev clean, which also "
               "removes the data in %s.\n",
               d->cluster.dir);
    return 0;
}

/* Removes control groups that an agent or a shim left behind because it was killed. */
static void groups_remove(const struct dev_node *agent) {
    char path[600], text[4096];
    (void)snprintf(path, sizeof path, "%s/meta/groups", agent->dir);
    (void)text_file_read(AT_FDCWD, path, text, sizeof text);
    for (char *at = text, *end; (end = strchr(at, '\n')); at = end + 1) {
        *end = '\0';
        cgroup_base_clear(at);
    }
}

static void volumes_name(const struct dev_node *agent) {
    char pattern[2 * sizeof agent->dir + 32], *end = pattern;
    glob_t found;
    for (const char *at = agent->dir; *at; at++) {
        if (strchr("*?[\\", *at)) *end++ = '\\';
        *end++ = *at;
    }
    (void)snprintf(end, sizeof pattern - (size_t)(end - pattern), "/volumes/*/*/");
    if (glob(pattern, 0, NULL, &found) != 0) return;
    for (size_t i = 0; i < found.gl_pathc; i++)
        fprintf(stderr, "conclave: deleting the volume %s\n", found.gl_pathv[i]);
    globfree(&found);
}

/* Ends what still runs and removes what the cluster made. Other files in its directory stay. */
static int dev_clean(struct dev *d, const char *node) {
    (void)node;
    struct err err = {0};
    bool others;
    if (!dev_there(d, &err)) return fail(&err);
    dev_stop_all(d);
    unsigned left;
    for (int i = 0; (left = dev_end_tasks(&d->cluster, i >= DEV_OBEY_ROUNDS)) > 0 && i < 50; i++)
        (void)usleep(100000);
    if (left) fprintf(stderr, "conclave: %u processes were killed but have not exited yet\n", left);
    for (unsigned i = DEV_MASTERS; i < DEV_NODES; i++) {
        (void)network_release_all(d->cluster.nodes[i].dir);
        groups_remove(&d->cluster.nodes[i]);
        volumes_name(&d->cluster.nodes[i]);
    }
    if (dev_remove(&d->cluster, &others, &err)) return fail(&err);
    if (d->o.output == OUTPUT_TABLE)
        printf("The dev cluster, its tasks and its data in %s are removed.\n", d->cluster.dir);
    if (others) fprintf(stderr, "conclave: %s was not removed because it contains unrelated files\n", d->cluster.dir);
    return 0;
}

static volatile sig_atomic_t foreground_stop;

static void on_stop(int number) {
    (void)number;
    foreground_stop = 1;
}

static int dev_foreground(struct dev *d, const char *node) {
    const struct sigaction action = {.sa_handler = on_stop};
    (void)sigaction(SIGINT, &action, NULL);
    (void)sigaction(SIGTERM, &action, NULL);
    int rc = dev_up(d, node);
    if (rc) return rc;
    printf("\nPress Ctrl-C to stop the cluster.\n");
    (void)fflush(stdout);
    while (!foreground_stop)
        (void)pause();
    return dev_down(d, node);
}

static int dev_kill(struct dev *d, const char *node) {
    return dev_fault(&d->cluster, node, DEV_FAULT_KILL, d->o.output);
}

static int dev_stop(struct dev *d, const char *node) {
    return dev_fault(&d->cluster, node, DEV_FAULT_STOP, d->o.output);
}

static int dev_pause(struct dev *d, const char *node) {
    return dev_fault(&d->cluster, node, DEV_FAULT_PAUSE, d->o.output);
}

/* Runs a verb with the node that it is about, or NULL. */
static int dev_verb(int (*run)(struct dev *d, const char *node), int argc, char **argv) {
    static struct dev d;
    char dir[400];
    const struct flag table[] = {
        OPTION_FLAGS(d.o),
        {"dir", FLAG_STRING, &d.dir, 0, 300, false, "DIR",
         "cluster data directory (default: ~/.local/state/conclave/dev)"},
        {"resources", FLAG_STRING, &d.resources, 0, 100, false, "LIST",
         "resources per agent; ports are split among the agents (default: " RESOURCES_AGENT_USUAL ")"},
        {"access", FLAG_BOOL, &d.access, 0, 0, false, "", "create the user admin and require authentication"},
        {"no-tls", FLAG_BOOL, &d.no_tls, 0, 0, false, "",
         "create the cluster without certificates, using unencrypted connections"},
        {0}};
    struct err err = {0};
    int rest, code;
    if (options_parse(table, &d.o, argc, argv, &rest, &code)) return code;
    dev_default_dir(dir, sizeof dir);
    if (dev_load(d.dir ? d.dir : dir, &d.cluster, &err)) return fail(&err);
    bool by_pids = run == dev_status || (d.dir && (run == dev_down || run == dev_clean)); /* These work from outside. */
    if (!by_pids && dev_network_check(&d.cluster, &err)) return fail(&err);
    dev_connect(&d.cluster);
    return run(&d, rest < argc ? argv[rest] : NULL);
}

#define DEV_NODE "NODE is leader, m1 to m3, or a1 to a3."

#define DEV_MAIN(name, run)                                                                                            \
    int name(int argc, char **argv) {                                                                                  \
        return dev_verb(run, argc, argv);                                                                              \
    }
CLI_COMMAND("dev", NULL, dev_main, .help = "run a development cluster in the foreground until Ctrl-C");
DEV_MAIN(dev_main, dev_foreground)
CLI_COMMAND("dev", "up", dev_up_main, .help = "start a local development cluster, or restart its stopped nodes");
DEV_MAIN(dev_up_main, dev_up)
CLI_COMMAND("dev", "status", dev_status_main, .help = "list the development cluster's masters and agents");
DEV_MAIN(dev_status_main, dev_status)
CLI_COMMAND("dev", "kill", dev_kill_main, "NODE", .help = "kill a node and measure the recovery time",
            .about = DEV_NODE);
DEV_MAIN(dev_kill_main, dev_kill)
CLI_COMMAND("dev", "stop", dev_stop_main, "NODE", .help = "stop a node gracefully and measure the recovery time",
            .about = DEV_NODE);
DEV_MAIN(dev_stop_main, dev_stop)
CLI_COMMAND("dev", "pause", dev_pause_main, "NODE",
            .help = "suspend a node to simulate a hang and measure the recovery time", .about = DEV_NODE);
DEV_MAIN(dev_pause_main, dev_pause)
CLI_COMMAND("dev", "resume", dev_resume_main, "NODE", .help = "resume or restart a node", .about = DEV_NODE);
DEV_MAIN(dev_resume_main, dev_resume)
CLI_COMMAND("dev", "down", dev_down_main, .help = "stop the development cluster, leaving tasks running");
DEV_MAIN(dev_down_main, dev_down)
CLI_COMMAND("dev", "clean", dev_clean_main, .help = "stop and delete the development cluster, including its volumes");
DEV_MAIN(dev_clean_main, dev_clean)
