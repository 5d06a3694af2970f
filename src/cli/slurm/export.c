/* SPDX-License-Identifier: Apache-2.0 */
#include "cli/slurm/export.h"

#include <stdlib.h>
#include <strings.h>

#include "base/check.h"

static void variable_pass(const struct slurm_caller *caller, const char *name, struct buf *flags) {
    const char *value = caller->variable(name);
    if (value) (void)buf_printf(flags, "--env=%s=%s%c", name, value, '\0');
}

/* Slurm passes all variables on. Here they would stay in the log, with every token among them. */
int slurm_export_flags(const struct directive *asked, const char *text, const struct slurm_caller *caller,
                       struct buf *flags, struct buf *notes, struct err *err) {
    static const char *const usual[] = {"PATH",       "HOME",        "LANG",         "LD_LIBRARY_PATH",
                                        "PYTHONPATH", "VIRTUAL_ENV", "CONDA_PREFIX", "MODULEPATH"};
    char *list = asked->value ? strdup(asked->value) : NULL, *rest = list;
    bool all = !rest || strcasecmp(rest, "ALL") == 0 || strncasecmp(rest, "ALL,", 4) == 0;
    bool at_home = !caller->given.image && !caller->given.user;
    int rc = 0;
    CHECK(text && (list || !asked->value));
    for (size_t i = 0; all && at_home && i < sizeof usual / sizeof *usual; i++)
        variable_pass(caller, usual[i], flags);
    for (const char *item; rc == 0 && (item = strsep(&rest, ","));) {
        if (strcasecmp(item, "ALL") == 0)
            (void)buf_printf(notes, "%u: %s=%.60s: %s\n", asked->line, asked->name, asked->value,
                             "ALL means only HOME, LANG and search paths here; -e NAME passes another variable");
        else if (*item == '=')
            rc = err_set(err, ERR_INVALID, "%u: %s=%.40s: a variable has no name", asked->line, asked->name,
                         asked->value);
        else if (strchr(item, '='))
            (void)buf_printf(flags, "--env=%s%c", item, '\0');
        else if (strcasecmp(item, "NONE") != 0 && strcasecmp(item, "NIL") != 0)
            variable_pass(caller, item, flags);
    }
    free(list);
    return rc;
}
