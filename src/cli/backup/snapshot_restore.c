/* SPDX-License-Identifier: Apache-2.0
 * conclave snapshot restore makes the data directories of a new incarnation of the cluster (incarnation.h). */
#include <inttypes.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include "base/clock.h"
#include "base/hex.h"
#include "base/number.h"
#include "cli/backup/incarnation.h"
#include "cli/backup/rehearsal.h"
#include "cli/backup/secret_key.h"
#include "cli/client/options.h"
#include "cli/term/print.h"
#include "cli/backup/snapshot_info.h"
#include "scheduler/peers_parse.h"

struct restore {
    const char *peers, *cluster_text, *data_dir, *key_file;
    uint64_t node, incarnation;
    bool set_aside, rehearsal;
    uint64_t wall_ms; /* of the last change in the file */
    struct archive_member members[REPLICA_MEMBERS_MAX];
    unsigned member_count;
    struct {
        uint64_t node;
        const char *dir;
        char aside[DISK_NAME_MAX]; /* directory inside it that has got its old files; "": none */
    } directories[REPLICA_MEMBERS_MAX];
    unsigned directory_count;
};

static int members_read(struct restore *r, struct err *err) {
    struct replica_member peers[REPLICA_MEMBERS_MAX];
    int rc = peers_parse(r->peers, peers, &r->member_count, err);
    for (unsigned i = 0; rc == 0 && i < r->member_count; i++) {
        r->members[i] = (struct archive_member){.id = peers[i].id, .voter = true};
        (void)snprintf(r->members[i].address, sizeof r->members[i].address, "%s", peers[i].address);
    }
    return rc;
}

/* Adds a directory. There is never more than one for each member, so that the array is large enough. */
static int directory_add(struct restore *r, uint64_t node, const char *dir, struct err *err) {
    bool member = false;
    for (unsigned i = 0; i < r->member_count; i++)
        member = member || r->members[i].id == node;
    if (!member) return err_set(err, ERR_INVALID, "master %" PRIu64 " is not in --peers", node);
    if (!*dir) return err_set(err, ERR_INVALID, "the directory path for master %" PRIu64 " is empty", node);
    for (unsigned i = 0; i < r->directory_count; i++)
        if (r->directories[i].node == node)
            return err_set(err, ERR_INVALID, "duplicate master ID %" PRIu64 ": specify only one directory per master",
                           node);
    r->directories[r->directory_count].node = node;
    r->directories[r->directory_count++].dir = dir;
    return 0;
}

/* Reads the operands ID=DIR, and --node with --data-dir. */
static int directories_read(struct restore *r, char *const *operands, int n, struct err *err) {
    int rc = members_read(r, err);
    if (rc == 0 && (r->node != 0) != (r->data_dir != NULL))
        rc = err_set(err, ERR_INVALID, "--node and --data-dir must be used together");
    if (rc == 0 && r->rehearsal && r->set_aside)
        rc = err_set(err, ERR_INVALID, "--rehearsal requires empty directories, and cannot be used with --set-aside");
    if (rc == 0 && r->node) rc = directory_add(r, r->node, r->data_dir, err);
    for (int i = 0; rc == 0 && i < n; i++) {
        const char *equals = strchr(operands[i], '=');
        uint64_t node;
        if (equals && number_parse(operands[i], (size_t)(equals - operands[i]), UINT64_MAX, &node))
            rc = directory_add(r, node, equals + 1, err);
        else
            rc = err_set(err, ERR_INVALID, "invalid argument '%.80s': expected ID=DIR", operands[i]);
    }
    if (rc == 0 && r->directory_count == 0)
        rc = err_set(err, ERR_INVALID, "a directory is required: specify --node ID --data-dir DIR, or ID=DIR");
    return rc;
}

static const char *directory_of(const struct restore *r, uint64_t node) {
    for (unsigned i = 0; i < r->directory_count; i++)
        if (r->directories[i].node == node) return r->directories[i].dir;
    return NULL;
}

/* Prints the commands for the masters whose directories were not made here. They name the incarnation, because a host
 * that chose its own would begin from other bytes. */
static void print_next(const struct restore *r, const char *file, uint32_t number) {
    if (r->directory_count < r->member_count) printf("Restore the same file on the host of each remaining master:\n");
    for (unsigned i = 0; i < r->member_count; i++) {
        if (directory_of(r, r->members[i].id)) continue;
        printf("  conclave snapshot restore ");
        print_plain(file);
        printf(" --peers ");
        for (unsigned k = 0; k < r->member_count; k++) {
            printf("%s%" PRIu64 "=", k ? "," : "", r->members[k].id);
            print_plain(r->members[k].address);
        }
        printf(" --incarnation %" PRIu32 " --node %" PRIu64 " --data-dir ", number, r->members[i].id);
        print_plain(r->data_dir ? r->data_dir : "DIR");
        printf("%s%s\n", r->set_aside ? " --set-aside" : "", r->rehearsal ? " --rehearsal" : "");
    }
    printf("Then start all masters with the same --peers value.\n");
    if (!r->rehearsal) printf("Warning: they will kill every running task that was started after the backup.\n");
}

static void report(const struct options *o, const struct restore *r, const char *file, const struct incarnation *next) {
    Conclave__Tools__RestoreReport out = CONCLAVE__TOOLS__RESTORE_REPORT__INIT;
    Conclave__Tools__PlanMember members[REPLICA_MEMBERS_MAX], *pointers[REPLICA_MEMBERS_MAX];
    char *dirs[REPLICA_MEMBERS_MAX];
    out.incarnation = next->number;
    out.index = next->index;
    out.term = next->term;
    out.members = pointers;
    out.dirs = dirs;
    for (unsigned i = 0; i < r->member_count; i++) {
        pointers[i] = &members[i];
        members[i] = (Conclave__Tools__PlanMember)CONCLAVE__TOOLS__PLAN_MEMBER__INIT;
        members[i].id = r->members[i].id;
        members[i].peer = (char *)(uintptr_t)r->members[i].address;
        out.n_members = i + 1;
    }
    for (unsigned i = 0; i < r->directory_count; i++) {
        dirs[i] = (char *)(uintptr_t)r->directories[i].dir;
        out.n_dirs = i + 1;
    }
    if (o->output != OUTPUT_TABLE) {
        print_row(&out.base);
        return;
    }
    printf("incarnation %" PRIu32 " begins after entry %" PRIu64 ", term %" PRIu64 "\n", next->number, next->index,
           next->term);
    for (unsigned i = 0; i < r->directory_count; i++) {
        printf("  master %" PRIu64 ": ", r->directories[i].node);
        print_plain(r->directories[i].dir);
        if (*r->directories[i].aside) printf(", old files in %s", r->directories[i].aside);
        (void)putchar('\n');
    }
    printf("The state is that of %s; later changes are lost.\n", wall_text(r->wall_ms, (char[32]){0}));
    print_next(r, file, next->number);
}

/* Checks that the file belongs to the cluster that --cluster-id names. */
static int cluster_check(const struct restore *r, const uint8_t cluster[16], struct err *err) {
    uint8_t wanted[16];
    char text[33];
    int rc = r->cluster_text ? cluster_id_parse(r->cluster_text, wanted, err) : 0;
    if (rc || !r->cluster_text || !memcmp(wanted, cluster, 16)) return rc;
    hex16_text(cluster, text);
    return err_set(err, ERR_INVALID, "the file belongs to cluster %s, which does not match --cluster-id", text);
}

static void rehearsal_report(const struct state *state) {
    char id[33];
    hex16_text(state_cluster_id(state), id);
    fprintf(stderr,
            "conclave: note: the rehearsal is a separate cluster, and its services are stopped. Run conclave init, or "
            "start its masters with --cluster-id %s and a new CA\n",
            id);
}

static int restore(const char *file, struct restore *r, struct incarnation *next, struct err *err) {
    struct archive archive = {0}, begin = {0};
    struct state *state = NULL;
    struct fault fault;
    uint8_t cluster[16];
    struct keys keys = {0};
    uint64_t bytes;
    int rc = snapshot_open(file, cluster, &archive, &state, &bytes, &fault, err);
    if (rc) return rc;
    r->wall_ms = snapshot_wall_ms(state);
    rc = cluster_check(r, cluster, err);
    if (rc == 0 && r->key_file) rc = keys_load(&keys, r->key_file, err);
    if (rc == 0) {
        uint32_t number = r->incarnation ? (uint32_t)r->incarnation
                                         : state_incarnation_after(state_incarnation(state), clock_wall_ms());
        rc = incarnation_next(state, archive.index, archive.term, number, next, err);
    }
    if (rc == 0 && r->rehearsal) rc = rehearsal_prepare(state, next->number, err);
    if (rc == 0) rc = incarnation_begin(state, next, r->members, r->member_count, &begin, err);
    for (unsigned i = 0; rc == 0 && i < r->directory_count; i++) {
        if (r->set_aside) rc = archive_set_aside(r->directories[i].dir, r->directories[i].aside, err);
        if (rc == 0)
            rc = archive_found(r->directories[i].dir, state_cluster_id(state), r->directories[i].node, &begin, err);
        if (rc == 0) rc = secret_key_place(r->directories[i].dir, &keys, err);
    }
    if (rc == 0) secret_key_warn(state, &keys);
    if (rc == 0 && r->rehearsal) rehearsal_report(state);
    archive_done(&begin);
    archive_done(&archive);
    state_free(state);
    return rc;
}

CLI_COMMAND("snapshot", "restore", snapshot_restore_main, "FILE [ID=DIR...]",
            .help = "restore a backup into the data directories of a new cluster",
            .about = "Specify one directory with --node and --data-dir, or several with ID=DIR. Never restart the old "
                     "masters.\nOmit --incarnation on the first master. The output includes the commands for the "
                     "remaining masters, which\nmust use the same incarnation. If the restore is interrupted, run it "
                     "again.\nThe restored cluster kills any tasks that were started after the backup.",
            .like = "restore");
int snapshot_restore_main(int argc, char **argv) {
    struct options o = {0};
    struct restore r = {0};
    const struct flag table[] = {
        OPTION_FLAGS(o),
        {"peers", FLAG_STRING, &r.peers, 0, 2000, true, "LIST", "all masters of the new cluster: ID=HOST[:PORT],..."},
        {"node", FLAG_U64, &r.node, 1, UINT64_MAX - 1, false, "ID", "ID of the master to restore"},
        {"data-dir", FLAG_STRING, &r.data_dir, 0, 0, false, "DIR",
         "data directory to restore into; must be empty or not exist"},
        {"set-aside", FLAG_BOOL, &r.set_aside, 0, 0, false, "",
         "if DIR contains a master's files, move them to a new subdirectory instead of failing"},
        {"secret-key", FLAG_STRING, &r.key_file, 0, 0, false, "FILE",
         "backup of the secrets encryption key; required if DIR does not contain the key"},
        {"cluster-id", FLAG_STRING, &r.cluster_text, 0, 64, false, "HEX",
         "fail unless the backup belongs to this cluster"},
        {"incarnation", FLAG_U64, &r.incarnation, 1, UINT32_MAX, false, "N",
         "incarnation (generation) number of the restored cluster (default: derived from the current time)"},
        REHEARSAL_FLAG(r.rehearsal),
        {0}};
    struct err err = {0};
    struct incarnation next;
    int rest, code;
    if (options_parse(table, &o, argc, argv, &rest, &code)) return code;
    int rc = directories_read(&r, argv + rest + 1, argc - rest - 1, &err);
    if (rc == 0) rc = restore(argv[rest], &r, &next, &err);
    if (rc) return fail(&err);
    report(&o, &r, argv[rest], &next);
    return 0;
}
