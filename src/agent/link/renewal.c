/* SPDX-License-Identifier: Apache-2.0 */
#include "agent/link/renewal.h"

#include <string.h>

#include "base/clock.h"
#include "base/log.h"
#include "base/files/whole_file.h"
#include "net/tls_paths.h"
#include "wire/arena.h"
#include "wire/protobuf.h"

#define AGAIN_MS    1500  /* a busy leader does not answer */
#define FAILED_MS   60000 /* after a failure on this host, such as a full disk */
#define LOCAL_MS    5000
#define ARENA_BYTES (1u << 20)
#define PEM_END     "-----END CERTIFICATE-----"

static void failed(struct renewal *r, const struct err *err) {
    log_event(LOG_ERROR, "certificate_not_renewed", "%s; retrying in a minute", err->text);
    r->ask_ms = clock_mono_ms() + FAILED_MS;
}

/* Keeps the first certificate of the text, and wipes all around it, which includes the key. */
static bool certificate_isolate(char *text, size_t size) {
    const char *begin = strstr(text, "-----BEGIN CERTIFICATE-----"), *end = begin ? strstr(begin, PEM_END) : NULL;
    size_t len = end ? (size_t)(end - begin) + strlen(PEM_END) : 0;
    if (end) memmove(text, begin, len);
    explicit_bzero(text + len, size - len);
    return len > 0;
}

static int files_read(struct renewal *r, struct err *err) {
    char bundle[TLS_PEM_MAX];
    int rc = whole_file_read(r->files->ca, bundle, sizeof bundle, err);
    if (rc == 0) rc = whole_file_read(r->files->cert, r->certificate, sizeof r->certificate, err);
    if (rc) return rc;
    if (!certificate_isolate(r->certificate, sizeof r->certificate) || tls_cert_describe(r->certificate, &r->held))
        return err_set(err, ERR_INVALID, "no PEM certificate found in %.200s", r->files->cert);
    r->trust = tls_trust(bundle, r->held.issuer);
    return 0;
}

static bool is_valid_now(const struct tls_cert_info *info) {
    int64_t now_s = (int64_t)(clock_wall_ms() / 1000);
    return now_s >= info->begins_wall_s && now_s < info->ends_wall_s;
}

bool renewal_sign_locally(const struct tls_files *files, const char *host) {
    struct renewal old = {.files = files};
    struct tls_authority *ca = NULL;
    struct tls_cert_info ca_info;
    struct err err;
    if (strcmp(files->cert, HOST_AGENT_CERT) != 0 || files_read(&old, &err) != 0) return false;
    if (is_valid_now(&old.held) && (!host || !strcmp(old.held.hosts, host))) return false;
    struct tls_subject subject = {.hosts = host ? host : old.held.hosts,
                                  .validity.seconds = old.held.ends_wall_s - old.held.begins_wall_s - TLS_BACKDATE_S};
    if (tls_identity_parse(old.held.identity, strlen(old.held.identity), &subject.identity) != 0) return false;
    if (tls_authority_open(HOST_MASTER_CA, HOST_CA_KEY, &ca, &err) != 0) return false;
    bool can_sign = tls_authority_signed(ca, old.certificate) && tls_cert_describe(ca->bundle, &ca_info) == 0 &&
                    is_valid_now(&ca_info);
    bool renewed = can_sign && whole_file_write(files->ca, 0644, ca->bundle, &err) == 0 &&
                   tls_cert_issue(ca, &subject, files->cert, &err) == 0;
    tls_authority_close(ca);
    if (renewed) log_event(LOG_INFO, "certificate_renewed", "file=%s hosts=%s", files->cert, subject.hosts);
    if (can_sign && !renewed) log_event(LOG_ERROR, "certificate_not_renewed", "%s", err.text);
    return renewed;
}

/* A certificate also expires while a virtual machine is suspended, or when the clock is set after the boot. */
static void invalid_replace(struct renewal *r, uint64_t now_ms) {
    struct err err;
    if (is_valid_now(&r->held) || now_ms < r->local_ms) return;
    r->local_ms = now_ms + LOCAL_MS;
    if (renewal_sign_locally(r->files, NULL) && files_read(r, &err) == 0) tls_poll(r->tls, now_ms, true);
}

static void held_send(struct renewal *r, bool ask) {
    Conclave__Link__CertificateHeld held = CONCLAVE__LINK__CERTIFICATE_HELD__INIT;
    held.trust = r->trust;
    held.public_key = ask ? r->next.public_key : NULL;
    held.certificate = ask ? r->certificate : NULL;
    (void)master_link_send(r->masters, LINK_BULK, CONCLAVE__LINK__FRAME_TYPE__CERTIFICATE_HELD, &held.base);
}

void renewal_init(struct renewal *r, const struct tls_files *files, struct tls *tls, struct master_link *masters) {
    struct err err;
    r->files = files;
    r->tls = tls;
    r->masters = masters;
    if (files_read(r, &err)) failed(r, &err);
}

void renewal_welcome(struct renewal *r) {
    if (r->files) held_send(r, false);
}

void renewal_tick(struct renewal *r, uint64_t now_ms, bool now) {
    struct err err;
    if (!r->files) return;
    invalid_replace(r, now_ms);
    r->wanted = r->wanted || now || tls_cert_due(&r->held);
    if (!r->wanted || (!now && now_ms < r->ask_ms) || !master_link_is_welcome(r->masters)) return;
    r->ask_ms = now_ms + AGAIN_MS;
    if (files_read(r, &err) || (!*r->next.public_key && tls_key_pair_make(&r->next, &err)))
        failed(r, &err);
    else
        held_send(r, true);
}

/* The bundle is written first. While the CA is being replaced, it covers the old certificate and the new one. */
static int store(struct renewal *r, const Conclave__Link__CertificateNew *issued, struct err *err) {
    struct tls_cert_info info;
    if (tls_cert_describe(issued->certificate, &info) || tls_cert_due(&info))
        return err_set(err, ERR_INVALID,
                       "the new certificate has expired or is not yet valid: check that this host's clock is in sync "
                       "with the leader");
    int rc = whole_file_write(r->files->ca, 0644, issued->bundle, err);
    if (rc == 0) rc = tls_cert_store(r->files->cert, issued->certificate, &r->next, err);
    if (rc == 0) rc = files_read(r, err);
    if (rc) return rc;
    explicit_bzero(&r->next, sizeof r->next);
    r->wanted = false;
    log_event(LOG_INFO, "certificate_renewed", "file=%s hosts=%s", r->files->cert, info.hosts);
    tls_poll(r->tls, clock_mono_ms(), true);
    held_send(r, false);
    return 0;
}

static void answer_take(struct renewal *r, const Conclave__Link__CertificateNew *issued) {
    struct err err;
    if (!issued->certificate || !issued->bundle || !issued->public_key) {
        r->wanted = true;
        renewal_tick(r, clock_mono_ms(), false);
    } else if (*r->next.public_key && !strcmp(issued->public_key, r->next.public_key) && store(r, issued, &err)) {
        failed(r, &err);
    }
}

int renewal_take(struct renewal *r, const uint8_t *payload, size_t len, struct err *err) {
    struct arena arena;
    ProtobufCMessage *message;
    arena_init(&arena, ARENA_BYTES);
    int rc = protobuf_parse(&conclave__link__certificate_new__descriptor, payload, len, 0, &arena, &message, err);
    if (rc == 0) answer_take(r, (const Conclave__Link__CertificateNew *)message);
    arena_done(&arena);
    return rc;
}
