/* SPDX-License-Identifier: Apache-2.0 */
#include "scheduler/operations/certs/ca_files.h"

#include <errno.h>
#include <limits.h>
#include <stdio.h>
#include <string.h>
#include <sys/param.h>
#include <unistd.h>

#include "base/clock.h"
#include "base/files/whole_file.h"

#define CA_LIFETIME_S (INT64_C(3650) * 86400)
#define PEM_BEGIN     "-----BEGIN CERTIFICATE-----"

static const char *next_path(const struct master_parts *parts, char ret[PATH_MAX]) {
    (void)snprintf(ret, PATH_MAX, "%s.next", parts->lead->config->ca_key);
    return ret;
}

static bool file_has(const char *path, const char *wanted) {
    char text[TLS_PEM_MAX];
    const bool has = whole_file_read(path, text, sizeof text, NULL) == 0 && !strcmp(text, wanted);
    explicit_bzero(text, sizeof text);
    return has;
}

static int file_keep(const char *path, mode_t mode, const char *text, struct err *err) {
    return file_has(path, text) ? 0 : whole_file_write(path, mode, text, err);
}

static bool bundle_has_key(const char *bundle, const char *key) {
    for (const char *at = bundle; (at = strstr(at, PEM_BEGIN)); at++)
        if (tls_key_matches(key, at)) return true;
    return false;
}

/* A new CA is valid from the same time as the old one. A certificate that was issued with a wrong clock is renewed when
 * the clock is corrected, but a CA that lies in the future would keep every host from starting. */
static struct tls_validity validity_choose(const struct tls_authority *old) {
    struct tls_cert_info info;
    const int64_t now_s = (int64_t)(clock_wall_ms() / 1000);
    int64_t age_s = 0;
    if (tls_cert_describe(old->bundle, &info) == 0) age_s = MAX(0, now_s - TLS_BACKDATE_S - info.begins_wall_s);
    return (struct tls_validity){.seconds = age_s + CA_LIFETIME_S, .age_s = age_s};
}

int ca_files_create(const struct master_parts *parts, char ret_certificate[TLS_PEM_MAX], struct err *err) {
    const struct tls_validity validity = validity_choose(parts->issuer.ca);
    struct tls_key_pair pair;
    char path[PATH_MAX];
    int rc = tls_key_pair_make(&pair, err);
    if (rc == 0) rc = tls_authority_make(pair.private_key, validity, ret_certificate, err);
    if (rc == 0) rc = whole_file_write(next_path(parts, path), 0600, pair.private_key, err);
    explicit_bzero(&pair, sizeof pair);
    return rc;
}

bool ca_files_key(const struct master_parts *parts, const char *certificate, char ret[TLS_KEY_MAX]) {
    char next[PATH_MAX];
    const char *const paths[] = {next_path(parts, next), parts->lead->config->ca_key};
    for (size_t i = 0; i < sizeof paths / sizeof *paths; i++)
        if (whole_file_read(paths[i], ret, TLS_KEY_MAX, NULL) == 0 && tls_key_matches(ret, certificate)) return true;
    explicit_bzero(ret, TLS_KEY_MAX);
    return false;
}

/* The bundle on the disk always has the CA of the key on the disk. */
static int files_write(const struct master_parts *parts, const Conclave__Rotation__CaOrder *order, const char *signer,
                       struct err *err) {
    const struct master_config *config = parts->lead->config;
    int rc = 0;
    if (!bundle_has_key(order->bundle, signer))
        return err_set(err, ERR_INVALID,
                       "its CA key belongs to none of the leader's CAs: copy the leader's ca.pem and ca.key");
    if (bundle_has_key(parts->issuer.ca->bundle, signer)) rc = file_keep(config->ca_key, 0600, signer, err);
    if (rc == 0) rc = file_keep(config->tls.ca, 0644, order->bundle, err);
    return rc ? rc : file_keep(config->ca_key, 0600, signer, err);
}

int ca_files_follow(struct master_parts *parts, const Conclave__Rotation__CaOrder *order, struct err *err) {
    const struct tls_authority *ca = parts->issuer.ca;
    char next[PATH_MAX], current[TLS_KEY_MAX];
    if (!ca || !parts->tls)
        return err_set(err, ERR_INVALID, "it does not have the CA key: copy ca.key from the leader");
    if (strlen(order->bundle) >= TLS_PEM_MAX || (order->key && strlen(order->key) >= TLS_KEY_MAX) ||
        (order->signs && !order->key))
        return err_set(err, ERR_INVALID, "the leader's order is malformed");
    int rc = whole_file_read(parts->lead->config->ca_key, current, sizeof current, err);
    const char *signer = order->signs ? order->key : current;
    const bool is_read = rc == 0 && !strcmp(ca->bundle, order->bundle) && !strcmp(ca->private_key, signer);
    if (rc == 0 && !is_read) rc = files_write(parts, order, signer, err);
    explicit_bzero(current, sizeof current);
    if (rc) return rc;
    if (order->key && !order->signs)
        rc = file_keep(next_path(parts, next), 0600, order->key, err);
    else if (unlink(next_path(parts, next)) != 0 && errno != ENOENT)
        rc = err_sys(err, errno, "cannot delete %.200s", next);
    if (rc) return rc;
    if (!is_read) {
        issuer_files_changed(&parts->issuer);
        return ERR_BUSY;
    }
    if (parts->issuer.failure.code) return err_set(err, ERR_IO, "%s", parts->issuer.failure.text);
    return tls_is_loaded(parts->tls) ? 0 : err_set(err, ERR_IO, "it cannot load the new files: see its log");
}
