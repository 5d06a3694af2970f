/* SPDX-License-Identifier: Apache-2.0 */
#include "cli/slurm_step/link.h"

#include <errno.h>
#include <netdb.h>
#include <netinet/tcp.h>
#include <openssl/ssl.h>
#include <stdio.h>
#include <unistd.h>

#include "base/buf.h"
#include "base/check.h"
#include "base/clock.h"

#define HANDSHAKE_S    30
#define QUIET_MS       15000 /* a shorter wait for a member is not reported */
#define PAUSE_MAX_MS   500
#define IDENTITY_BYTES 40

static SSL_CTX *context;

/* ---- TLS ---- */

static unsigned key_copy(const struct step_link *link, char identity[IDENTITY_BYTES], unsigned char *key) {
    (void)snprintf(identity, IDENTITY_BYTES, "attempt %u member %u", link->job->attempt, link->member);
    memcpy(key, link->job->key, STEP_KEY_BYTES);
    return STEP_KEY_BYTES;
}

static unsigned on_client_key(SSL *tls, const char *hint, char *identity, unsigned identity_max, unsigned char *key,
                              unsigned key_max) {
    (void)hint;
    CHECK(identity_max >= IDENTITY_BYTES && key_max >= STEP_KEY_BYTES);
    return key_copy(SSL_get_app_data(tls), identity, key);
}

static unsigned on_server_key(SSL *tls, const char *identity, unsigned char *key, unsigned key_max) {
    char expected[IDENTITY_BYTES];
    CHECK(key_max >= STEP_KEY_BYTES);
    unsigned len = key_copy(SSL_get_app_data(tls), expected, key);
    return identity && !strcmp(identity, expected) ? len : 0;
}

/* The server has no certificate and the client trusts none, so only the key can complete a handshake. */
void step_links_init(void) {
    context = SSL_CTX_new(TLS_method());
    CHECK(context && SSL_CTX_set_min_proto_version(context, TLS1_3_VERSION) && SSL_CTX_set_num_tickets(context, 0) &&
          SSL_CTX_set_ciphersuites(context, "TLS_AES_128_GCM_SHA256"));
    SSL_CTX_set_psk_client_callback(context, on_client_key);
    SSL_CTX_set_psk_server_callback(context, on_server_key);
}

static void timeout_set(int fd, time_t seconds) {
    const struct timeval limit = {.tv_sec = seconds};
    (void)setsockopt(fd, SOL_SOCKET, SO_RCVTIMEO, &limit, sizeof limit);
    (void)setsockopt(fd, SOL_SOCKET, SO_SNDTIMEO, &limit, sizeof limit);
}

/* An established link has no timeout: only the masters decide that a member is lost. */
static bool handshake(struct step_link *link, int (*side)(SSL *tls)) {
    const int on = 1;
    (void)setsockopt(link->fd, IPPROTO_TCP, TCP_NODELAY, &on, sizeof on);
    timeout_set(link->fd, HANDSHAKE_S);
    link->tls = SSL_new(context);
    CHECK(link->tls && SSL_set_fd(link->tls, link->fd) && SSL_set_app_data(link->tls, link));
    if (side == SSL_connect) SSL_set_verify(link->tls, SSL_VERIFY_PEER, NULL);
    bool authenticated = side(link->tls) == 1 && SSL_session_reused(link->tls);
    timeout_set(link->fd, 0);
    if (!authenticated) step_link_close(link);
    return authenticated;
}

/* ---- connections ---- */

static int socket_listen(const char *host, const char *port, int family) {
    const struct addrinfo hints = {
        .ai_flags = AI_PASSIVE | AI_NUMERICHOST, .ai_family = family, .ai_socktype = SOCK_STREAM};
    struct addrinfo *found;
    const int on = 1, off = 0;
    if (getaddrinfo(host, port, &hints, &found)) return -EADDRNOTAVAIL;
    int fd = socket(found->ai_family, SOCK_STREAM | SOCK_CLOEXEC | SOCK_NONBLOCK, 0), rc = fd < 0 ? -errno : fd;
    if (fd >= 0) {
        (void)setsockopt(fd, SOL_SOCKET, SO_REUSEADDR, &on, sizeof on);
        (void)setsockopt(fd, IPPROTO_IPV6, IPV6_V6ONLY, &off, sizeof off);
        if (bind(fd, found->ai_addr, found->ai_addrlen) || listen(fd, SOMAXCONN)) rc = -errno;
        if (rc < 0) (void)close(fd);
    }
    freeaddrinfo(found);
    return rc;
}

/* The advertised address may be a name or a translated address. The daemon then listens on all addresses. */
int step_link_listen(const struct step_job *job, struct err *err) {
    const struct address *own = &job->addresses[job->rank];
    char port[8];
    (void)snprintf(port, sizeof port, "%u", own->port);
    int fd = socket_listen(own->host, port, AF_UNSPEC);
    if (fd == -EADDRNOTAVAIL) fd = socket_listen(NULL, port, AF_INET6);
    if (fd == -EAFNOSUPPORT) fd = socket_listen(NULL, port, AF_INET);
    if (fd == -EADDRINUSE) return err_set(err, ERR_EXISTS, "cannot listen on port %s: another process uses it", port);
    return fd < 0 ? err_sys(err, -fd, "cannot listen on port %s", port) : fd;
}

int step_link_accept(struct step_link *ret, const struct step_job *job, int fd) {
    *ret = (struct step_link){.fd = fd, .job = job, .member = job->rank};
    return handshake(ret, SSL_accept) ? 0 : ERR_FORBIDDEN;
}

static int socket_connect(const struct address *address, struct err *err) {
    const struct addrinfo hints = {.ai_socktype = SOCK_STREAM};
    struct addrinfo *all;
    char port[8];
    int fd = -1, sys = 0;
    (void)snprintf(port, sizeof port, "%u", address->port);
    int rc = getaddrinfo(address->host, port, &hints, &all);
    if (rc) return err_set(err, ERR_IO, "%s", gai_strerror(rc));
    for (const struct addrinfo *one = all; one && fd < 0; one = one->ai_next) {
        fd = socket(one->ai_family, SOCK_STREAM | SOCK_CLOEXEC, 0);
        if (fd >= 0) timeout_set(fd, HANDSHAKE_S);
        if (fd >= 0 && connect(fd, one->ai_addr, one->ai_addrlen) == 0) break;
        sys = errno == EINPROGRESS ? ETIMEDOUT : errno;
        if (fd >= 0) (void)close(fd);
        fd = -1;
    }
    freeaddrinfo(all);
    return fd >= 0 ? fd : err_set(err, sys == ECONNREFUSED ? ERR_CLOSED : ERR_IO, "%s", strerror(sys));
}

int step_link_connect(struct step_link *ret, const struct step_job *job, unsigned member, struct err *err) {
    const int fd = socket_connect(&job->addresses[member], err);
    char text[ADDRESS_TEXT_MAX];
    *ret = (struct step_link){.fd = fd < 0 ? -1 : fd, .job = job, .member = member};
    if (fd >= 0 && handshake(ret, SSL_connect)) return 0;
    if (fd >= 0) (void)err_set(err, ERR_IO, "the TLS handshake failed");
    return err_wrap(err, "cannot reach node %u of the job at %s", member,
                    address_format(&job->addresses[member], text));
}

int step_link_await(struct step_link *ret, const struct step_job *job, unsigned member, struct err *err) {
    const uint64_t begin_ms = clock_mono_ms();
    bool reported = false;
    while (step_link_connect(ret, job, member, err)) {
        const uint64_t waited_ms = clock_mono_ms() - begin_ms, pause_ms = 1 + waited_ms / 10;
        if (waited_ms > STEP_PATIENCE_S * UINT64_C(1000)) return err->code;
        if (waited_ms > QUIET_MS && !reported) {
            fprintf(stderr, "conclave: note: %s; still trying; firewalls must allow the agents' task ports\n",
                    err->text);
            reported = true;
        }
        (void)usleep(1000 * (useconds_t)(pause_ms < PAUSE_MAX_MS ? pause_ms : PAUSE_MAX_MS));
    }
    return 0;
}

void step_link_close(struct step_link *link) {
    SSL_free(link->tls);
    if (link->fd >= 0) (void)close(link->fd);
    *link = (struct step_link){.fd = -1};
}

/* ---- frames ---- */

StepFrame step_frame(Conclave__Step__Frame__Type type) {
    StepFrame frame = CONCLAVE__STEP__FRAME__INIT;
    frame.type = type;
    return frame;
}

/* One write for each frame makes every frame end with a TLS record. */
bool step_link_send(struct step_link *link, const StepFrame *frame) {
    const size_t len = conclave__step__frame__get_packed_size(frame), total = sizeof(uint32_t) + len;
    if (link->fd < 0 || len > STEP_FRAME_MAX) return false;
    uint8_t *bytes = malloc(total);
    CHECK(bytes);
    store_u32(bytes, (uint32_t)len);
    (void)conclave__step__frame__pack(frame, bytes + sizeof(uint32_t));
    bool sent = SSL_write(link->tls, bytes, (int)total) == (int)total;
    free(bytes);
    return sent;
}

static bool bytes_receive(struct step_link *link, uint8_t *ret, size_t len) {
    for (size_t at = 0, n = 0; at < len; at += n)
        if (!SSL_read_ex(link->tls, ret + at, len - at, &n)) return false;
    return true;
}

StepFrame *step_link_receive(struct step_link *link, struct arena *arena) {
    uint8_t head[sizeof(uint32_t)] = {0};
    if (!bytes_receive(link, head, sizeof head) || load_u32(head) > STEP_FRAME_MAX) return NULL;
    const size_t len = load_u32(head);
    uint8_t *bytes = arena_alloc(arena, len);
    if (!bytes || !bytes_receive(link, bytes, len)) return NULL;
    return conclave__step__frame__unpack(&arena->allocator, len, bytes);
}
