/* SPDX-License-Identifier: Apache-2.0
 * What conclave image push reads: the input is an archive, and its beginning is also the name of an image. No blob of
 * an image that is accepted lies outside the file, and a name that is accepted survives being written and read. */
#include <string.h>
#include <sys/mman.h>
#include <stdio.h>
#include <unistd.h>

#include "base/check.h"
#include "cli/image/local_image.h"

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size);

static void name_try(const uint8_t *data, size_t size) {
    char text[2 * PUSHED_REFERENCE_BYTES] = "", name[PUSHED_NAME_MAX + 1], written[PUSHED_REFERENCE_BYTES];
    struct pushed_reference read, again;
    if (size) memcpy(text, data, size < sizeof text ? size : sizeof text - 1);
    CHECK(!pushed_name_of(text, name) || pushed_name_valid(name));
    if (!pushed_reference_read(text, &read)) return;
    CHECK(pushed_reference_read(pushed_reference_text(read.name, read.digest, written), &again));
    CHECK(!strcmp(read.name, again.name) && !strcmp(read.digest, again.digest));
}

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size) {
    struct local_image *image = local_image_new();
    struct err err = {0};
    char path[32];
    int fd = memfd_create("archive", MFD_CLOEXEC);
    name_try(data, size);
    CHECK(fd >= 0 && write(fd, data, size) == (ssize_t)size);
    (void)snprintf(path, sizeof path, "/proc/self/fd/%d", fd);
    int rc = local_image_add(image, path, &err);
    if (rc == 0) rc = local_image_finish(image, &err);
    CHECK(rc ? *err.text != '\0' : image->blobs[0].text != NULL);
    for (const struct local_blob *b = image->blobs; rc == 0 && b < image->blobs + image->blob_count; b++)
        CHECK(image_digest_valid(b->digest) && b->bytes && (b->text || b->offset + b->bytes <= size));
    local_image_free(image);
    (void)close(fd);
    return 0;
}
