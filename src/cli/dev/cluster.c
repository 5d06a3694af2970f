/* SPDX-License-Identifier: Apache-2.0 */
#include "cli/dev/dev.h"

#include <arpa/inet.h>
#include <dirent.h>
#include <errno.h>
#include <fcntl.h>
#include <inttypes.h>
#include <limits.h>
#include <signal.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/stat.h>
#include <sys/syscall.h>
#include <sys/wait.h>
#include <unistd.h>

#include "agent/names/relay.h"
#include "agent/shim/shim.h"
#include "base/clock.h"
#include "cli/client/api.h"
#include "cli/client/client.h"
#include "cli/cluster/status.h"
#include "wire/resources_need.h"
#include "wire/resources_use.h"

#define FOLLOWERS_MS 10000

/* Copies the last line of the node's log, which says why it ended. */
static void last_words(const struct dev_node *node, char *ret, size_t size) {
    char path[600], line[1024];
    (void)snprintf(ret, size, "the log is empty");
    (void)snprintf(path, sizeof path, "%s.log", node->dir);
    FILE *f = fopen(path, "re");
    if (!f) return;
    if (fseek(f, -(long)sizeof line, SEEK_END)) rewind(f); /* the file is shorter */
    while (fgets(line, sizeof line, f))
        if (line[0] != '\n') (void)snprintf(ret, size, "%.*s", (int)strcspn(line, "\n"), line);
    (void)fclose(f);
}

/* Becomes the node in the child: a session of its own, output to the log, no inherited files. Ends with 127 if that
 * fails. */
static void child_exec(const char *log, char **argv, bool in_scope) {
    int out = open(log, O_WRONLY | O_CREAT | O_APPEND | O_CLOEXEC, 0600), in = open("/dev/null", O_RDONLY | O_CLOEXEC);
    if (setsid() < 0 || out < 0 || in < 0 || dup2(in, 0) < 0 || dup2(out, 1) < 0 || dup2(out, 2) < 0) _exit(127);
    (void)close_range(3, ~0u, 0);
    if (in_scope)
        dev_scope_exec(argv);
    else
        (void)execv("/proc/self/exe", argv);
    _exit(127);
}

/* Tries once whether systemd gives a scope, because a refusal would end the agent. The reason goes to the log. */
static bool scope_granted(const char *log) {
    static enum { UNKNOWN, GRANTED, REFUSED } answer;
    int status = -1;
    if (answer != UNKNOWN) return answer == GRANTED;
    pid_t pid = dev_scope_wanted() ? fork() : -1;
    if (pid == 0) child_exec(log, (char *[]){(char *)"conclave", (char *)"--version", NULL}, true);
    answer = pid > 0 && waitpid(pid, &status, 0) == pid && status == 0 ? GRANTED : REFUSED;
    return answer == GRANTED;
}

/* Writes the masters for --masters, or for --peers with their ids. Ports are the standard ones. */
static void masters_text(const struct dev_cluster *c, bool ids, char *ret, size_t size) {
    size_t at = 0;
    for (unsigned i = 0; i < DEV_MASTERS && at < size; i++) {
        const struct dev_node *n = &c->nodes[i];
        if (ids)
            at += (size_t)snprintf(ret + at, size - at, "%s%u=%s", i ? "," : "", n->id, n->host);
        else
            at += (size_t)snprintf(ret + at, size - at, "%s%s", i ? "," : "", n->host);
    }
}

bool dev_port_taken(const char *host, uint16_t port) {
    struct sockaddr_in at = {.sin_family = AF_INET, .sin_port = htons(port)};
    int fd = socket(AF_INET, SOCK_STREAM | SOCK_CLOEXEC, 0), on = 1;
    if (fd < 0) return false;
    (void)inet_pton(AF_INET, host, &at.sin_addr);
    (void)setsockopt(fd, SOL_SOCKET, SO_REUSEADDR, &on, sizeof on); /* as the node itself does */
    bool taken = bind(fd, (struct sockaddr *)&at, sizeof at) != 0 && errno == EADDRINUSE;
    (void)close(fd);
    return taken;
}

int dev_node_start(struct dev_cluster *c, struct dev_node *node, struct err *err) {
    char log[600], id[16], peers[160], masters[160], listen[64], dns[64], attributes[64];
    struct buf resources;
    struct dev_tls_paths tls = {0};
    dev_tls_paths(c, node, &tls);
    buf_init(&resources, 4096);
    int rc = resources_ports_divide(c->resources[0] ? c->resources : RESOURCES_AGENT_USUAL, node->id, DEV_AGENTS,
                                    &resources, err);
    if (rc) return rc;
    char zookeeper[32]; /* a real ZooKeeper on this host must not keep the cluster from starting */
    (void)snprintf(zookeeper, sizeof zookeeper, "--zk-port=%d",
                   dev_port_taken(node->host, MASTER_ZK_PORT) ? 0 : MASTER_ZK_PORT);
    char *master[] = {(char *)"conclave",
                      (char *)"master",
                      (char *)"--data-dir",
                      node->dir,
                      (char *)"--cluster-id",
                      c->cluster_id,
                      (char *)"--node",
                      id,
                      (char *)"--peers",
                      peers,
                      (char *)"--open",
                      (char *)"--chaos",
                      zookeeper,
                      (char *)"--agent-timeout-ms=10000", /* the copies of a lost agent move while somebody watches */
                      (char *)"--run-dir=",               /* this host may belong to a real cluster */
                      c->tls ? (char *)"--tls-ca" : NULL,
                      tls.ca,
                      (char *)"--tls-cert",
                      tls.cert,
                      (char *)"--tls-key",
                      tls.key,
                      NULL};
    char *agent[] = {(char *)"conclave",
                     (char *)"agent",
                     (char *)"--work-dir",
                     node->dir,
                     (char *)"--masters",
                     masters,
                     (char *)"--listen",
                     listen,
                     (char *)"--advertise",
                     listen,
                     (char *)"--hostname",
                     listen,
                     (char *)"--resources",
                     (char *)resources.data,
                     (char *)"--dns",
                     dns,
                     attributes,
                     (char *)"--run-dir=",
                     c->tls ? (char *)"--tls-ca" : NULL,
                     tls.ca,
                     (char *)"--tls-cert",
                     tls.cert,
                     (char *)"--tls-key",
                     tls.key,
                     NULL};
    char state;
    (void)snprintf(log, sizeof log, "%s.log", node->dir);
    (void)snprintf(id, sizeof id, "%u", node->id);
    (void)snprintf(listen, sizeof listen, "%s", node->host);
    (void)snprintf(dns, sizeof dns, "--dns-listen=127.64.0.%u", 52 + node->id);
    (void)snprintf(attributes, sizeof attributes, "--attributes=name:%s;rack:r%u", node->name, node->id);
    masters_text(c, true, peers, sizeof peers);
    masters_text(c, false, masters, sizeof masters);
    bool in_scope = !node->master && scope_granted(log);
    pid_t pid = fork();
    if (pid == 0) child_exec(log, node->master ? master : agent, in_scope);
    buf_done(&resources);
    if (pid < 0) return err_sys(err, errno, "starting %s", node->name);
    node->pid = pid;
    if (!dev_process_look(pid, &state, &node->start_time))
        return err_set(err, ERR_IO, "%s exited immediately; see %s for details", node->name, log);
    return dev_save(c, err);
}

int dev_node_signal(const struct dev_node *node, int signal, struct err *err) {
    if (dev_node_state(node) == DEV_DOWN) return err_set(err, ERR_NOT_FOUND, "%s is not running", node->name);
    if (kill(node->pid, signal)) return err_sys(err, errno, "signalling %s", node->name);
    return 0;
}

int dev_status_check(const struct dev_cluster *c, const Conclave__Admin__Status *s, struct err *err) {
    if (s->cluster_id && !strcmp(s->cluster_id, c->cluster_id)) return 0;
    return dev_address_taken(dev_master(c, s->node)->host, MASTER_HTTP_PORT, err);
}

/* Returns ERR_IO if a node that was started has ended. */
static int nodes_check(const struct dev_cluster *c, struct err *err) {
    for (unsigned i = 0; i < DEV_NODES; i++) {
        char why[1024];
        if (!c->nodes[i].pid || dev_node_state(&c->nodes[i]) != DEV_DOWN) continue;
        last_words(&c->nodes[i], why, sizeof why);
        fprintf(stderr, "%s\n", why); /* an error has no room for a whole line of the log */
        return err_set(
            err, ERR_IO,
            "%s exited; check the other nodes with conclave dev status, or remove them with dev clean; see %s.log",
            c->nodes[i].name, c->nodes[i].dir);
    }
    return 0;
}

static bool masters_know_leader(const struct dev_cluster *c) {
    bool all = true;
    for (unsigned i = 0; all && i < DEV_MASTERS; i++) {
        if (dev_node_state(&c->nodes[i]) != DEV_RUNNING) continue;
        const Conclave__Admin__Status *own = NULL;
        char address[HOST_PORT_MAX];
        struct arena arena;
        dev_node_http(&c->nodes[i], address);
        arena_init(&arena, CLIENT_ANSWER_MAX);
        api_read_from(address, API(get_status, &own), 500, &arena);
        all = own && own->leader;
        arena_done(&arena);
    }
    return all;
}

/* The cluster is usable without a follower, so one that stays away is no error. */
static void followers_await(const struct dev_cluster *c) {
    for (const uint64_t end = clock_mono_ms() + FOLLOWERS_MS; clock_mono_ms() < end && !masters_know_leader(c);)
        (void)usleep(20000);
}

int dev_wait_ready(const struct dev_cluster *c, unsigned agents, unsigned timeout_ms, struct err *err) {
    struct options o = {0};
    uint64_t end = clock_mono_ms() + timeout_ms;
    options_dev_masters(&o);
    while (clock_mono_ms() < end) {
        struct arena arena;
        arena_init(&arena, CLIENT_ANSWER_MAX);
        Conclave__Admin__Status *s = status_gather(&o, 500, &arena, err);
        bool ready = s && s->has_agents_back && s->agents_back >= agents && strcmp(s->health, "no-quorum");
        int rc = s ? dev_status_check(c, s, err) : 0;
        arena_done(&arena);
        if (rc == 0) rc = nodes_check(c, err);
        if (rc == 0 && ready) followers_await(c);
        if (rc || ready) return rc;
        (void)usleep(20000);
    }
    return err_set(err, ERR_TIMEOUT, "the cluster was not ready within %u s; see %s/*.log for details",
                   timeout_ms / 1000, c->dir);
}

/* Tells whether the process is "conclave shim --dir DIRECTORY", or the same of a relay, and that directory is an
 * agent's of this cluster or one of its containers. Another cluster may lie inside this one's directory. */
static bool process_is_ours(const struct dev_cluster *c, long pid) {
    char path[64], text[4096];
    (void)snprintf(path, sizeof path, "/proc/%ld/cmdline", pid);
    FILE *f = fopen(path, "re");
    if (!f) return false;
    size_t n = fread(text, 1, sizeof text - 1, f);
    (void)fclose(f);
    text[n] = '\0';
    const char *const head[] = {"conclave", "shim", "--dir"};
    const char *at = text;
    for (int i = 0; i < 3; i++) {
        if (strcmp(at, head[i]) && (i != 1 || strcmp(at, RELAY_COMMAND))) return false;
        at += strlen(at) + 1;
        if (at >= text + n) return false;
    }
    for (unsigned i = DEV_MASTERS; i < DEV_NODES; i++) {
        size_t len = strlen(c->nodes[i].dir);
        if (!strncmp(at, c->nodes[i].dir, len) && (at[len] == '/' || !at[len])) return true;
    }
    return false;
}

unsigned dev_end_tasks(const struct dev_cluster *c, bool by_force) {
    unsigned found = 0;
    DIR *proc = opendir("/proc");
    if (!proc) return 0;
    for (struct dirent *e; (e = readdir(proc));) {
        long pid = strtol(e->d_name, NULL, 10);
        /* The process is held before it is looked at, so that the signal reaches no other. */
        int fd = pid > 1 ? (int)syscall(SYS_pidfd_open, (pid_t)pid, 0) : -1;
        if (fd < 0) continue;
        if (process_is_ours(c, pid)) {
            found++;
            (void)syscall(SYS_pidfd_send_signal, fd, by_force ? SIGKILL : SHIM_FORCE, NULL, 0);
        }
        (void)close(fd);
    }
    (void)closedir(proc);
    return found;
}
