/* SPDX-License-Identifier: Apache-2.0 */
#include "cli/client/ca_fetch.h"

#include <errno.h>
#include <stdio.h>
#include <string.h>
#include <sys/mman.h>
#include <unistd.h>

#include "cli/client/api.h"
#include "cli/client/connection.h"
#include "net/join_token.h"

static const struct request how = {.timeout_ms = 10000, .unverified = true, .direct = true};

int ca_memory_file(const char *bundle, char ret[CA_MEMORY_PATH_BYTES], struct err *err) {
    int fd = memfd_create("ca", MFD_CLOEXEC);
    if (fd < 0 || write(fd, bundle, strlen(bundle)) != (ssize_t)strlen(bundle))
        return err_sys(err, errno, "cannot store the CA certificate in memory");
    (void)snprintf(ret, CA_MEMORY_PATH_BYTES, "/proc/self/fd/%d", fd);
    return 0;
}

static int trust(const char *bundle, struct err *err) {
    char path[CA_MEMORY_PATH_BYTES];
    int rc = ca_memory_file(bundle, path, err);
    if (rc == 0) connection_set(&(struct connection){.ca = path});
    return rc;
}

int ca_fetch(const char *host_port, const uint8_t hash[16], char ret_bundle[TLS_PEM_MAX], struct err *err) {
    struct answer answer;
    uint8_t found[16];
    connection_set(&(struct connection){.https = true});
    int rc = api_send(host_port, API(get_ca_bundle, NULL), &how, &answer);
    (void)snprintf(ret_bundle, TLS_PEM_MAX, "%.*s", (int)answer.body.len,
                   answer.body.len ? (const char *)answer.body.data : "");
    answer_done(&answer);
    if (rc)
        return err_set(err, ERR_NO_QUORUM,
                       "%.160s; check the address and firewall, and make sure the master is running", answer.err.text);
    if (answer.status != 200)
        return err_set(err, ERR_IO,
                       "%s did not return a CA certificate (HTTP %d): make sure it is a master in a cluster created "
                       "with conclave init",
                       host_port, answer.status);
    join_hash(ret_bundle, found);
    if (memcmp(found, hash, sizeof found) == 0) return trust(ret_bundle, err);
    return err_set(err, ERR_FORBIDDEN,
                   "the CA of %.60s does not match the expected CA, so no credentials were sent. The host belongs to "
                   "another cluster, the CA has changed, or the command contains a typo",
                   host_port);
}

const char *ca_source_choose(const struct options *o) {
    connection_set(&(struct connection){.https = true});
    struct api_encoded probe = api_encode(API(get_ca_bundle, NULL), &how);
    size_t first = o->master_count > 1 ? client_first_responding(o, &probe.request) : 0;
    api_encoded_done(&probe);
    return o->masters[first < o->master_count ? first : 0];
}
