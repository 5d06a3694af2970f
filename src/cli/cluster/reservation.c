/* SPDX-License-Identifier: Apache-2.0
 * conclave reservation ls, add and release. */
#include <inttypes.h>
#include <stdio.h>

#include "cli/client/api.h"
#include "cli/client/lookup.h"
#include "cli/cluster/resource_typos.h"
#include "cli/cluster/role_notes.h"
#include "cli/service/role_hints.h"
#include "cli/term/list.h"
#include "cli/term/print.h"
#include "wire/names.h"
#include "wire/resources.h"

static const struct column columns[] = {
    {"MACHINE", .field = "machine"},   {"ROLE", .field = "role"},
    {"TYPE", .field = "type"},         {"RESOURCES", .field = "resources"},
    {"USED", .field = "used"},         {"VOLUMES", .field = "volumes"},
    {"FROM", .field = "refined_from"}, {"PRINCIPAL", .field = "principal"},
    {"LABELS", .field = "labels"},     {0},
};

/* The masters know ids and host names. Returns the id of the agent with this attribute `name`, or else the text. */
static const char *machine_named(const struct options *o, const char *text, struct arena *arena) {
    ProtobufCMessage *agent = NULL;
    struct err ignored;
    if (!text || lookup(o, "agent", text, NULL, arena, &agent, &ignored)) return text;
    return lookup_has_name((const Conclave__Admin__Agent *)agent, text) ? lookup_text(agent, "id") : text;
}

CLI_COMMAND("reservation", "ls", reservation_ls_main, .help = "list resources reserved for roles",
            .like = "reservations");
int reservation_ls_main(int argc, char **argv) {
    struct options o = {0};
    const char *role = NULL, *machine = NULL;
    const struct flag table[] = {
        OPTION_FLAGS(o),
        {"role", FLAG_STRING, &role, 1, ID_BYTES_MAX, false, "ROLE",
         "show only reservations for this role and its child roles"},
        {"machine", FLAG_STRING, &machine, 1, ID_BYTES_MAX, false, "AGENT", "show only reservations on this machine"},
        {0}};
    struct err err = {0};
    struct arena arena;
    const Conclave__Catalog__Reservations *list = NULL;
    int rest, code;
    if (options_parse(table, &o, argc, argv, &rest, &code)) return code;
    arena_init(&arena, CLIENT_ANSWER_MAX);
    machine = machine_named(&o, machine, &arena);
    int rc = api_read_leader(&o, API(list_reservations, &list, .limit = 100000, .role = role, .machine = machine),
                             &arena, &err);
    if (rc == 0) list_print(o.output, columns, list->reservations, list->n_reservations, &list->base);
    if (rc == 0 && list->left_out)
        (void)fprintf(stderr, "%" PRIu64 " more reservations are not shown: filter with --role or --machine\n",
                      list->left_out);
    arena_done(&arena);
    return rc ? fail(&err) : 0;
}

static int change_send(const struct options *o, bool adds, const Conclave__Catalog__ReservationChange *change,
                       struct err *err) {
    struct arena arena;
    const Conclave__Catalog__ReservationChanged *changed = NULL;
    arena_init(&arena, CLIENT_ANSWER_MAX);
    Conclave__Catalog__ReservationChange sent = *change;
    sent.machine = (char *)machine_named(o, change->machine, &arena);
    int rc = api_change(
        o, adds ? API_BODY(add_reservation, &sent, &changed) : API_BODY(release_reservation, &sent, &changed), &arena,
        err);
    if (rc == 0 && o->output != OUTPUT_TABLE) print_row(&changed->base);
    if (rc == 0 && o->output == OUTPUT_TABLE)
        (void)printf("%s: %s %s\n", change->machine, adds ? "reserved" : "released", changed->resources);
    if (rc == 0 && adds) guarantees_note(o);
    arena_done(&arena);
    return rc;
}

static bool is_list(const char *text, struct err *err) {
    struct resources list = {0};
    int rc = resources_parse_text(text, &list, err);
    resources_done(&list);
    return rc == 0;
}

static int operands_check(const Conclave__Catalog__ReservationChange *change, struct err *err) {
    if (!change->resources || is_list(change->resources, err)) return 0;
    if (!strchr(change->resources, ':') && (strchr(change->role, ':') || is_list(change->machine, err)))
        return err_set(err, ERR_INVALID, "wrong argument order: expected AGENT ROLE RESOURCES");
    resource_list_explain(change->resources, err);
    return ERR_INVALID;
}

static int change_main(bool adds, int argc, char **argv) {
    static struct flag_list labels;
    struct options o = {0};
    Conclave__Catalog__ReservationChange change = CONCLAVE__CATALOG__RESERVATION_CHANGE__INIT;
    const char *from = NULL;
    struct flag table[] = {OPTION_FLAGS(o),
                           {"label,l", FLAG_LIST, &labels, 1, 1024, false, "KEY=VALUE",
                            adds ? "label the reservation; services do not use labeled reservations"
                                 : "match only reservations with this label"},
                           {adds ? "from" : NULL, FLAG_STRING, &from, 1, ID_BYTES_MAX, false, "ROLE",
                            "use resources already reserved for this ancestor role"},
                           {0}};
    struct err err = {0};
    int rest, code;
    if (options_parse(table, &o, argc, argv, &rest, &code)) return code;
    change.machine = argv[rest];
    change.role = argv[rest + 1];
    change.resources = rest + 2 < argc ? argv[rest + 2] : NULL;
    change.from = (char *)(uintptr_t)from;
    change.labels = (char **)(uintptr_t)labels.items;
    change.n_labels = labels.count;
    if (operands_check(&change, &err)) return usage_error(&err);
    role_new_report(&o, change.role, true);
    return change_send(&o, adds, &change, &err) ? fail(&err) : 0;
}

CLI_COMMAND("reservation", "add", reservation_add_main, "AGENT ROLE RESOURCES",
            .help = "reserve resources on a machine for a role",
            .about = "RESOURCES has the same format as the agent's --resources flag. Reserved resources are available "
                     "only to\nthe role and its child roles.",
            .like = "reserve");
int reservation_add_main(int argc, char **argv) {
    return change_main(true, argc, argv);
}

CLI_COMMAND("reservation", "release", reservation_release_main, "AGENT ROLE [RESOURCES]",
            .help = "release reserved resources",
            .about = "If RESOURCES is omitted, all reserved resources not in use by a task or volume are released.",
            .like = "unreserve");
int reservation_release_main(int argc, char **argv) {
    return change_main(false, argc, argv);
}
