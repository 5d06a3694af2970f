/* SPDX-License-Identifier: Apache-2.0 */
#include "agent/prepare/image_pull.h"

#include <arpa/inet.h>
#include <errno.h>
#include <fcntl.h>
#include <sha2.h>
#include <string.h>
#include <sys/stat.h>
#include <unistd.h>

#include "agent/common/crash_point.h"
#include "agent/common/preparer.h"
#include "agent/common/sealed.h"
#include "agent/prepare/fetcher_program.h"
#include "agent/prepare/image_stack.h"
#include "agent/prepare/image_store.h"
#include "base/clock.h"
#include "base/err_cause.h"
#include "base/text_file.h"

#define STALL_SECONDS 300
#define MEASURE_PART  20 /* Measuring takes at most one such part of the time, however many files there are. */

/* ---- tools ---- */

/* As in Docker, a registry on this host needs no TLS. */
static bool on_loopback(const char *image) {
    struct in_addr address;
    const char *host = text_of("%.*s", (int)strcspn(image, ":/"), image);
    if (!strchr(image, '/')) return false;
    return !strcmp(host, "localhost") ||
           (inet_pton(AF_INET, host, &address) == 1 && ntohl(address.s_addr) >> 24 == 127);
}

static const char *tls_flag(const struct pull *p) {
    return on_loopback(p->job->request.image) ? "--tls-verify=false" : NULL;
}

/* After a 429, skopeo waits for up to minutes, and says so only in its debug log. */
static const char *log_flag(const struct pull *p) {
    return p->repository ? "--debug" : "--debug=false";
}

int pull_size_check(struct pull *p, struct err *err) {
    uint64_t begun_ms = clock_mono_ms(), bytes = cache_measure(&p->cache, p->tmp), now_ms = clock_mono_ms();
    if (bytes != p->bytes) p->grown_ms = now_ms;
    p->bytes = bytes;
    p->measure_ms = now_ms + (now_ms - begun_ms) * MEASURE_PART;
    if (bytes <= p->cache.bytes_max) return 0;
    return err_set(err, ERR_LIMIT, "the image exceeds the agent's %.0f MB limit (--image-store-mb)",
                   (double)p->cache.bytes_max / MEGABYTE);
}

static int on_tick(void *ctx, struct err *err) {
    struct pull *p = ctx;
    bool due = clock_mono_ms() >= p->measure_ms;
    int rc = due ? pull_size_check(p, err) : 0;
    if (rc) return rc;
    if (strcasestr(p->tool_line, "too many requests"))
        job_progress(p->job, text_of("Waiting to retry: %s", pull_limit_text(p->job)));
    else
        job_progress(p->job, text_of("%s the image %.150s: %.1f MB", p->doing, p->job->request.image,
                                     (double)p->bytes / MEGABYTE));
    if (due && clock_mono_ms() >= p->grown_ms + STALL_SECONDS * UINT64_C(1000))
        return err_set(err, ERR_TIMEOUT, "no data received for %d s", STALL_SECONDS);
    rc = pull_download_space_require(p, tls_flag(p), err);
    return rc ? rc : pull_space_require(p, 0, err);
}

int pull_tool(struct pull *p, const char *doing, const char *output, struct tool tool, struct err *err) {
    tool.output = open(output, O_WRONLY | O_CREAT | O_TRUNC | O_CLOEXEC, 0600);
    if (tool.output < 0) return err_sys(err, errno, "creating %s", output);
    tool.tick = on_tick;
    tool.tick_ctx = p;
    tool.ret_line = p->tool_line;
    tool.seconds = TOOL_SECONDS_LONG;
    p->doing = doing;
    p->grown_ms = clock_mono_ms();
    job_progress(p->job, text_of("%s the image %s", doing, p->job->request.image));
    int rc = tool_run(&tool, err);
    (void)close(tool.output);
    *p->tool_line = '\0';
    return rc ? rc : on_tick(p, err);
}

int pull_step(struct pull *p, const char *doing, const char *output, const char *const *argv, struct err *err) {
    return pull_tool(p, doing, output, (struct tool){.argv = argv, .env = p->skopeo_env}, err);
}

int pull_copy(struct pull *p, const char *source, enum copy_mode mode, char ret[IMAGE_DIGEST_TEXT], struct err *err) {
    const char *argv[16] = {"skopeo",
                            "--tmpdir=.",
                            "copy",
                            "--quiet",
                            "--remove-signatures",
                            "--digestfile=digest",
                            "--dest-oci-accept-uncompressed-layers"};
    const char **next = argv;
    while (*next)
        next++;
    if (on_loopback(p->job->request.image)) *next++ = "--src-tls-verify=false";
    *next++ = log_flag(p);
    p->verbatim = mode != COPY_CONVERTED;
    if (p->verbatim) *next++ = "--preserve-digests";
    if (mode == COPY_TOP_LEVEL) *next++ = "--multi-arch=index-only";
    *next++ = source;
    *next = PULL_SOURCE;
    p->unsized_source = source;
    int rc = pull_download_space_require(p, tls_flag(p), err);
    if (rc == 0) rc = pull_step(p, "Pulling", "/dev/null", argv, err);
    p->unsized_source = NULL;
    if (rc) return rc;
    (void)text_file_read(AT_FDCWD, "digest", ret, IMAGE_DIGEST_TEXT);
    return image_digest_valid(ret) ? 0 : err_set(err, ERR_PARSE, "skopeo did not return a SHA-256 digest");
}

int pull_inspect(struct pull *p, const char *source, json_t **ret, char ret_digest[IMAGE_DIGEST_TEXT],
                 struct err *err) {
    const char *tls = tls_flag(p);
    int rc = pull_step(p, "Looking up", "manifest",
                       ARGV("skopeo", "--tmpdir=.", "inspect", "--raw", log_flag(p), source, tls), err);
    if (rc == 0) rc = pull_manifest_load("manifest", ret, err);
    return rc ? rc : pull_digest_of("manifest", ret_digest, err);
}

bool pull_lacks_original(const struct pull *p) {
    return p->job->order->image_check &&
           faccessat(p->cache.dir_fd, text_of("%s/" IMAGE_ORIGINAL, p->entry), F_OK, 0) != 0;
}

int pull_original_get(struct pull *p, const char *source, struct err *err) {
    const char *tls = tls_flag(p);
    if (!pull_lacks_original(p)) return 0;
    int rc = pull_step(p, "Looking up", IMAGE_ORIGINAL,
                       ARGV("skopeo", "--tmpdir=.", "inspect", "--raw", "--config", source, tls), err);
    int fd = rc ? -1 : open(IMAGE_ORIGINAL, O_RDONLY | O_CLOEXEC);
    if (rc == 0 && (CRASH_POINT("image files", fsync(fd)) != 0 ||
                    CRASH_POINT("image files", renameat(AT_FDCWD, IMAGE_ORIGINAL, p->cache.dir_fd,
                                                        text_of("%s/" IMAGE_ORIGINAL, p->entry))) != 0))
        rc = err_sys(err, errno, "saving the image configuration");
    if (fd >= 0) (void)close(fd);
    return rc;
}

bool pull_is_compressed(const char *file) {
    char head[16] = "";
    (void)text_file_read(AT_FDCWD, file, head, sizeof head);
    bool gzip = !memcmp(head, "\x1f\x8b\x08", 3);
    bool zstd =
        !memcmp(head, "\x28\xb5\x2f\xfd", 4) || ((*head & 0xf0) == 0x50 && !memcmp(head + 1, "\x2a\x4d\x18", 3));
    bool bzip2 = !memcmp(head, "BZh", 3) && !memcmp(head + 4, "1AY&SY", 6);
    return gzip || zstd || bzip2 || !memcmp(head, "\3757zXZ", 6);
}

static int decompressor_start(void *ctx, struct err *err) {
    (void)ctx;
    return fetcher_exec(ARGV(FETCHER_NAME, FETCHER_DECOMPRESS), err);
}

int pull_decompress(struct pull *p, const char *from, const char *to, struct err *err) {
    int input = open(from, O_RDONLY | O_CLOEXEC);
    if (input < 0) return err_sys(err, errno, "opening %s", from);
    int rc = pull_tool(p, "Decompressing", to,
                       (struct tool){.argv = ARGV("the decompressor"), .run = decompressor_start, .input = input}, err);
    (void)close(input);
    return rc;
}

/* ---- files ---- */

int pull_layout_create(struct err *err) {
    const char *const directories[] = {PULL_LAYOUT, PULL_LAYOUT "/blobs", PULL_BLOBS};
    for (size_t i = 0; i < sizeof directories / sizeof *directories; i++)
        if (mkdir(directories[i], 0700) != 0 && errno != EEXIST) return err_sys(err, errno, "creating the directory");
    return 0;
}

const char *pull_blob_of(const json_t *descriptor) {
    return text_of(PULL_LAYOUT "/%s", descriptor_path(descriptor));
}

int pull_manifest_load(const char *file, json_t **ret, struct err *err) {
    struct buf text;
    buf_init(&text, MANIFEST_BYTES_MAX);
    int rc = file_load(AT_FDCWD, file, &text, err);
    if (rc == 0) *ret = json_loadb((const char *)text.data, text.len, 0, NULL);
    buf_done(&text);
    if (rc || json_is_object(*ret)) return rc;
    return err_with_cause(err, ERR_CAUSE_BAD_MANIFEST, err_set(err, ERR_PARSE, "the image manifest is not valid JSON"));
}

int pull_digest_of(const char *file, char ret[IMAGE_DIGEST_TEXT], struct err *err) {
    return SHA256File(file, stpcpy(ret, IMAGE_DIGEST_PREFIX)) ? 0 : err_sys(err, errno, "reading %s", file);
}

int pull_layout_tag(const char *layout, const char *digest, const char *type, struct err *err) {
    struct stat st;
    if (stat(text_of("%s/" OCI_BLOBS "/%s", layout, DIGEST_HEX(digest)), &st) != 0)
        return err_sys(err, errno, "opening the image manifest");
    const json_t *index =
        json_pack("{si s[{ss ss sI s{ss}}]}", "schemaVersion", 2, "manifests", "mediaType", type, "digest", digest,
                  "size", (json_int_t)st.st_size, "annotations", "org.opencontainers.image.ref.name", "image");
    if (index && json_dump_file(index, text_of("%s/index.json", layout), JSON_COMPACT) == 0) return 0;
    return err_sys(err, errno, "writing the image index");
}

/* ---- names ---- */

/* As in Docker, the first part of a name is a host only if it looks like one. */
const char *pull_registry(const struct job *job) {
    const char *image = job->request.image;
    const char *first = text_of("%.*s", (int)strcspn(image, "/"), image);
    bool is_host = strchr(image, '/') && (strpbrk(first, ".:") || !strcmp(first, "localhost"));
    return is_host ? first : "docker.io";
}

const char *pull_limit_text(const struct job *job) {
    return text_of("the pull rate limit of %.60s was reached (HTTP 429, too many requests); %s", pull_registry(job),
                   job->order->image_scope ? "try later, or use a mirror" : "try later, or log in with x-pull-secret");
}

const char *pull_mark_path(const struct pull *p, const char *entry, const char *mark) {
    return text_of("%s/%s-%s", entry, mark, pull_key(p, mark));
}

/* The cache must not give a confined task what only the host's login can pull. Pruning has no job. */
static bool is_withheld(const struct pull *p, const char *entry) {
    return p->job && p->job->order->confined &&
           faccessat(p->cache.dir_fd, pull_mark_path(p, entry, PULL_MARK_HOST_LOGIN), F_OK, 0) == 0 &&
           faccessat(p->cache.dir_fd, pull_mark_path(p, entry, PULL_MARK_CONFINED), F_OK, 0) != 0;
}

/* A name is a link to ENTRY, or to the empty file ENTRY/DIGEST. The preparer of e321a4b reads only as far as ENTRY. */
bool pull_name_use(struct pull *p, const char *key, uint64_t since_ms) {
    char target[2 * IMAGE_DIGEST_TEXT] = "", *digest = target;
    struct stat st;
    if (fstatat(p->cache.dir_fd, key, &st, AT_SYMLINK_NOFOLLOW) != 0 ||
        (uint64_t)st.st_mtim.tv_sec * 1000 + (uint64_t)st.st_mtim.tv_nsec / 1000000 < since_ms ||
        readlinkat(p->cache.dir_fd, key, target, sizeof target - 1) < IMAGE_DIGEST_DIGITS)
        return false;
    const char *entry = strsep(&digest, "/");
    bool known = digest && image_digest_valid(digest);
    if (since_ms && p->job->request.force_pull && !known) return false;
    if (is_withheld(p, entry) || !stack_use(&p->cache, entry)) return false;
    p->entry = text_of("%s", entry);
    if (known) memcpy(p->digest, digest, sizeof p->digest);
    return true;
}

int pull_name_set(const struct pull *p, const char *key, uint64_t confirmed_ms, struct err *err) {
    const char *link = text_of("%s/name", p->tmp);
    const char *target = *p->digest ? text_of("%s/%s", p->entry, p->digest) : p->entry;
    const struct timespec at = {(time_t)(confirmed_ms / 1000), (long)(confirmed_ms % 1000 * 1000000)};
    int fd = p->cache.dir_fd;
    if ((!*p->digest || mknodat(fd, target, S_IFREG | 0600, 0) == 0 || errno == EEXIST) &&
        symlinkat(target, fd, link) == 0 &&
        utimensat(fd, link, (const struct timespec[]){at, at}, AT_SYMLINK_NOFOLLOW) == 0 &&
        CRASH_POINT("image name", renameat(fd, link, fd, key)) == 0)
        return 0;
    return err_sys(err, errno, "saving the image name");
}

const char *pull_key(const struct pull *p, const char *text) {
    const char *scope = p->job->order->image_scope;
    return cache_key(scope ? text_of("scope %s\n%s", scope, text) : text);
}

const char *pull_build_key(const struct pull *p, const char *digest) {
    return pull_key(p, p->repository ? text_of("%s@%s", p->repository, digest)
                                     : text_of("%s\n%s", DIGEST_HEX(digest), p->source));
}
