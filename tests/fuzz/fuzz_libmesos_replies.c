/* SPDX-License-Identifier: Apache-2.0
 * Any bytes from a server, as the replies of ZooKeeper and as the answer to a SUBSCRIBE. */
#include <unistd.h>

#include "base/check.h"
#include "detector.h"
#include "zk_lookup.h"

#define INPUT_MAX (64u << 10) /* it must fit into a socket's buffer */

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t len);

/* Makes a channel that delivers the input and then ends. Returns the server's socket. */
static int serve(struct span input, struct channel *ret) {
    int pair[2];
    CHECK(socketpair(AF_UNIX, SOCK_STREAM | SOCK_NONBLOCK, 0, pair) == 0);
    CHECK(write(pair[1], input.data, input.len) == (ssize_t)input.len && shutdown(pair[1], SHUT_WR) == 0);
    *ret = (struct channel){.poll.fd = pair[0]};
    return pair[1];
}

static void as_zookeeper(struct span input) {
    static const struct master_string where = {.path = "/mesos"};
    struct channel channel;
    struct master_list found;
    struct err err = {0};
    int server = serve(input, &channel), rc = zk_lookup(&channel, &where, NO_WAIT, &found, &err);
    CHECK(rc ? err.code == rc : found.count >= 1 && found.count <= MASTERS_MAX);
    channel_close(&channel);
    close(server);
}

static void as_master(struct span input) {
    static struct detector detector;
    struct exchange x;
    struct err err = {0};
    size_t bytes = 0;
    exchange_init(&x, NULL);
    int server = serve(input, &x.channel);
    for (struct span record; exchange_next_record(&x, &record, &err) == 0; bytes += record.len)
        CHECK(x.response.status == 200);
    CHECK(bytes <= input.len && err.code && err.code != ERR_TIMEOUT);
    detector_failed(&detector, &x.server, &x, &err);
    detector_succeeded(&detector, &x);
    CHECK(detector.members.count >= 1 && detector.members.count <= MASTERS_MAX);
    exchange_close(&x);
    close(server);
}

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t len) {
    if (len == 0 || len > INPUT_MAX) return 0;
    as_zookeeper((struct span){data, len});
    as_master((struct span){data, len});
    return 0;
}
