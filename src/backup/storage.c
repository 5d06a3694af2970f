/* SPDX-License-Identifier: Apache-2.0 */
#include "backup/storage.h"

#include <curl/curl.h>
#include <dirent.h>
#include <errno.h>
#include <stdio.h>
#include <unistd.h>

#include "backup/digest.h"
#include "backup/subprocess.h"
#include "base/array.h"
#include "base/check.h"
#include "base/clock.h"
#include "base/files/tree.h"

#define LISTING_MAX      (16u << 20)
#define TIMEOUT_MS       20000
#define DATA_LISTING_MAX (256u << 20)
#define SFTP_DELETE_MS   3600000 /* the next attempt continues */

/* Returns the next ID in a listing, without a terminator, or NULL. */
static const char *id_next(const char *at, const char *prefix) {
    while ((at = strstr(at, prefix))) {
        at += strlen(prefix);
        if (strspn(at, "0123456789abcdef") == BACKUP_SNAPSHOT_DIGITS && strchr("\"< \r\n", at[BACKUP_SNAPSHOT_DIGITS]))
            return at;
    }
    return NULL;
}

void storage_ids_parse(const char *listing, const char *prefix, struct storage_ids *ids) {
    for (const char *at = listing; ids->count < STORAGE_IDS_MAX && (at = id_next(at, prefix));)
        (void)snprintf(ids->items[ids->count++], sizeof *ids->items, "%.*s", BACKUP_SNAPSHOT_DIGITS, at);
}

static const char *id_prefix(const struct restic *r) {
    return r->url.backend == BACKUP_REST ? "\"" : "/";
}

static char *path_of(struct restic *r, const char *root, const char *relative) {
    char name[BACKUP_REPOSITORY_NAME_BYTES];
    return restic_format(r, "%s/%s/%s", root,
                         backup_generation_name(r->request->repository->generation, r->request->repository->role, name),
                         relative);
}

static bool may_continue(const struct restic *r) {
    return !r->arena->error && (!r->monitor || r->monitor->on_tick(r->monitor->ctx, 0));
}

static bool directory_list(const char *path, struct buf *output) {
    DIR *directory = opendir(path);
    if (!directory) return false;
    for (const struct dirent *entry = readdir(directory); entry; entry = readdir(directory))
        (void)buf_printf(output, "/%s\n", entry->d_name);
    (void)closedir(directory);
    return true;
}

/* ---- SFTP ---- */

struct sftp_call {
    const struct restic *restic;
    uint64_t deadline_ms;
};

static bool on_sftp_tick(void *ctx, uint64_t bytes_read) {
    const struct sftp_call *call = ctx;
    (void)bytes_read;
    return may_continue(call->restic) && clock_mono_ms() < call->deadline_ms;
}

/* A URL contains no quotes, spaces or wildcards (target.c). */
static const char *sftp_path(struct restic *r, const char *relative) {
    const char *address = r->url.text + strlen("sftp:");
    const char *root = strchr(strchr(address, '@'), *address == '/' ? '/' : ':') + 1;
    return restic_format(r, "%s%s", *root == '/' ? "" : "./", path_of(r, root, relative));
}

static bool sftp_batch(struct restic *r, const char *commands, uint64_t timeout_ms, struct buf *output) {
    char *batch = restic_format(r, "%s/sftp-batch", r->scratch.path), *argv[32] = {"sftp", "-b", batch};
    FILE *file = fopen(batch, "we");
    if (!file) return false;
    (void)fputs(commands, file);
    if (fclose(file) != 0) return false;

    size_t count = 3;
    for (char *options = restic_format(r, "%s", r->ssh_options); options;) {
        CHECK(count + 2 < sizeof argv / sizeof *argv);
        argv[count++] = strsep(&options, " ");
    }
    argv[count] = restic_format(r, "[%s]", r->url.host);
    struct sftp_call call = {r, clock_mono_ms() + timeout_ms};
    const struct subprocess process = {.argv = argv,
                                       .env = (char *[]){NULL},
                                       .directory = r->scratch.path,
                                       .output = output,
                                       .on_tick = on_sftp_tick,
                                       .ctx = &call};
    int status = 0;
    return may_continue(r) && subprocess_run(&process, &status, &(struct err){0}) == 0 && status == 0;
}

static bool sftp_run(struct restic *r, const char *verb, const char *relative, struct buf *output) {
    return sftp_batch(r, restic_format(r, "@cd %s\n@%s %s\n", sftp_path(r, ""), verb, relative), TIMEOUT_MS, output);
}

/* ---- S3 and REST ---- */

static size_t on_body(char *data, size_t size, size_t count, void *output) {
    return buf_append(output, data, size * count) == 0 ? size * count : 0;
}

static const char *http_root(struct restic *r) {
    const char *address = strchr(r->url.text, ':') + 1;
    return strstr(address, "://") ? address : restic_format(r, "https://%s", address);
}

/* libcurl signs the request, but older versions do not add the hash of the body that S3 requires. */
static struct curl_slist *s3_sign(struct restic *r, CURL *easy, const char *region) {
    const char *token = backup_credential(r->request->repository->credentials, "AWS_SESSION_TOKEN");
    char empty[BACKUP_DIGEST_BYTES];
    backup_digest("", empty);
    struct curl_slist *headers = curl_slist_append(NULL, restic_format(r, "x-amz-content-sha256: %s", empty));
    if (token) (void)curl_slist_append(headers, restic_format(r, "x-amz-security-token: %s", token));
    curl_easy_setopt(easy, CURLOPT_AWS_SIGV4, restic_format(r, "aws:amz:%s:s3", region ? region : "us-east-1"));
    return headers;
}

/* Returns the status of the response, or 0. */
static long http_request(struct restic *r, const char *method, const char *url, struct buf *output) {
    const Conclave__Backup__Credentials *credentials = r->request->repository->credentials;
    const bool is_s3 = r->url.backend == BACKUP_S3;
    CURL *easy = curl_easy_init();
    long status = 0;
    if (!easy) return 0;
    struct curl_slist *headers = is_s3 ? s3_sign(r, easy, backup_credential(credentials, "AWS_DEFAULT_REGION"))
                                       : curl_slist_append(NULL, "Accept: application/vnd.x.restic.rest.v2");
    curl_easy_setopt(easy, CURLOPT_HTTPHEADER, headers);
    curl_easy_setopt(easy, CURLOPT_URL, url);
    curl_easy_setopt(easy, CURLOPT_CUSTOMREQUEST, method);
    curl_easy_setopt(easy, CURLOPT_PROXY, "");
    curl_easy_setopt(easy, CURLOPT_NOSIGNAL, 1L);
    curl_easy_setopt(easy, CURLOPT_TIMEOUT_MS, (long)TIMEOUT_MS);
    curl_easy_setopt(easy, CURLOPT_USERNAME,
                     backup_credential(credentials, is_s3 ? "AWS_ACCESS_KEY_ID" : "RESTIC_REST_USERNAME"));
    curl_easy_setopt(easy, CURLOPT_PASSWORD,
                     backup_credential(credentials, is_s3 ? "AWS_SECRET_ACCESS_KEY" : "RESTIC_REST_PASSWORD"));
    curl_easy_setopt(easy, CURLOPT_WRITEFUNCTION, on_body);
    curl_easy_setopt(easy, CURLOPT_WRITEDATA, output);
    if (r->ca_path) {
        curl_easy_setopt(easy, CURLOPT_CAINFO, r->ca_path);
        curl_easy_setopt(easy, CURLOPT_CAPATH, NULL);
    }
    if (may_continue(r) && curl_easy_perform(easy) == CURLE_OK)
        (void)curl_easy_getinfo(easy, CURLINFO_RESPONSE_CODE, &status);
    curl_easy_cleanup(easy);
    curl_slist_free_all(headers);
    return status;
}

static bool http_run(struct restic *r, const char *method, const char *url, struct buf *output) {
    const long status = http_request(r, method, url, output);
    return status == 200 || status == 204;
}

/* The signature requires sorted and escaped parameters. */
static const char *s3_listing_url(struct restic *r, const char *directory) {
    const char *url = path_of(r, http_root(r), directory);
    if (!*url || r->arena->error) return "";
    const char *bucket = strchr(strstr(url, "://") + strlen("://"), '/') + 1, *prefix = strchr(bucket, '/') + 1;
    return restic_format(r, "%.*s?list-type=2&prefix=%s", (int)(prefix - url), url, restic_url_escape(r, prefix));
}

/* ---- all backends ---- */

static bool listing_read(struct restic *r, const char *directory, struct buf *output) {
    switch (r->url.backend) {
    case BACKUP_DIRECTORY:
        return directory_list(path_of(r, r->url.text, directory), output);
    case BACKUP_SFTP:
        return sftp_run(r, "ls -1", directory, output);
    case BACKUP_S3:
        return http_run(r, "GET", s3_listing_url(r, directory), output);
    default:
        return http_run(r, "GET", path_of(r, http_root(r), directory), output);
    }
}

bool storage_list(struct restic *r, const char *directory, struct storage_ids *ret) {
    struct buf output;
    buf_init(&output, LISTING_MAX);
    ret->count = 0;
    bool is_read = listing_read(r, restic_format(r, "%s/", directory), &output) && buf_append_byte(&output, 0) == 0;
    if (is_read) storage_ids_parse((const char *)output.data, id_prefix(r), ret);
    buf_done(&output);
    return is_read;
}

bool storage_key_remove(struct restic *r, const char *id) {
    CHECK(backup_snapshot_valid(id));
    const char *relative = restic_format(r, "keys/%s", id);
    if (!may_continue(r)) return false;
    if (r->url.backend == BACKUP_DIRECTORY) return unlink(path_of(r, r->url.text, relative)) == 0;
    if (r->url.backend == BACKUP_SFTP) return sftp_run(r, "rm", relative, NULL);
    struct buf output;
    buf_init(&output, LISTING_MAX);
    bool is_removed = http_run(r, "DELETE", path_of(r, http_root(r), relative), &output);
    buf_done(&output);
    return is_removed;
}

/* Deleting a file that does not exist disturbs no writer. A 403 can also mean that the server rejects the signature, so
 * it counts only if a listing succeeds. */
bool storage_denies_unlocking(struct restic *r) {
    static const char *const roles[] = {NULL, "*"};
    char name[BACKUP_REPOSITORY_NAME_BYTES];
    struct storage_ids keys;
    struct buf output;
    bool is_denied = false;
    if (r->url.backend != BACKUP_S3 || !storage_list(r, "keys", &keys)) return false;
    buf_init(&output, LISTING_MAX);
    for (size_t i = 0; i < ARRAY_SIZE(roles) && !is_denied; i++) {
        const char *url = restic_format(r, "%s/%s/locks/%0*d", http_root(r),
                                        backup_generation_name(r->request->repository->generation, roles[i], name),
                                        BACKUP_SNAPSHOT_DIGITS, 0);
        is_denied = http_request(r, "DELETE", url, &output) == 403;
    }
    buf_done(&output);
    return is_denied;
}

/* ---- deleting a repository ---- */

/* A missing directory is empty. The output is a string. */
static bool optional_listing_read(struct restic *r, const char *directory, struct buf *output) {
    const char *relative = restic_format(r, "%s/", directory);
    bool is_read;
    buf_clear(output);
    if (r->url.backend == BACKUP_DIRECTORY) {
        is_read = directory_list(path_of(r, r->url.text, relative), output) || errno == ENOENT;
    } else if (r->url.backend == BACKUP_SFTP) {
        is_read = sftp_batch(r, restic_format(r, "@-ls -1a %s\n", sftp_path(r, relative)), TIMEOUT_MS, output);
    } else if (r->url.backend == BACKUP_S3) {
        is_read = listing_read(r, relative, output);
    } else {
        const long status = http_request(r, "GET", path_of(r, http_root(r), relative), output);
        is_read = status == 200 || status == 404;
    }
    return is_read && !r->arena->error && buf_append_byte(output, 0) == 0;
}

bool storage_count(struct restic *r, const char *directory, char *const *known, size_t known_count, size_t *ret) {
    struct buf output;
    buf_init(&output, LISTING_MAX);
    const bool is_read = optional_listing_read(r, directory, &output);
    *ret = 0;
    for (const char *id = (const char *)output.data; is_read && (id = id_next(id, id_prefix(r)));) {
        size_t i = 0;
        while (i < known_count && strncmp(id, known[i], BACKUP_SNAPSHOT_DIGITS) != 0)
            i++;
        *ret += i == known_count;
    }
    buf_done(&output);
    return is_read;
}

static bool local_delete(struct restic *r, const char *name) {
    const char *path = path_of(r, r->url.text, name);
    return may_continue(r) && path_remove(path, NULL) == 0;
}

/* sftp ignores the errors of files that are already gone, so a listing checks the result. */
static bool sftp_directory_delete(struct restic *r, const char *directory, struct buf *output) {
    const char *path = sftp_path(r, directory);
    buf_clear(output);
    for (unsigned i = 0; !strcmp(directory, "data") && i < 256; i++)
        (void)buf_printf(output, "@-rm %s/%02x/*\n@-rmdir %s/%02x\n", path, i, path, i);
    (void)buf_printf(output, "@-rm %s/*\n@-rmdir %s\n", path, path);
    return buf_append_byte(output, 0) == 0 && sftp_batch(r, (const char *)output->data, SFTP_DELETE_MS, NULL) &&
           optional_listing_read(r, directory, output) && output->len == 1;
}

static bool http_delete(struct restic *r, const char *url) {
    struct buf output;
    buf_init(&output, LISTING_MAX);
    const long status = http_request(r, "DELETE", url, &output);
    buf_done(&output);
    return status == 200 || status == 204 || status == 404;
}

/* S3 lists 1,000 files at a time. A listing that begins as the previous one did shows that nothing was deleted. */
static bool http_directory_delete(struct restic *r, const char *directory, struct buf *output) {
    const char *base = path_of(r, http_root(r), directory);
    const bool has_levels = r->url.backend == BACKUP_S3 && !strcmp(directory, "data");
    char previous[BACKUP_SNAPSHOT_DIGITS] = "", url[2048];
    while (optional_listing_read(r, directory, output)) {
        const char *id = id_next((const char *)output->data, id_prefix(r));
        if (!id) return true;
        if (!memcmp(previous, id, sizeof previous)) return false;
        memcpy(previous, id, sizeof previous);
        for (; id; id = id_next(id, id_prefix(r))) {
            const int len = snprintf(url, sizeof url, "%s/%.*s%s%.*s", base, has_levels ? 2 : 0, id,
                                     has_levels ? "/" : "", BACKUP_SNAPSHOT_DIGITS, id);
            if (len >= (int)sizeof url || !http_delete(r, url)) return false;
        }
    }
    return false;
}

static bool directory_delete(struct restic *r, const char *directory) {
    struct buf output;
    if (r->url.backend == BACKUP_DIRECTORY) return local_delete(r, directory);
    buf_init(&output, DATA_LISTING_MAX);
    const bool is_deleted = r->url.backend == BACKUP_SFTP ? sftp_directory_delete(r, directory, &output)
                                                          : http_directory_delete(r, directory, &output);
    buf_done(&output);
    return is_deleted;
}

static bool config_delete(struct restic *r) {
    if (r->url.backend == BACKUP_DIRECTORY) return local_delete(r, "config");
    if (r->url.backend != BACKUP_SFTP) return http_delete(r, path_of(r, http_root(r), "config"));
    return sftp_batch(r, restic_format(r, "@-rm %s\n", sftp_path(r, "config")), TIMEOUT_MS, NULL);
}

/* The snapshots go first, so that nobody restores a backup that has lost part of its data. */
bool storage_delete(struct restic *r) {
    static const char *const directories[] = {"snapshots", "index", "data", "locks"};
    for (size_t i = 0; i < ARRAY_SIZE(directories); i++)
        if (!directory_delete(r, directories[i])) return false;
    if (!config_delete(r) || !directory_delete(r, "keys")) return false;
    if (r->url.backend == BACKUP_DIRECTORY) (void)rmdir(path_of(r, r->url.text, ""));
    if (r->url.backend == BACKUP_SFTP)
        (void)sftp_batch(r, restic_format(r, "@-rmdir %s\n", sftp_path(r, "")), TIMEOUT_MS, NULL);
    return true;
}
