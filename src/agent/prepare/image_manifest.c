/* SPDX-License-Identifier: Apache-2.0 */
#include "agent/prepare/image_manifest.h"

#include <string.h>

#include "agent/prepare/job.h"
#include "wire/container_values.h"

static const char *text_at(const json_t *object, const char *key) {
    const char *text = json_string_value(json_object_get(object, key));
    return text ? text : "";
}

bool manifest_is_index(const json_t *manifest) {
    return json_is_array(json_object_get(manifest, "manifests"));
}

const char *descriptor_path(const json_t *descriptor) {
    const char *digest = text_at(descriptor, "digest");
    if (strncmp(digest, "sha", 3) != 0 || strspn(digest + 3, "0123456789") != 3 || digest[6] != ':') return NULL;
    const char *hex = digest + 7;
    size_t len = strlen(hex);
    if (len < IMAGE_DIGEST_DIGITS || len > 2 * (size_t)IMAGE_DIGEST_DIGITS || strspn(hex, "0123456789abcdef") != len)
        return NULL;
    return text_of("blobs/%.6s/%s", digest, hex);
}

bool manifest_is_image(const json_t *manifest) {
    const json_t *layers = json_object_get(manifest, "layers");
    if (manifest_is_index(manifest) || json_array_size(layers) > MANIFEST_LAYERS_MAX) return false;
    for (size_t i = 0; i < json_array_size(layers); i++)
        if (!descriptor_path(json_array_get(layers, i))) return false;
    return descriptor_path(json_object_get(manifest, "config")) != NULL;
}

const char *index_choose(const json_t *index, const char *architecture) {
    const json_t *list = json_object_get(index, "manifests");
    const char *chosen = NULL;
    for (size_t i = 0; i < json_array_size(list); i++) {
        const json_t *one = json_array_get(list, i), *platform = json_object_get(one, "platform");
        if (strcmp(text_at(platform, "os"), "linux") != 0 ||
            strcmp(text_at(platform, "architecture"), architecture) != 0)
            continue;
        if (chosen) return NULL;
        chosen = text_at(one, "digest");
    }
    return chosen && image_digest_valid(chosen) ? chosen : NULL;
}
