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

#include "base/text_file.h"

struct names {
    const struct container_request *request;
    const char *address;
    bool covered; /* /etc/resolv.conf names the agent's name server */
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

static bool is_option(const char *line) {
    return !is_server(line);
}

/* A container in a network of its own cannot reach the host's loopback. */
static bool is_remote_server(const char *line) {
    char address[64];
    return sscanf(line, "nameserver %63s", address) == 1 && strncmp(address, "127.", 4) != 0 &&
           strcmp(address, "::1") != 0;
}

/* With --dns the first line names the agent. */
static bool agent_is_remote(const struct names *names) {
    char text[128];
    return names->covered && text_file_read(AT_FDCWD, "/etc/resolv.conf", text, sizeof text) && is_remote_server(text);
}

/* The agent refuses to pass names on for another network, so such a container needs a server beside it. */
static void servers_print(const struct names *names, FILE *to) {
    bool own_network = names->request->network;
    unsigned found = lines_copy("/etc/resolv.conf", own_network ? is_remote_server : is_server, to);
    if (!found && names->covered && umount2("/etc/resolv.conf", MNT_DETACH) == 0)
        found = lines_copy("/etc/resolv.conf", is_remote_server, to);
    else if (found == 1 && own_network && agent_is_remote(names))
        found = 0;
    if (!found) (void)lines_copy("/run/systemd/resolve/resolv.conf", is_remote_server, to);
}

static void resolv_conf_print(const struct names *names, FILE *to) {
    const struct container_request *r = names->request;
    for (size_t i = 0; i < r->dns.n; i++)
        (void)fprintf(to, "nameserver %s\n", r->dns.items[i]);
    if (!r->dns.n) servers_print(names, to);
    (void)lines_copy("/etc/resolv.conf", is_option, to);
    for (size_t i = 0; i < r->dns_search.n; i++)
        (void)fprintf(to, "%s %s%s", i ? "" : "search", r->dns_search.items[i], i + 1 == r->dns_search.n ? "\n" : "");
}

static void hosts_print(const struct names *names, FILE *to) {
    const struct container_request *r = names->request;
    if (r->network || !lines_copy("/etc/hosts", NULL, to)) (void)fputs("127.0.0.1 localhost\n::1 localhost\n", to);
    if (r->network || r->hostname)
        (void)fprintf(to, "%s %s\n", *names->address ? names->address : "127.0.1.1", names->host);
    for (size_t i = 0; i < r->hosts.n; i++) {
        int len = (int)strcspn(r->hosts.items[i], ":");
        (void)fprintf(to, "%s %.*s\n", r->hosts.items[i] + len + 1, len, r->hosts.items[i]);
    }
}

static void hostname_print(const struct names *names, FILE *to) {
    (void)fprintf(to, "%s\n", names->host);
}

int etc_files_add(const struct job *job, const char *address, struct mounts *mounts, struct err *err) {
    static const struct {
        const char *path;
        void (*print)(const struct names *names, FILE *to);
    } files[] = {
        {"/etc/hosts", hosts_print}, {"/etc/hostname", hostname_print}, {"/etc/resolv.conf", resolv_conf_print}};
    struct names names = {.request = &job->request, .address = address, .covered = job->order->own_resolv_conf};
    bool writable = job->request.image && !job->request.read_only;
    int rc = 0;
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
