/* SPDX-License-Identifier: Apache-2.0 */
#include "backup/target.h"

#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include "backup/digest.h"
#include "base/array.h"
#include "base/number.h"
#include "base/files/whole_file.h"

#define PLAIN_CHARACTERS  "abcdefghijklmnopqrstuvwxyz0123456789-"
#define NAME_CHARACTERS   PLAIN_CHARACTERS "ABCDEFGHIJKLMNOPQRSTUVWXYZ._"
#define PATH_CHARACTERS   NAME_CHARACTERS "/+=,"
#define READABLE_ROLE_MAX 48
#define VALUE_MAX         8192

/* restic runs as root, and other variables could make it run a command or read a file. */
static const struct {
    const char *name;
    enum backup_backend backend;
} allowed[] = {
    {"AWS_ACCESS_KEY_ID", BACKUP_S3},  {"AWS_SECRET_ACCESS_KEY", BACKUP_S3},  {"AWS_SESSION_TOKEN", BACKUP_S3},
    {"AWS_DEFAULT_REGION", BACKUP_S3}, {"RESTIC_REST_USERNAME", BACKUP_REST}, {"RESTIC_REST_PASSWORD", BACKUP_REST},
};

static bool skip(const char **at, const char *prefix) {
    if (strncmp(*at, prefix, strlen(prefix)) != 0) return false;
    *at += strlen(prefix);
    return true;
}

/* Users and hosts become arguments of ssh, so they must not look like options. */
static bool name_read(const char **at, const char *characters, char *ret, size_t size) {
    size_t len = strspn(*at, characters);
    if (len == 0 || len >= size || **at == '-') return false;
    memcpy(ret, *at, len);
    ret[len] = '\0';
    *at += len;
    return true;
}

static bool endpoint_read(const char **at, struct backup_url *url) {
    bool is_ipv6 = skip(at, "[");
    if (!name_read(at, is_ipv6 ? "0123456789abcdefABCDEF:." : NAME_CHARACTERS, url->host, sizeof url->host))
        return false;
    if (is_ipv6 && !skip(at, "]")) return false;
    if (!skip(at, ":")) return true;
    size_t len = strcspn(*at, "/");
    uint64_t port = 0;
    if (!number_parse(*at, len, UINT16_MAX, &port) || port == 0) return false;
    url->port = (uint16_t)port;
    *at += len;
    return true;
}

static bool is_path(const char *text) {
    return *text && !text[strspn(text, PATH_CHARACTERS)];
}

static bool scheme_skip(const char **at) {
    return skip(at, "https://") || skip(at, "http://");
}

static bool directory_read(const char *at, struct backup_url *url) {
    (void)url;
    return *at && !at[strspn(at, PATH_CHARACTERS " @:")];
}

static bool s3_read(const char *at, struct backup_url *url) {
    (void)scheme_skip(&at);
    return endpoint_read(&at, url) && skip(&at, "/") && *at != '/' && is_path(at);
}

static bool sftp_read(const char *at, struct backup_url *url) {
    bool is_url = skip(&at, "//");
    if (!name_read(&at, NAME_CHARACTERS, url->user, sizeof url->user) || !skip(&at, "@")) return false;
    if (is_url) return endpoint_read(&at, url) && skip(&at, "/") && is_path(at);
    return name_read(&at, NAME_CHARACTERS, url->host, sizeof url->host) && skip(&at, ":") && is_path(at);
}

static bool rest_read(const char *at, struct backup_url *url) {
    return scheme_skip(&at) && endpoint_read(&at, url) && (!*at || (*at == '/' && is_path(at)));
}

static const struct {
    const char *prefix;
    bool (*parse)(const char *at, struct backup_url *url);
    const char *syntax;
} backends[] = {
    [BACKUP_DIRECTORY] = {"/", directory_read, "an absolute path of letters, digits, spaces and -._/+=,@:"},
    [BACKUP_S3] = {"s3:", s3_read, "s3:HOST/BUCKET[/PREFIX], such as s3:s3.amazonaws.com/backups"},
    [BACKUP_SFTP] = {"sftp:", sftp_read, "sftp:USER@HOST:PATH or sftp://USER@HOST:PORT/PATH"},
    [BACKUP_REST] = {"rest:", rest_read,
                     "rest:https://HOST[:PORT][/PATH], with any login in RESTIC_REST_USERNAME and "
                     "RESTIC_REST_PASSWORD"},
};

int backup_url_parse(const char *text, struct backup_url *ret, struct err *err) {
    struct backup_url url = {0};
    size_t len = strlen(text);
    if (len > BACKUP_URL_MAX) return err_set(err, ERR_INVALID, "the backup URL exceeds %d bytes", BACKUP_URL_MAX);
    while (len > 0 && text[len - 1] == '/')
        len--;
    memcpy(url.text, text, len);
    for (size_t i = 0; i < ARRAY_SIZE(backends); i++) {
        const char *at = url.text;
        if (!skip(&at, backends[i].prefix)) continue;
        if (!backends[i].parse(at, &url))
            return err_set(err, ERR_INVALID, "invalid backup URL: expected %s", backends[i].syntax);
        url.backend = (enum backup_backend)i;
        *ret = url;
        return 0;
    }
    return err_set(err, ERR_INVALID,
                   "invalid backup URL: expected s3:HOST/BUCKET, sftp:USER@HOST:PATH, rest:https://HOST, or the "
                   "absolute path of a directory that every host mounts");
}

const char *backup_credential(const Conclave__Backup__Credentials *credentials, const char *name) {
    for (size_t i = 0; credentials && i < credentials->n_variables; i++)
        if (!strcmp(credentials->variables[i]->name, name)) return credentials->variables[i]->value;
    return NULL;
}

static int variables_check(enum backup_backend backend, const Conclave__Backup__Credentials *credentials,
                           struct err *err) {
    size_t known = 0;
    for (size_t i = 0; i < ARRAY_SIZE(allowed); i++) {
        const char *value = backup_credential(credentials, allowed[i].name);
        if (!value || allowed[i].backend != backend) continue;
        if (!*value || strlen(value) > VALUE_MAX || strpbrk(value, "\r\n"))
            return err_set(err, ERR_INVALID, "%s must be one line of 1 to %d bytes, without a carriage return",
                           allowed[i].name, VALUE_MAX);
        known++;
    }
    if (known < credentials->n_variables)
        return err_set(err, ERR_INVALID, "a credential variable is repeated, or is not supported for this backup URL");
    return 0;
}

static int ssh_check(const struct backup_url *url, const Conclave__Backup__Credentials *credentials, struct err *err) {
    if (!credentials->ssh_key || !strstr(credentials->ssh_key, "PRIVATE KEY-----"))
        return err_set(err, ERR_INVALID, "an SFTP target requires --ssh-key with a private key that has no passphrase");
    if (!credentials->known_hosts || !*credentials->known_hosts)
        return err_set(err, ERR_INVALID,
                       "an SFTP target requires --known-hosts with the server's host key; to get the key, run "
                       "ssh-keyscan -p %d %s",
                       url->port ? url->port : 22, url->host);
    return 0;
}

int backup_target_check(const char *url, const Conclave__Backup__Credentials *credentials, struct err *err) {
    static const Conclave__Backup__Credentials none = CONCLAVE__BACKUP__CREDENTIALS__INIT;
    struct backup_url parsed;
    if (!credentials) credentials = &none;
    int rc = backup_url_parse(url, &parsed, err);
    if (!rc) rc = variables_check(parsed.backend, credentials, err);
    if (rc) return rc;
    if (protobuf_c_message_get_packed_size(&credentials->base) > BACKUP_CREDENTIALS_MAX)
        return err_set(err, ERR_INVALID, "the storage credentials exceed %u KiB", BACKUP_CREDENTIALS_MAX >> 10);
    if (credentials->ca_certificate && parsed.backend != BACKUP_S3 && parsed.backend != BACKUP_REST)
        return err_set(err, ERR_INVALID, "--storage-ca applies only to S3 and REST targets");
    if (credentials->ca_certificate && !strstr(credentials->ca_certificate, "-----BEGIN CERTIFICATE-----"))
        return err_set(err, ERR_INVALID, "--storage-ca requires a certificate in PEM format");
    if (parsed.backend == BACKUP_SFTP) return ssh_check(&parsed, credentials, err);
    if (credentials->ssh_key || credentials->known_hosts)
        return err_set(err, ERR_INVALID, "--ssh-key and --known-hosts apply only to SFTP targets");
    /* Without keys, restic would use the host's cloud identity, which a replacement host may not have. */
    if (parsed.backend == BACKUP_S3 && (!backup_credential(credentials, "AWS_ACCESS_KEY_ID") ||
                                        !backup_credential(credentials, "AWS_SECRET_ACCESS_KEY")))
        return err_set(err, ERR_INVALID,
                       "an S3 target requires the environment variables AWS_ACCESS_KEY_ID and AWS_SECRET_ACCESS_KEY");
    if (parsed.backend == BACKUP_REST && credentials->n_variables == 1)
        return err_set(err, ERR_INVALID, "set both RESTIC_REST_USERNAME and RESTIC_REST_PASSWORD, or neither");
    return 0;
}

static int file_collect(const char *path, struct arena *arena, char **ret, struct err *err) {
    if (!path) return 0;
    char *text = arena_alloc(arena, BACKUP_CREDENTIALS_MAX);
    if (!text) return err_set(err, ERR_NOMEM, "out of memory");
    int rc = whole_file_read(path, text, BACKUP_CREDENTIALS_MAX, err);
    if (!rc) *ret = text;
    return rc;
}

static Conclave__Backup__Credentials *variables_collect(enum backup_backend backend, struct arena *arena) {
    struct {
        Conclave__Backup__Credentials credentials;
        Conclave__Backup__Credentials__Variable variables[ARRAY_SIZE(allowed)], *list[ARRAY_SIZE(allowed)];
    } *all = arena_alloc(arena, sizeof *all);
    if (!all) return NULL;
    conclave__backup__credentials__init(&all->credentials);
    all->credentials.variables = all->list;
    for (size_t i = 0; i < ARRAY_SIZE(allowed); i++) {
        char *value = getenv(allowed[i].name);
        if (allowed[i].backend != backend || !value || !*value) continue;
        conclave__backup__credentials__variable__init(&all->variables[i]);
        all->variables[i].name = (char *)allowed[i].name;
        all->variables[i].value = value;
        all->list[all->credentials.n_variables++] = &all->variables[i];
    }
    return &all->credentials;
}

int backup_credentials_collect(const char *url, const struct backup_credential_files *files, struct arena *arena,
                               Conclave__Backup__Credentials **ret, struct err *err) {
    struct backup_url parsed;
    int rc = backup_url_parse(url, &parsed, err);
    if (rc) return rc;
    Conclave__Backup__Credentials *credentials = variables_collect(parsed.backend, arena);
    if (!credentials) return err_set(err, ERR_NOMEM, "out of memory");
    rc = file_collect(files->ssh_key, arena, &credentials->ssh_key, err);
    if (!rc) rc = file_collect(files->known_hosts, arena, &credentials->known_hosts, err);
    if (!rc) rc = file_collect(files->ca_certificate, arena, &credentials->ca_certificate, err);
    if (!rc) rc = backup_target_check(url, credentials, err);
    if (!rc) *ret = credentials;
    return rc;
}

/* The names are a stored format. They need no escaping in a URL, and stay distinct on a file system that ignores case.
 * A plain name has neither '_' nor '.', so it cannot collide with the other two forms. */
const char *backup_repository_name(const char *role, char ret[BACKUP_REPOSITORY_NAME_BYTES]) {
    char readable[READABLE_ROLE_MAX + 1] = "", digest[BACKUP_DIGEST_BYTES];
    if (!role || !strcmp(role, "*")) {
        (void)snprintf(ret, BACKUP_REPOSITORY_NAME_BYTES, "%s", role ? "roles/_default" : "cluster");
        return ret;
    }
    for (size_t i = 0; i < READABLE_ROLE_MAX && role[i]; i++)
        readable[i] = (char)(strchr(PLAIN_CHARACTERS, role[i]) ? role[i] : '_');
    if (strlen(role) <= READABLE_ROLE_MAX && !strchr(readable, '_')) {
        (void)snprintf(ret, BACKUP_REPOSITORY_NAME_BYTES, "roles/%s", readable);
        return ret;
    }
    backup_digest(role, digest);
    (void)snprintf(ret, BACKUP_REPOSITORY_NAME_BYTES, "roles/%s.%.32s", readable, digest);
    return ret;
}

const char *backup_generation_name(const char *generation, const char *role, char ret[BACKUP_REPOSITORY_NAME_BYTES]) {
    char plain[BACKUP_REPOSITORY_NAME_BYTES];
    if (!generation) return backup_repository_name(role, ret);
    const char *name = role ? strchr(backup_repository_name(role, plain), '/') + 1 : "_cluster";
    const int len = (int)strspn(generation, "0123456789ABCDEFGHIJKLMNOPQRSTUVWXYZ");
    (void)snprintf(ret, BACKUP_REPOSITORY_NAME_BYTES, "roles/%.*s.%.90s", len < 4 ? len : 4, generation, name);
    return ret;
}
