/* SPDX-License-Identifier: Apache-2.0 */
#include "wire/health/alarm_levels.h"

#include <string.h>

/* The codes that each released level has brought. A list is closed with its release. Each code ends with a blank. */
static const char of_level_1[] =
    "AGENTS_MORE AGENTS_REFUSED AGENTS_UNREACHABLE AGENT_DISK_FULL AGENT_IMPOSTOR AGENT_NO_DESCRIPTORS "
    "AGENT_NO_PROCESSES AGENT_SANDBOX_STAYS AGENT_STARTS_FAIL AGENT_TASKS_MAX AGENT_TASK_STAYS AGENT_WORK_DIR_GONE "
    "AGENT_WORK_DIR_READ_ONLY ALARMS_MORE CATCHING_UP CA_CHANGING CERTIFICATE_ENDS CLOCK CONNECTIONS "
    "DATA_DIRECTORY_GONE DISK_HARD DISK_SOFT DISK_STALLED HISTORY_REPLACED HOLD MASTER_DOWN MASTER_LAGS "
    "MASTER_SILENT MEMORY_SHORT NOT_ADMITTED NO_QUORUM OVERCOMMITTED PEER_DISK PRINCIPALS_RESTORED READER_DIFFERS "
    "RENEWAL_FAILS STATE_DIFFERS STATE_FULL TIME_ZONE TWO_AGENTS TWO_CLUSTERS ";
static const char of_level_2[] =
    "AGENT_HOST_SHUTS_DOWN AGENT_MEMORY_SHORT AGENT_REMOVALS_LAG AGENT_STOPS_TASKS DISK_SLOW JOIN_TOKEN_ENDS "
    "MASTER_MOVED MASTER_REGION NETWORK_FAILED NETWORK_FORWARD_DROPPED NETWORK_MTU NETWORK_OVERLAP "
    "NETWORK_PEER_SILENT NETWORK_POOL_FULL NETWORK_TOO_LARGE PUBLIC_PORT_TAKEN SECRETS_LOST SECRET_KEY "
    "VOLUME_BROKEN VOLUME_SPLIT WORK_FAILS ";
static const char of_level_3[] =
    "AGENTS_BRAKE AGENTS_SILENT AGENT_DISK_SHORT LEADER_STARVED LINK_BROKEN NETWORK_CANNOT_ENCRYPT "
    "NETWORK_HOST_CLOSED NETWORK_ROLES_NOT_APART NOTIFY_FAILS VOLUME_FAULT VOLUME_FULL VOLUME_ONE_COPY VOLUME_WAITS ";
static const char of_level_4[] = "AGENT_ADDRESS_CHANGED AGENT_CERTIFICATE_EXPIRED IMAGE_STORE_FULL "
                                 "MASTER_ADDRESS_CHANGED VOLUME_DIFFERS VOLUME_DISK_SLOW ";
static const char of_level_5[] =
    "BACKUP_CHECK_FAILED BACKUP_DAMAGED BACKUP_FAILED BACKUP_LATE BACKUP_SUSPENDED BACKUP_TEST_FAILED DISK_UNRELIABLE "
    "FLOATING_IP_CONFLICT FLOATING_IP_FAILED FLOATING_IP_UNASSIGNED HOST_CONNTRACK_FULL HOST_DISK_FULL "
    "HOST_INOTIFY_INSTANCES HOST_INOTIFY_WATCHES HOST_LOCAL_PORTS HOST_NEIGHBORS_FULL HOST_OPEN_FILES "
    "HOST_PROCESS_IDS HOST_TERMINALS IMAGE_BACKUP_FAILED TLS_FILES_UNUSABLE VOLUME_BACKUP_FAILED VOLUME_BACKUP_LATE "
    "VOLUME_RESTORE_STUCK VOLUME_SNAPSHOT_FAILED VOLUME_SNAPSHOT_LATE VOLUME_UNKNOWN_REPLICA VOTERS_NOT_SPREAD ";
static const char *const released[] = {of_level_1, of_level_2, of_level_3, of_level_4, of_level_5};

/* These report a real loss of redundancy or function, which older releases missed. */
static const char at_every_level[] = "AGENTS_SILENT AGENT_DISK_STALLED AGENT_STALLED DATA_DAMAGED MASTERS_ROLLED_BACK "
                                     "MASTER_LINK_BROKEN MASTER_STALLED STANDBY_LINK_BROKEN AGENT_MOUNT_MISSING "
                                     "LOG_ENTRIES_MISSING ";

/* These say only that an upgrade is not finished. */
static const char of_upgrades[] = "VOLUME_AGENT_TOO_OLD VOLUME_NOT_KEPT ";

/* The cluster works despite these, and their cause may be intended. */
static const char of_host_changes[] = "AGENT_MOUNT_CHANGED AGENT_ORPHANS ";

static bool has_code(const char *list, const char *code) {
    size_t len = strlen(code);
    for (; *list; list += strcspn(list, " ") + 1)
        if (!strncmp(list, code, len) && list[len] == ' ') return true;
    return false;
}

bool alarm_only_warns(const char *code, uint32_t level) {
    if (has_code(of_upgrades, code) || has_code(of_host_changes, code)) return true;
    if (has_code(at_every_level, code)) return false;
    if (level == 0 || level > sizeof released / sizeof *released) return false;
    for (uint32_t i = 0; i < level; i++)
        if (has_code(released[i], code)) return false;
    return true;
}
