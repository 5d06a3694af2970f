/* SPDX-License-Identifier: Apache-2.0
 * conclave upgrade apply uploads a package to the leader, and starts an upgrade. */
#include <errno.h>
#include <fcntl.h>
#include <openssl/sha.h>
#include <string.h>
#include <sys/mman.h>
#include <sys/stat.h>
#include <unistd.h>

#include "cli/operation/operation_client.h"
#include "wire/host_step/package_file.h"
#include "wire/pushed_image.h"

#define CHUNK_BYTES  (512u << 10)
#define CHUNK_MS     60000
#define LEADER_MS    30000
#define RESTARTS_MAX 3 /* of the upload, each after a change of the leader */
#define DAY_MS       86400000

struct upgrade_command {
    struct operation_client operation; /* first, so that its hook can find the rest */
    Conclave__RollApi__UpgradeRequest request;
    const uint8_t *bytes; /* stay mapped until the process ends */
    char sha256[2 * SHA256_DIGEST_LENGTH + 1];
};

static bool is_package(const uint8_t *bytes, size_t size) {
    static const char deb[] = "!<arch>\ndebian-binary", rpm[] = "\xed\xab\xee\xdb";
    return size > sizeof deb && (!memcmp(bytes, deb, sizeof deb - 1) || !memcmp(bytes, rpm, sizeof rpm - 1));
}

static int package_open(struct upgrade_command *u, const char *path, struct err *err) {
    uint8_t digest[SHA256_DIGEST_LENGTH];
    struct stat st;
    const int fd = open(path, O_RDONLY | O_CLOEXEC | O_NONBLOCK);
    if (fd < 0) return err_sys(err, errno, "cannot open %.150s", path);
    const bool fits = fstat(fd, &st) == 0 && S_ISREG(st.st_mode) && st.st_size > 0 && st.st_size <= PACKAGE_BYTES_MAX;
    const void *bytes = fits ? mmap(NULL, (size_t)st.st_size, PROT_READ, MAP_PRIVATE, fd, 0) : MAP_FAILED;
    (void)close(fd);
    if (bytes == MAP_FAILED || !is_package(bytes, (size_t)st.st_size))
        return err_set(err, ERR_INVALID, "%.150s is not a .deb or .rpm package of at most %u MiB", path,
                       PACKAGE_BYTES_MAX >> 20);
    (void)SHA256(bytes, (size_t)st.st_size, digest);
    for (size_t i = 0; i < sizeof digest; i++)
        (void)snprintf(u->sha256 + 2 * i, 3, "%02x", digest[i]);
    u->bytes = bytes;
    u->request.sha256 = u->sha256;
    u->request.size = (uint64_t)st.st_size;
    u->request.name = (char *)(strrchr(path, '/') ? strrchr(path, '/') + 1 : path);
    return 0;
}

static int package_upload(struct operation_client *c) {
    const struct upgrade_command *u = (const struct upgrade_command *)c;
    const uint64_t size = u->request.size;
    unsigned restarts = 0;
    for (uint64_t offset = 0; offset < size;) {
        const Conclave__RollApi__Uploaded *uploaded = NULL;
        struct leader_wait wait = {.limit_ms = LEADER_MS};
        const struct request how = {.headers = {"Content-Type: " PUSHED_BODY_TYPE, "Expect:"},
                                    .bytes = u->bytes + offset,
                                    .byte_count = size - offset < CHUNK_BYTES ? size - offset : CHUNK_BYTES,
                                    .timeout_ms = CHUNK_MS,
                                    .wait = &wait};
        int rc =
            api_ask(&c->client.o, API(upload_package, &uploaded, .hash = u->sha256, .length = size, .offset = offset),
                    &how, &c->client.arena, &c->client.err);
        if (rc) return rc;
        if (uploaded->received <= offset && ++restarts > RESTARTS_MAX)
            return err_set(&c->client.err, ERR_IO, "the leader keeps changing during the upload; see conclave status");
        offset = uploaded->received;
    }
    return 0;
}

CLI_COMMAND(
    "upgrade", "apply", upgrade_apply_main, .operands = "PACKAGE [HOST...]",
    .help = "install a .deb or .rpm package on the hosts in turn",
    .about =
        "Tasks keep running. A host on which the new version does not work returns to the old one. " OPERATION_ABOUT);
int upgrade_apply_main(int argc, char **argv) {
    static struct upgrade_command u = {.operation.on_accepted = package_upload,
                                       .request = CONCLAVE__ROLL_API__UPGRADE_REQUEST__INIT};
    Conclave__RollApi__UpgradeRequest *r = &u.request;
    uint64_t parallel = 0;
    bool raise_level = false;
    const struct flag table[] = {OPERATION_FLAGS(u.operation),
                                 {"raise-level", FLAG_BOOL, &raise_level,
                                  .help = "raise the feature level afterward, which rules out a downgrade"},
                                 {"parallel", FLAG_U64, &parallel, 1, 1000, false, "N",
                                  "upgrade up to this many workers of one zone at once (default: 1)"},
                                 {"timeout", FLAG_TIME, &r->timeout_ms, 1000, DAY_MS, false, "DURATION",
                                  "halt if a step on a host takes longer (default: 30m)"},
                                 {0}};
    int rest, code;
    if (service_client_begin(&u.operation.client, table, argc, argv, &rest, &code)) return code;
    r->hosts = argv + rest + 1;
    r->n_hosts = (size_t)(argc - rest - 1);
    r->has_raise_level = r->raise_level = raise_level;
    r->has_parallel = parallel != 0;
    r->parallel = (uint32_t)parallel;
    r->has_timeout_ms = r->timeout_ms != 0;
    int rc = package_open(&u, argv[rest], &u.operation.client.err);
    if (rc == 0) rc = operation_start(&u.operation, API_BODY(start_upgrade, r, NULL));
    return operation_client_end(&u.operation, rc);
}
