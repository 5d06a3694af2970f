/* SPDX-License-Identifier: Apache-2.0 */
#include "cli/options.h"

#include <pwd.h>
#include <unistd.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include "cli/print.h"
#include "net/host_file.h"

int fail(const struct err *err) {
    fprintf(stderr, "conclave: %s\n", err->text);
    return err_exit_status(err->code);
}

void options_dev_masters(struct options *o) {
    for (unsigned i = 0; i < DEV_MASTERS; i++)
        (void)snprintf(o->masters[i], sizeof o->masters[i], DEV_MASTER_HOST ":%d", i + 1, MASTER_HTTP_PORT);
    o->master_count = DEV_MASTERS;
}

static void masters_take(struct options *o, const struct address *list, size_t n) {
    for (size_t i = 0; i < n; i++) {
        char out[ADDRESS_TEXT_MAX];
        (void)snprintf(o->masters[i], sizeof o->masters[i], "%.127s", address_format(&list[i], out));
    }
    o->master_count = n;
}

int options_masters_read(struct options *o, struct err *err) {
    struct address list[MASTERS_MAX];
    struct host_cluster host = {.master_n = 0};
    struct err several;
    const char *text = o->masters_text && *o->masters_text ? o->masters_text : getenv("CONCLAVE_MASTERS");
    size_t n;
    if (text && *text) {
        bool flag = text == o->masters_text;
        o->masters_by = flag ? MASTERS_BY_FLAG : MASTERS_BY_ENVIRONMENT;
        int rc = address_list_parse(text, MASTER_HTTP_PORT, ADDRESS_URL, list, MASTERS_MAX, &n, err);
        if (rc) return err_wrap(err, flag ? "--master" : "CONCLAVE_MASTERS");
        masters_take(o, list, n);
        return 0;
    }
    o->masters_by = MASTERS_BY_HOST;
    if (host_files_read(getenv("CONCLAVE_RUN_DIR"), &host, &several)) { /* commands that ask nobody go on */
        (void)snprintf(o->masters_why, sizeof o->masters_why, "%s", several.text);
        return 0;
    }
    masters_take(o, host.masters, host.master_n);
    if (o->master_count > 0) return 0;
    o->masters_by = MASTERS_BY_DEV;
    options_dev_masters(o);
    return 0;
}

int masters_silent(const struct options *o, const char *why, struct err *err) {
    static const char *const next[] = {
        [MASTERS_BY_FLAG] = "check --master, and whether the masters run",
        [MASTERS_BY_ENVIRONMENT] = "check CONCLAVE_MASTERS, and whether the masters run",
        [MASTERS_BY_HOST] = "this host's cluster has masters that do not run, or cannot be reached",
    };
    if (o->master_count == 0) return err_set(err, ERR_NO_QUORUM, "%s; choose by --master", o->masters_why);
    if (o->masters_by == MASTERS_BY_DEV)
        return err_set(err, ERR_NO_QUORUM,
                       "no master answers, for no cluster is known here: --master HOST names one, and conclave dev up "
                       "starts one on this machine");
    return err_set(err, ERR_NO_QUORUM, "no master answers%s%.100s%s; %s", *why ? " (" : "", why, *why ? ")" : "",
                   next[o->masters_by]);
}

static int output_read(struct options *o, struct err *err) {
    static const char *const names[] = {"table", "json", "jsonl"};
    if (o->json) o->output_text = "json";
    if (!o->output_text) return 0;
    if (!strcmp(o->output_text, "wide")) {
        print_wide();
        return 0;
    }
    for (int i = 0; i < 3; i++)
        if (!strcmp(o->output_text, names[i])) {
            o->output = (enum output)i;
            return 0;
        }
    return err_set(err, ERR_INVALID, "--output must be table, wide, json or jsonl, not '%.20s'", o->output_text);
}

int options_parse(const struct flag *table, struct options *o, int argc, char **argv, int *ret_rest, int *ret_exit) {
    struct err err = {0};
    int rc = usage_parse(table, argc, argv, ret_rest, &err);
    *ret_exit = 0;
    if (rc == 0) rc = output_read(o, &err);
    if (rc == 0) rc = options_masters_read(o, &err);
    if (rc < 0) *ret_exit = usage_error(&err);
    return rc;
}

const char *options_user(void) {
    const char *name = getenv("USER");
    if (name && *name) return name;
    const struct passwd *entry = getpwuid(geteuid());
    return entry ? entry->pw_name : "nobody";
}
