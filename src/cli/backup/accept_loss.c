/* SPDX-License-Identifier: Apache-2.0
 * conclave recover accept-loss lets the masters continue without log entries that none of them has. It only creates a
 * file (consensus/log/loss.h), so it works on a running master and on one that has refused to start. */
#include <errno.h>
#include <fcntl.h>
#include <stdio.h>
#include <unistd.h>

#include "cli/client/options.h"
#include "cli/term/print.h"
#include "conclave/tools.pb-c.h"
#include "consensus/log/disk_file.h"
#include "consensus/log/loss.h"

struct acceptance {
    uint64_t term; /* in which the entries were lost */
    struct log_loss loss;
    bool is_running;
};

static bool is_damaged(const struct verify_report *report) {
    for (size_t i = 0; i < report->n_faults; i++)
        if (report->faults[i].remedy == fault_remedy_replace) return true;
    return false;
}

static int loss_find(struct disk *disk, const char *dir, struct acceptance *ret, struct err *err) {
    static struct verify_report report;
    struct vote vote;
    struct fault fault;
    bool needs_repair;
    int rc = verify_run(disk, true, &report, err);
    if (rc == 0 && report.pristine)
        return err_set(err, ERR_NOT_FOUND,
                       "%.150s contains no master data; set --data-dir to a master's data directory", dir);
    if (rc == 0) rc = vote_read(disk, &report.identity, &vote, &needs_repair, &fault, err);
    if (rc != 0) return rc;
    ret->is_running = disk_file_in_use(disk);
    const bool will_reinstall = !ret->is_running && is_damaged(&report);
    if (!will_reinstall && vote.non_voting == 0)
        return err_set(
            err, ERR_EXISTS,
            "this master has lost no entries; run the command on one that reports CATCHING_UP, or refuses to start");
    ret->term = will_reinstall ? vote.term : vote.non_voting;
    rc = loss_assess(disk, dir, &report, &vote, &ret->loss, err);
    if (rc != 0 || ret->loss.readable.index != 0) return rc;
    return err_set(err, ERR_CORRUPT,
                   "this master has neither a snapshot nor the beginning of the log, so nothing would remain; run the "
                   "command on another master, or " LOSS_RESTORE);
}

static int acceptance_store(const char *dir, const struct acceptance *a, struct err *err) {
    char name[DISK_NAME_MAX];
    loss_acceptance_name(a->term, a->loss.readable.index, name);
    int dir_fd = open(dir, O_RDONLY | O_DIRECTORY | O_CLOEXEC);
    if (dir_fd < 0) return err_sys(err, errno, "cannot open %.150s", dir);
    int fd = openat(dir_fd, name, O_WRONLY | O_CREAT | O_NOFOLLOW | O_CLOEXEC, 0644);
    int rc = fd >= 0 && fsync(dir_fd) == 0 ? 0 : err_sys(err, errno, "cannot create %s in %.150s", name, dir);
    if (fd >= 0) (void)close(fd);
    (void)close(dir_fd);
    return rc;
}

static void result_print(const struct options *o, const struct acceptance *a) {
    Conclave__Tools__LossAccepted out = CONCLAVE__TOOLS__LOSS_ACCEPTED__INIT;
    char entries[LOSS_TEXT_BYTES];
    out.readable_index = a->loss.readable.index;
    out.running = a->is_running;
    if (o->output != OUTPUT_TABLE) {
        print_row(&out.base);
        return;
    }
    if (log_extent_reached(&a->loss.extent, a->loss.readable))
        printf("this master lacks no entries; accepted the loss of any later ones that no master has\n");
    else
        printf("accepted the loss of %s, unless another master has them\n",
               loss_describe(&a->loss.extent, a->loss.readable, entries));
    printf("%s Then repeat the latest deployments and changes of users.\n",
           a->is_running ? "A leader is elected once all voters are running."
                         : "Start this master and all other voters.");
}

CLI_COMMAND(
    "recover", "accept-loss", recover_accept_loss_main, .help = "continue without log entries that no master has",
    .about = "Run it on the host of one damaged master. The masters still use every entry that one of them can read.");
int recover_accept_loss_main(int argc, char **argv) {
    struct options o = {0};
    const struct flag table[] = {OPTION_FLAGS(o),
                                 {"data-dir", FLAG_STRING, &o.data_dir, 0, 0, false, "DIR",
                                  "data directory of a running or stopped master (default: " DISK_DEFAULT_DIR ")"},
                                 {0}};
    struct acceptance acceptance = {0};
    struct err err = {0};
    struct disk *disk = NULL;
    int rest, code;
    if (options_parse(table, &o, argc, argv, &rest, &code)) return code;
    const char *dir = o.data_dir ? o.data_dir : DISK_DEFAULT_DIR;
    if (disk_file_open_readonly(dir, &disk, &err)) return fail(&err);
    int rc = loss_find(disk, dir, &acceptance, &err);
    disk_close(disk);
    if (rc == 0) rc = acceptance_store(dir, &acceptance, &err);
    if (rc) return fail(&err);
    result_print(&o, &acceptance);
    return 0;
}
