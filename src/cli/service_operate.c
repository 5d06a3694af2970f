/* SPDX-License-Identifier: Apache-2.0
 * conclave scale, restart, rollback and stop each make one change to a service, and wait for its effect. */
#include "base/number.h"
#include "cli/command.h"
#include "cli/service_wait.h"

/* Reads "web 5", or "web=5" as Swarm has it. The first operand is the name afterwards. */
static int count_read(char **operands, int count, uint64_t *ret, struct err *err) {
    char *text = operands[count - 1];
    if (count == 1) (void)strsep(&text, "=");
    if (!text) return err_set(err, ERR_INVALID, "COUNT is missing");
    if (number_parse(text, strlen(text), SERVICE_COUNT_MAX, ret)) return 0;
    return err_set(err, ERR_INVALID, "'%.40s' is not a number of copies from 0 to %d", text, SERVICE_COUNT_MAX);
}

static int operate(enum change_kind kind, int argc, char **argv) {
    struct service_client c = {0};
    struct service_change change = {.kind = kind};
    struct waiting waiting = {0};
    const struct flag to = {"to", FLAG_U64, &change.number, 1, 0, false, "VERSION", "as conclave history lists it"};
    const struct flag table[] = {
        OPTION_FLAGS(c.o), WAITING_FLAGS(waiting), kind == CHANGE_ROLLBACK ? to : (struct flag){0}, {0}};
    ServiceView *before = NULL;
    int rest, code;
    if (service_client_begin(&c, table, argc, argv, &rest, &code)) return code;
    if (kind == CHANGE_SCALE && count_read(argv + rest, argc - rest, &change.number, &c.err))
        return usage_error(&c.err);
    struct awaited awaited = {.name = argv[rest]};
    int rc = service_need(&c, awaited.name, &before);
    change.before = before;
    if (rc == 0) rc = service_send(&c, &change, &awaited.version);
    if (kind == CHANGE_STOP) awaited.version = 0;
    return service_client_end(&c, rc ? rc : service_wait(&c, &waiting, &awaited, 1));
}

int scale_main(int argc, char **argv) {
    return operate(CHANGE_SCALE, argc, argv);
}

int restart_main(int argc, char **argv) {
    return operate(CHANGE_RESTART, argc, argv);
}

int rollback_main(int argc, char **argv) {
    return operate(CHANGE_ROLLBACK, argc, argv);
}

int stop_main(int argc, char **argv) {
    return operate(CHANGE_STOP, argc, argv);
}
