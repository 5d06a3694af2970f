/* SPDX-License-Identifier: Apache-2.0
 * The rules of the operations that launch nothing. Each turns some resources into the same amounts under other
 * terms. */
#include "wire/resources/private.h"

const char *conversion_name(uint32_t type) {
    static const char *const names[] = {
        [CONVERSION_RESERVE] = "RESERVE", [CONVERSION_UNRESERVE] = "UNRESERVE", [CONVERSION_CREATE] = "CREATE",
        [CONVERSION_DESTROY] = "DESTROY", [CONVERSION_GROW] = "GROW_VOLUME",    [CONVERSION_SHRINK] = "SHRINK_VOLUME"};
    return type < sizeof names / sizeof *names ? names[type] : NULL;
}

static bool maps_to(const struct resources *r, enum resources_mapping mapping, const struct resources *other) {
    struct resources mapped = {0};
    resources_map(r, mapping, &mapped);
    bool equal = resources_equal(&mapped, other);
    resources_done(&mapped);
    return equal;
}

static bool map_alike(const struct resources *a, const struct resources *b, enum resources_mapping mapping) {
    struct resources mapped = {0};
    resources_map(a, mapping, &mapped);
    bool equal = maps_to(b, mapping, &mapped);
    resources_done(&mapped);
    return equal;
}

/* Whether the last reservation of every part is for this very role. */
static bool all_of_role(const struct resources *r, const char *role) {
    for (uint32_t i = 0; i < r->count; i++)
        if (!r->parts[i].terms || strcmp(terms_last(r->parts[i].terms)->role, role) != 0) return false;
    return true;
}

static const char *reservation_fault(const struct resources *loose, const struct resources *reserved, bool anew) {
    if (resources_have_volumes(loose) || resources_have_volumes(reserved))
        return "A persistent volume cannot be reserved or unreserved: destroy it first";
    if (!maps_to(reserved, RESOURCES_DYNAMIC, reserved))
        return "Each resource needs a dynamic reservation; a static one changes only with the agent's --resources";
    if (anew ? map_alike(loose, reserved, RESOURCES_BASE) : maps_to(reserved, RESOURCES_POPPED, loose)) return NULL;
    return "The source and the resources must have the same amounts, and the same static reservations";
}

static const char *volumes_fault(const struct resources *disk, const struct resources *volumes) {
    for (uint32_t i = 0; i < volumes->count; i++)
        if (!resource_is_volume(&volumes->parts[i]))
            return "Each resource must be a persistent volume: reserved disk with 'disk.persistence' and 'disk.volume'";
    return maps_to(volumes, RESOURCES_UNDERLYING, disk) ? NULL : "The volumes are not made of that disk";
}

/* `large` is the volume alone, and `small` has the volume and the rest of its disk. */
static const char *resize_fault(const struct resources *small, const struct resources *large) {
    if (large->count != 1 || !resource_is_volume(large->parts) || small->count != 2)
        return "It needs one persistent volume, and a change of size that leaves some of it";
    if (resource_is_shared(large->parts)) return "A shared volume cannot change its size";
    const struct terms *whole = large->parts->terms, *part = small->parts[1].terms;
    bool same = resource_is_volume(&small->parts[1]) && !resource_is_volume(small->parts) &&
                part->key_len == whole->key_len && memcmp(part->bytes, whole->bytes, part->key_len) == 0;
    return same && map_alike(small, large, RESOURCES_UNDERLYING) ? NULL
                                                                 : "The disk must have the reservations of the volume";
}

static const char *shape_fault(uint32_t type, const struct resources *from, const struct resources *to, bool anew) {
    switch (type) {
    case CONVERSION_RESERVE:
        return reservation_fault(from, to, anew);
    case CONVERSION_UNRESERVE:
        return reservation_fault(to, from, false);
    case CONVERSION_CREATE:
        return volumes_fault(from, to);
    case CONVERSION_DESTROY:
        return volumes_fault(to, from);
    case CONVERSION_GROW:
        return resize_fault(from, to);
    case CONVERSION_SHRINK:
        return resize_fault(to, from);
    default:
        return "The type of the operation is not known to this version";
    }
}

const char *conversion_fault(uint32_t type, const struct resources *from, const struct resources *to,
                             const char *role) {
    if (from->count == 0 || to->count == 0) return "The operation names no resources";
    const char *fault = shape_fault(type, from, to, role == NULL);
    if (fault || !role) return fault;
    if (type == CONVERSION_RESERVE && !all_of_role(to, role))
        return "A framework reserves for the role of its offers, and for no other";
    if (type == CONVERSION_CREATE && !all_of_role(to, role))
        return "A volume is made of disk that is reserved for the very role of the offers: refine the reservation "
               "first";
    return resources_serve(from, role) ? NULL : "The resources are reserved for another role than that of the offers";
}
