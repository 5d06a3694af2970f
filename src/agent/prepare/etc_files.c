/* SPDX-License-Identifier: Apache-2.0 */
#include "agent/prepare/etc_files.h"

#include <errno.h>
#include <fcntl.h>
#include <limits.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/mount.h>
#include <unistd.h>

#include "agent/common/preparer.h"
#include "agent/prepare/relay_request.h"

/* Docker gives these to every container. */
#define IPV6_HOSTS                                                                                                     \
    "::1 ip6-localhost ip6-loopback\nfe00:: ip6-localnet\nff00:: ip6-mcastprefix\nff02::1 ip6-allnodes\nff02::2 "      \
    "ip6-allrouters\n"

struct names {
    const struct container_request *request;
    const struct cni_result *network;
    const char *relay; /* its address in the container's network; NULL: it does not listen there */
    char host[HOST_NAME_MAX + 1];
};

/* Copies the lines that `keep` accepts, or all. Returns how many there were. */
static unsigned lines_copy(const char *path, bool (*keep)(const char *line), FILE *to) {
    FILE *from = fopen(path, "re");
    char *line = NULL;
    size_t size = 0;
    unsigned n = 0;
    if (!from) return 0;
    while (getline(&line, &size, from) > 0)
        if (!keep || keep(line)) n += fprintf(to, "%.*s\n", (int)strcspn(line, "\n"), line) > 0;
    free(line);
    (void)fclose(from);
    return n;
}

static bool is_server(const char *line) {
    return !strncmp(line, "nameserver", strlen("nameserver"));
}

static bool is_search(const char *line) {
    return !strncmp(line, "search", strlen("search")) || !strncmp(line, "domain", strlen("domain"));
}

static bool is_option(const char *line) {
    return !is_server(line) && !is_search(line);
}

/* A container in a network of its own cannot reach the host's loopback. */
static bool is_remote_server(const char *line) {
    char address[64];
    return sscanf(line, "nameserver %63s", address) == 1 && strncmp(address, "127.", 4) != 0 &&
           strcmp(address, "::1") != 0;
}

/* Servers of different sources are never mixed, because a resolver may ask any of them first. Only a stack's
 * resolver knows the stack's names, so other servers follow it only if it cannot forward to them. */
static void servers_print(const struct names *names, FILE *to) {
    const struct container_request *r = names->request;
    const struct container_texts *given = r->dns.n ? &r->dns : &names->network->servers;
    if (names->network->resolver) (void)fprintf(to, "nameserver %s\n", names->network->resolver);
    if (names->network->sole_resolver) return;
    for (size_t i = 0; i < given->n; i++)
        (void)fprintf(to, "nameserver %s\n", given->items[i]);
    if (given->n) return;
    if (names->relay)
        (void)fprintf(to, "nameserver %s\n", names->relay);
    else if (!lines_copy("/etc/resolv.conf", r->network ? is_remote_server : is_server, to))
        (void)lines_copy("/run/systemd/resolve/resolv.conf", is_remote_server, to);
}

/* Prints no line without words. As in Docker, the word "." only stands for an empty list. */
static void words_print(const char *key, const struct container_texts *words, FILE *to) {
    unsigned n = 0;
    for (size_t i = 0; i < words->n; i++)
        if (strcmp(words->items[i], ".") != 0) (void)fprintf(to, "%s %s", n++ ? "" : key, words->items[i]);
    if (n) (void)fputc('\n', to);
}

/* The task's parameters go before the network's result, and that before the host's file. */
static void resolv_conf_print(const struct names *names, FILE *to) {
    const struct container_request *r = names->request;
    const struct container_texts *search = r->dns_search.n ? &r->dns_search : &names->network->search;
    const struct container_texts *options = r->dns_options.n ? &r->dns_options : &names->network->options;
    servers_print(names, to);
    if (!search->n) (void)lines_copy("/etc/resolv.conf", is_search, to);
    words_print("search", search, to);
    if (!options->n) (void)lines_copy("/etc/resolv.conf", is_option, to);
    words_print("options", options, to);
}

static void hosts_print(const struct names *names, FILE *to) {
    const struct container_request *r = names->request;
    bool own = r->network || names->network->hosts;
    if (own || !lines_copy("/etc/hosts", NULL, to)) (void)fputs("127.0.0.1 localhost\n::1 localhost\n", to);
    if (names->network->hosts) (void)fputs(IPV6_HOSTS, to);
    const char *address = *names->network->address ? names->network->address : "127.0.1.1";
    if (r->domainname)
        (void)fprintf(to, "%s %s.%s %s\n", address, names->host, r->domainname, names->host);
    else if (own || r->hostname)
        (void)fprintf(to, "%s %s\n", address, names->host);
    for (size_t i = 0; i < r->hosts.n; i++) {
        int len = (int)strcspn(r->hosts.items[i], ":");
        (void)fprintf(to, "%s %.*s\n", r->hosts.items[i] + len + 1, len, r->hosts.items[i]);
    }
    if (names->network->hosts) (void)fprintf(to, HOSTS_BEGIN "%s" HOSTS_END, names->network->hosts);
}

static void hostname_print(const struct names *names, FILE *to) {
    (void)fprintf(to, "%s\n", names->host);
}

static bool needs_relay(const struct job *job, const struct cni_result *network) {
    const struct container_request *r = &job->request;
    return job->order->own_resolv_conf && r->network && strcmp(r->network, NETWORK_NONE) != 0 && !r->dns.n &&
           !network->servers.n && !network->sole_resolver;
}

int etc_files_add(const struct job *job, const struct cni_result *network, struct mounts *mounts, struct err *err) {
    static const struct {
        const char *path;
        void (*print)(const struct names *names, FILE *to);
    } files[] = {
        {"/etc/hosts", hosts_print}, {"/etc/hostname", hostname_print}, {"/etc/resolv.conf", resolv_conf_print}};
    struct names names = {.request = &job->request, .network = network};
    bool writable = job->request.image && !job->request.read_only;
    int rc = needs_relay(job, network) ? relay_request(job, &names.relay, err) : 0;
    (void)gethostname(names.host, sizeof names.host);
    for (size_t i = 0; rc == 0 && i < sizeof files / sizeof *files; i++) {
        if (!job->request.image && access(files[i].path, F_OK) != 0) continue;
        /* Beside the sandbox the file counts in the task's disk. */
        FILE *file = fopen(text_of("%s/../%s", job->order->sandbox, basename(files[i].path)), "wxe");
        if (!file) return err_sys(err, errno, "creating %s", files[i].path);
        files[i].print(&names, file);
        rc = mounts_add(mounts, fileno(file), files[i].path, writable ? 0 : MOUNT_ATTR_RDONLY, err);
        if (fclose(file) != 0) rc = err_sys(err, errno, "writing %s", files[i].path);
    }
    return rc;
}
