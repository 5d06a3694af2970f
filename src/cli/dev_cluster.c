/* SPDX-License-Identifier: Apache-2.0 */
#include "cli/dev.h"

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
#include <unistd.h>

#include "agent/shim.h"
#include "agent/tree.h"
#include "base/clock.h"
#include "base/hex.h"
#include "base/rng.h"
#include "cli/client.h"
#include "cli/status.h"
#include "wire/resources_need.h"
#include "wire/resources_use.h"

#define CLUSTER_FILE_HEAD "conclave-dev 1"

static void nodes_name(struct dev_cluster *c) {
    for (unsigned i = 0; i < DEV_NODES; i++) {
        struct dev_node *n = &c->nodes[i];
        n->master = i < DEV_MASTERS;
        n->id = n->master ? i + 1 : i - DEV_MASTERS + 1;
        (void)snprintf(n->name, sizeof n->name, "%c%u", n->master ? 'm' : 'a', n->id);
        (void)snprintf(n->host, sizeof n->host, n->master ? DEV_MASTER_HOST : "127.0.0.2%u", n->id);
        char dir[sizeof n->dir];
        (void)snprintf(dir, sizeof dir, "%s/%s", c->dir, n->name);
        memcpy(n->dir, dir, sizeof dir);
    }
}

static void cluster_new(struct dev_cluster *c) {
    uint8_t id[16];
    random_bytes(id, sizeof id);
    hex16_text(id, c->cluster_id);
}

static int cluster_line(struct dev_cluster *c, const char *line) {
    char name[8], value[128];
    long pid;
    uint64_t start;
    if (sscanf(line, "cluster-id %32s", c->cluster_id) == 1) return 0;
    if (!strcmp(line, "tls\n")) {
        c->tls = true;
        return 0;
    }
    if (sscanf(line, "resources %127s", value) == 1) {
        (void)snprintf(c->resources, sizeof c->resources, "%s", value);
        return 0;
    }
    if (sscanf(line, "process %7s %ld %" SCNu64, name, &pid, &start) != 3 || pid <= 1) return ERR_CORRUPT;
    struct dev_node *node = dev_node_find(c, name);
    if (!node) return ERR_CORRUPT;
    node->pid = (pid_t)pid;
    node->start_time = start;
    return 0;
}

int dev_load(const char *dir, struct dev_cluster *ret, struct err *err) {
    char path[600], line[256];
    uint8_t id[16];
    *ret = (struct dev_cluster){0};
    char *real = realpath(dir, NULL); /* as in the command lines of shims; NULL if there is no directory yet */
    int len = snprintf(ret->dir, sizeof ret->dir, "%s", real ? real : dir);
    free(real);
    if (len >= (int)sizeof ret->dir) return err_set(err, ERR_INVALID, "--dir: the name is too long");
    nodes_name(ret);
    (void)snprintf(path, sizeof path, "%s/cluster", ret->dir);
    FILE *f = fopen(path, "re");
    if (!f && errno == ENOENT) {
        cluster_new(ret);
        ret->fresh = true;
        return 0;
    }
    if (!f) return err_sys(err, errno, "%s", path);
    int rc =
        fgets(line, sizeof line, f) && !strncmp(line, CLUSTER_FILE_HEAD, strlen(CLUSTER_FILE_HEAD)) ? 0 : ERR_CORRUPT;
    while (rc == 0 && fgets(line, sizeof line, f))
        rc = cluster_line(ret, line);
    (void)fclose(f);
    if (rc == 0 && !hex16_parse(ret->cluster_id, id)) rc = ERR_CORRUPT;
    return rc ? err_set(err, rc, "%s is damaged, or conclave dev did not write it: give another --dir", path) : 0;
}

void dev_default_dir(char *ret, size_t size) {
    const char *state = getenv("XDG_STATE_HOME"), *home = getenv("HOME");
    if (state && *state)
        (void)snprintf(ret, size, "%s/conclave/dev", state);
    else
        (void)snprintf(ret, size, "%s/.local/state/conclave/dev", home && *home ? home : "/tmp");
}

bool dev_is_down(void) {
    struct dev_cluster c;
    char dir[sizeof c.dir];
    struct err err;
    dev_default_dir(dir, sizeof dir);
    if (dev_load(dir, &c, &err) || c.fresh) return false;
    for (unsigned i = 0; i < DEV_MASTERS; i++)
        if (dev_node_state(&c.nodes[i]) != DEV_DOWN) return false;
    return true;
}

int dev_save(const struct dev_cluster *c, struct err *err) {
    char path[600], next[640];
    for (char *slash = strchr(c->dir + 1, '/'); slash; slash = strchr(slash + 1, '/')) { /* parents */
        char parent[400];
        (void)snprintf(parent, sizeof parent, "%.*s", (int)(slash - c->dir), c->dir);
        (void)mkdir(parent, 0755);
    }
    if (mkdir(c->dir, 0700) && errno != EEXIST) return err_sys(err, errno, "making %s", c->dir);
    (void)snprintf(path, sizeof path, "%s/cluster", c->dir);
    (void)snprintf(next, sizeof next, "%s.next", path);
    FILE *f = fopen(next, "we");
    if (!f) return err_sys(err, errno, "%s", next);
    fprintf(f, CLUSTER_FILE_HEAD "\ncluster-id %s\n", c->cluster_id);
    if (c->tls) fprintf(f, "tls\n");
    if (c->resources[0]) fprintf(f, "resources %s\n", c->resources);
    for (unsigned i = 0; i < DEV_NODES; i++)
        if (c->nodes[i].pid)
            fprintf(f, "process %s %ld %" PRIu64 "\n", c->nodes[i].name, (long)c->nodes[i].pid, c->nodes[i].start_time);
    if (fclose(f) || rename(next, path)) return err_sys(err, errno, "%s", path);
    return 0;
}

int dev_directory_free(const struct dev_cluster *c, struct err *err) {
    if (!c->fresh) return 0;
    DIR *dir = opendir(c->dir);
    if (!dir) return errno == ENOENT ? 0 : err_sys(err, errno, "--dir: %s", c->dir);
    int rc = 0;
    for (const struct dirent *e; rc == 0 && (e = readdir(dir));)
        if (strcmp(e->d_name, ".") != 0 && strcmp(e->d_name, "..") != 0)
            rc = err_set(err, ERR_EXISTS,
                         "%s has other files (%.60s) and no dev cluster: give --dir a directory that is new or empty",
                         c->dir, e->d_name);
    (void)closedir(dir);
    return rc;
}

int dev_remove(const struct dev_cluster *c, bool *ret_others, struct err *err) {
    char path[600];
    *ret_others = false;
    (void)snprintf(path, sizeof path, "%s/tls", c->dir);
    int rc = tree_remove(AT_FDCWD, path, err);
    for (unsigned i = 0; i < DEV_NODES; i++) { /* what cannot be removed does not keep the rest */
        int failed = tree_remove(AT_FDCWD, c->nodes[i].dir, rc ? NULL : err);
        if (rc == 0) rc = failed;
        (void)snprintf(path, sizeof path, "%s.log", c->nodes[i].dir);
        if (unlink(path) && errno != ENOENT && rc == 0) rc = err_sys(err, errno, "removing %s", path);
    }
    if (rc) return rc;
    (void)snprintf(path, sizeof path, "%s/cluster.next", c->dir);
    (void)unlink(path); /* is there only if a write of the next file was interrupted */
    (void)snprintf(path, sizeof path, "%s/cluster", c->dir);
    if (unlink(path)) return err_sys(err, errno, "removing %s", path);
    if (rmdir(c->dir) == 0) return 0;
    *ret_others = errno == ENOTEMPTY || errno == EEXIST;
    return *ret_others ? 0 : err_sys(err, errno, "removing %s", c->dir);
}

/* Reads the state letter and the start time of a process. Returns false if it does not exist. */
static bool process_look(pid_t pid, char *ret_state, uint64_t *ret_start) {
    char path[64], text[1024];
    (void)snprintf(path, sizeof path, "/proc/%ld/stat", (long)pid);
    FILE *f = fopen(path, "re");
    if (!f) return false;
    size_t n = fread(text, 1, sizeof text - 1, f);
    (void)fclose(f);
    text[n] = '\0';
    char *at = strrchr(text, ')'); /* the name of the process comes before it and may contain anything */
    if (!at || at[1] != ' ') return false;
    *ret_state = at[2];
    at += 3;
    for (int field = 4; field <= 22; field++) {
        while (*at == ' ')
            at++;
        if (field == 22) return sscanf(at, "%" SCNu64, ret_start) == 1;
        while (*at && *at != ' ')
            at++;
    }
    return false;
}

enum dev_state dev_node_state(const struct dev_node *node) {
    char state;
    uint64_t start;
    if (node->pid <= 1 || !process_look(node->pid, &state, &start) || start != node->start_time || state == 'Z' ||
        state == 'X')
        return DEV_DOWN;
    return state == 'T' ? DEV_PAUSED : DEV_RUNNING;
}

void dev_node_http(const struct dev_node *node, char ret[HOST_PORT_MAX]) {
    (void)snprintf(ret, HOST_PORT_MAX, "%s:%d", node->host, node->master ? MASTER_HTTP_PORT : AGENT_HTTP_PORT);
}

const struct dev_node *dev_master(const struct dev_cluster *c, uint64_t id) {
    return &c->nodes[id >= 1 && id <= DEV_MASTERS ? id - 1 : 0];
}

struct dev_node *dev_node_find(struct dev_cluster *c, const char *name) {
    for (unsigned i = 0; i < DEV_NODES; i++)
        if (!strcmp(c->nodes[i].name, name)) return &c->nodes[i];
    return NULL;
}

/* Copies the last line of the node's log, which says why it ended. */
static void last_words(const struct dev_node *node, char *ret, size_t size) {
    char path[600], line[1024];
    (void)snprintf(ret, size, "its log is empty");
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
static void child_exec(const char *log, char **argv) {
    int out = open(log, O_WRONLY | O_CREAT | O_APPEND | O_CLOEXEC, 0600), in = open("/dev/null", O_RDONLY | O_CLOEXEC);
    if (setsid() < 0 || out < 0 || in < 0 || dup2(in, 0) < 0 || dup2(out, 1) < 0 || dup2(out, 2) < 0) _exit(127);
    (void)close_range(3, ~0u, 0);
    (void)execv("/proc/self/exe", argv);
    _exit(127);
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
    pid_t pid = fork();
    if (pid == 0) child_exec(log, node->master ? master : agent);
    buf_done(&resources);
    if (pid < 0) return err_sys(err, errno, "starting %s", node->name);
    node->pid = pid;
    if (!process_look(pid, &state, &node->start_time))
        return err_set(err, ERR_IO, "%s ended at once; %s says why", node->name, log);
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
        return err_set(err, ERR_IO,
                       "%s ended; conclave dev status shows what runs on, dev clean removes all, and more is in %s.log",
                       c->nodes[i].name, c->nodes[i].dir);
    }
    return 0;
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
        if (rc || ready) return rc;
        (void)usleep(20000);
    }
    return err_set(err, ERR_TIMEOUT, "the cluster was not ready within %u s; the logs in %s/*.log say why",
                   timeout_ms / 1000, c->dir);
}

/* Tells whether the process is "conclave shim --dir DIRECTORY" with a directory inside the cluster's. */
static bool shim_is_ours(const struct dev_cluster *c, long pid) {
    char path[64], text[4096];
    (void)snprintf(path, sizeof path, "/proc/%ld/cmdline", pid);
    FILE *f = fopen(path, "re");
    if (!f) return false;
    size_t n = fread(text, 1, sizeof text - 1, f), len = strlen(c->dir);
    (void)fclose(f);
    text[n] = '\0';
    const char *const head[] = {"conclave", "shim", "--dir"};
    const char *at = text;
    for (int i = 0; i < 3; i++) {
        if (strcmp(at, head[i])) return false;
        at += strlen(at) + 1;
        if (at >= text + n) return false;
    }
    return !strncmp(at, c->dir, len) && at[len] == '/';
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
        if (shim_is_ours(c, pid)) {
            found++;
            (void)syscall(SYS_pidfd_send_signal, fd, by_force ? SIGKILL : SHIM_FORCE, NULL, 0);
        }
        (void)close(fd);
    }
    (void)closedir(proc);
    return found;
}
