/* SPDX-License-Identifier: Apache-2.0 */
#include "consensus/log/file_repair.h"

#include "consensus/log/file_check.h"

#define ASIDE_FREE_BYTES (UINT64_C(1) << 30)

static int temporary_write(struct disk *disk, const uint8_t *bytes, size_t len, struct err *err) {
    struct file_check check;
    int rc = disk_remove(disk, REPAIR_TEMP, err);
    if (rc == 0) rc = disk_write_at(disk, REPAIR_TEMP, 0, bytes, len, err);
    if (rc == 0) rc = disk_sync(disk, REPAIR_TEMP, err);
    if (rc != 0) return rc;
    file_check_content(&check, REPAIR_TEMP, bytes, len);
    return file_check_read_back(&check, disk, err);
}

enum file_repair_result file_repair_write(struct disk *disk, const char *name, const uint8_t *bytes, size_t len,
                                          struct err *err) {
    if (temporary_write(disk, bytes, len, err) == 0) {
        int rc = disk_rename(disk, REPAIR_TEMP, name, err);
        if (rc == 0) return disk_sync_dir(disk, err) == 0 ? FILE_REPAIR_DONE : FILE_REPAIR_UNKNOWN;
        if (rc == ERR_IO) return FILE_REPAIR_UNKNOWN;
    }
    (void)disk_remove(disk, REPAIR_TEMP, NULL);
    return FILE_REPAIR_FAILED;
}

int file_repair_set_aside(struct disk *disk, const char *name, const char *aside, struct err *err) {
    if (file_repair_check_space(disk, ASIDE_FREE_BYTES, NULL) == 0 && disk_rename(disk, name, aside, NULL) == 0)
        return 0;
    return disk_remove(disk, name, err);
}

int file_repair_check_space(struct disk *disk, uint64_t bytes, struct err *err) {
    uint64_t free_bytes = 0;
    int rc = disk_free_space(disk, &free_bytes, err);
    if (rc != 0 || free_bytes >= bytes) return rc;
    return err_set(err, ERR_LIMIT, "not enough disk space");
}
