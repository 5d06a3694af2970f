/* SPDX-License-Identifier: Apache-2.0 */
#include "wire/secrets/tree.h"

#include <string.h>

#include "wire/container_values.h"

Conclave__Secrets__Tree *secret_tree_read(const uint8_t *data, size_t len, ProtobufCAllocator *allocator) {
    Conclave__Secrets__Tree *tree = conclave__secrets__tree__unpack(allocator, len, data);
    bool sound = tree && tree->n_entries <= SECRET_TREE_ENTRIES_MAX;
    for (size_t i = 0; sound && i < tree->n_entries; i++) {
        const Conclave__Secrets__Tree__Entry *entry = tree->entries[i];
        sound = container_path_valid(entry->path) && *entry->path != '/' && entry->mode <= 0777;
    }
    if (sound) return tree;
    conclave__secrets__tree__free_unpacked(tree, allocator);
    return NULL;
}
