/* SPDX-License-Identifier: Apache-2.0
 * conclave role set and role reset change the weight, the guarantee, the limit and the mounts of a role. */
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include "cli/client/api.h"
#include "cli/cluster/resource_typos.h"
#include "cli/cluster/role_notes.h"
#include "cli/service/role_hints.h"
#include "cli/term/print.h"
#include "scheduler/state/quota.h"
#include "scheduler/state/volumes/volumes.h"
#include "wire/rights.h"

#define NOT_GIVEN     UINT64_MAX
#define LEADERLESS_MS 10000
#define LIST_BYTES    4097

/* Joins the values of a flag in `scratch`. *text is NULL without any. A typo such as "memory" would make a limit that
 * binds nothing, and an unset variable of the shell would take the limit away. */
static int amounts_check(const char *flag, const struct flag_list *values, char scratch[LIST_BYTES], const char **text,
                         struct err *err) {
    struct resources_amounts amounts;
    for (size_t i = 0, len = 0; i < values->count; i++) {
        if (!values->items[i][strspn(values->items[i], "; \t\n")])
            return err_set(err, ERR_INVALID, "--%s: the list is empty; use --%s none to remove the %s", flag, flag,
                           flag);
        len += (size_t)snprintf(scratch + len, LIST_BYTES - len, "%s%s", i ? ";" : "", values->items[i]);
        if (len >= LIST_BYTES) return err_set(err, ERR_INVALID, "--%s: the list is too long", flag);
    }
    *text = values->count ? scratch : NULL;
    if (*text && !strcmp(*text, "none")) *text = "";
    if (!*text || (!resource_names_check(*text, err) && !resources_amounts_parse(*text, &amounts, err))) return 0;
    resource_list_explain(*text, err);
    return err_wrap(err, "--%s", flag);
}

/* The masters judge the entries. */
static int mounts_check(const struct flag_list *values, char scratch[LIST_BYTES], char **text, struct err *err) {
    for (size_t i = 0, len = 0; i < values->count && len < LIST_BYTES; i++)
        len += (size_t)snprintf(scratch + len, LIST_BYTES - len, "%s%s", i ? "," : "", values->items[i]);
    if (values->count == 0) return 0;
    if (!*scratch)
        return err_set(err, ERR_INVALID, "--mounts: the list is empty; use --mounts none to remove all allowed mounts");
    *text = strcmp(scratch, "none") ? scratch : (char *)"";
    return 0;
}

static int weight_check(const char *text, Conclave__Roles__Terms *ret, struct err *err) {
    char *end = NULL;
    ret->has_weight = text != NULL;
    if (!text || !strcmp(text, "none")) return 0;
    ret->weight = strtod(text, &end);
    if (!*end && ret->weight >= 1.0 / WEIGHT_ONE && ret->weight <= (double)WEIGHT_MAX / WEIGHT_ONE) return 0;
    return err_set(err, ERR_INVALID, "--weight: invalid value '%.40s': must be between 0.001 and 1000000", text);
}

static int switch_check(const char *flag, const char *text, protobuf_c_boolean *ret_has, protobuf_c_boolean *ret,
                        struct err *err) {
    *ret_has = text != NULL;
    *ret = text && !strcmp(text, "on");
    if (!text || *ret || !strcmp(text, "off")) return 0;
    return err_set(err, ERR_INVALID, "--%s: invalid value '%.40s': must be on or off", flag, text);
}

static int identity_check(const char *text, Conclave__Roles__Terms *ret, struct err *err) {
    ret->identity = (char *)text;
    if (!text || job_identity_parse(text)) return 0;
    return err_set(err, ERR_INVALID, "--identity: invalid value '%.40s': must be " JOB_IDENTITY_CHOICES, text);
}

static void list_change_print(const char *what, const char *before, const char *now) {
    before = before ? before : "none";
    now = now ? now : "none";
    if (strcmp(before, now) != 0) (void)printf("  %s: %s -> %s\n", what, before, now);
}

/* A new list replaces the old one, so the reader is shown what has gone. */
static void change_tell(const char *name, const Conclave__Roles__Roles *before, const Conclave__Roles__Roles *now) {
    static const Conclave__Roles__Role unset = CONCLAVE__ROLES__ROLE__INIT;
    const Conclave__Roles__Role *old = roles_find(before, name), *role = roles_find(now, name);
    if (before && now && !old && !role) {
        (void)printf("%s: nobody uses this role, and nothing is set for it\n", name);
        return;
    }
    (void)printf("%s: done; conclave role show prints what it has\n", name);
    if (!before || !now) return;
    list_change_print("guarantee", (old ? old : &unset)->guarantee, (role ? role : &unset)->guarantee);
    list_change_print("limit", (old ? old : &unset)->limit, (role ? role : &unset)->limit);
    list_change_print("mounts", (old ? old : &unset)->mounts, (role ? role : &unset)->mounts);
}

static int terms_post(const struct options *o, Conclave__Roles__Terms *terms, bool force, struct err *err) {
    Conclave__Roles__Change change = CONCLAVE__ROLES__CHANGE__INIT;
    change.n_roles = 1;
    change.roles = &terms;
    change.has_force = change.force = force;
    struct leader_wait wait = {.limit_ms = LEADERLESS_MS, .repeatable = true};
    const struct request how = {.timeout_ms = 10000, .follow = true, .wait = &wait};
    return api_ask(o, API_BODY(update_roles, &change, NULL), &how, NULL, err);
}

static int terms_send(const struct options *o, Conclave__Roles__Terms *terms, bool force) {
    struct err err = {0};
    struct arena arena;
    if (!role_valid(terms->role)) {
        (void)err_set(&err, ERR_INVALID, "invalid role name '%.60s': " ROLE_RULE, terms->role);
        return usage_error(&err);
    }
    role_new_report(o, terms->role, true);
    arena_init(&arena, 2 * (size_t)CLIENT_ANSWER_MAX);
    const Conclave__Roles__Roles *before = roles_ask(o, &arena);
    int rc = terms_post(o, terms, force, &err);
    if (rc == ERR_INVALID && terms->identity && !*terms->identity) { /* Older masters reject the key. */
        terms->identity = NULL;
        rc = terms_post(o, terms, force, &err);
    }
    if (rc == ERR_INVALID && terms->has_multi_node && !terms->multi_node) { /* Older masters reject the key. */
        terms->has_multi_node = false;
        rc = terms_post(o, terms, force, &err);
    }
    if (rc == ERR_INVALID && terms->has_elastic && !terms->elastic) { /* Older masters reject the key. */
        terms->has_elastic = false;
        rc = terms_post(o, terms, force, &err);
    }
    if (rc == ERR_INVALID && terms->has_cpu_binding && !terms->cpu_binding) { /* Older masters reject the key. */
        terms->has_cpu_binding = false;
        rc = terms_post(o, terms, force, &err);
    }
    if (rc == ERR_INVALID && terms->has_max_image_mb && !terms->max_image_mb) { /* Older masters reject the key. */
        terms->has_max_image_mb = false;
        rc = terms_post(o, terms, force, &err);
    }
    if (rc == ERR_INVALID && terms->mounts && !*terms->mounts) { /* Older masters refuse the key, and have no mounts. */
        terms->mounts = NULL;
        rc = terms_post(o, terms, force, &err);
    }
    if (rc == 0) {
        const Conclave__Roles__Roles *now = roles_ask(o, &arena);
        if (o->output == OUTPUT_TABLE)
            change_tell(terms->role, before, now);
        else
            print_row(&terms->base);
        if (terms->limit) role_amounts_note(now, terms->role);
    }
    arena_done(&arena);
    return rc ? fail(&err) : 0;
}

CLI_COMMAND(
    "role", "set", role_set_main, "ROLE", .help = "set a role's weight, guarantee or limit",
    .about = "These settings apply to frameworks, services and jobs. Guarantees and limits include child roles, such "
             "as\nROLE/web. Settings that you do not specify are unchanged. Running tasks are not stopped.",
    .like = "quota weights");
int role_set_main(int argc, char **argv) {
    struct options o = {0};
    static struct flag_list guarantees, limits, mounts;
    static char guarantee_scratch[LIST_BYTES], limit_scratch[LIST_BYTES], mounts_scratch[LIST_BYTES];
    const char *identity = NULL, *elastic = NULL;
    const char *weight = NULL, *guarantee = NULL, *limit = NULL, *cpu_binding = NULL, *multi_node = NULL;
    uint64_t services = NOT_GIVEN, copies = NOT_GIVEN, volumes = NOT_GIVEN, image_mb = NOT_GIVEN;
    bool force = false;
    const struct flag table[] = {
        OPTION_FLAGS(o),
        {"weight", FLAG_STRING, &weight, 1, 40, false, "N", "fair-share weight relative to sibling roles (default: 1)"},
        {"guarantee", FLAG_LIST, &guarantees, 0, 0, false, "LIST",
         "resources guaranteed to the role, such as '" RESOURCES_AMOUNTS_USUAL "', or none"},
        {"limit", FLAG_LIST, &limits, 0, 0, false, "LIST",
         "maximum resources for the role, in the same format as --guarantee"},
        {"max-services", FLAG_U64, &services, 0, STATE_SERVICES_MAX, false, "N",
         "maximum number of services and jobs; 0 means the default limit"},
        {"max-copies", FLAG_U64, &copies, 0, STATE_SLOTS_MAX, false, "N",
         "maximum total number of service and job copies; 0 means the default limit"},
        {"max-volumes", FLAG_U64, &volumes, 0, STATE_VOLUMES_MAX, false, "N",
         "maximum number of volumes; 0 means the default limit"},
        {"max-image-mb", FLAG_U64, &image_mb, 0, 1u << 30, false, "N",
         "maximum size of pushed images on each agent; 0 means the default limit"},
        {"mounts", FLAG_LIST, &mounts, 0, 0, false, "LIST",
         "shared storage that the role may mount: nfs:SERVER,..., or none"},
        {"cpu-binding", FLAG_STRING, &cpu_binding, 1, 40, false, "on|off",
         "run each batch task on only as many CPUs as it requests (default: off)"},
        {"identity", FLAG_STRING, &identity, 1, 40, false, "KIND",
         "credential for batches that do not choose one: none, job or submit (default: none)"},
        {"multi-node", FLAG_STRING, &multi_node, 1, 40, false, "on|off",
         "spread a Slurm job over its nodes even if it fits on one machine (default: off)"},
        {"elastic", FLAG_STRING, &elastic, 1, 40, false, "on|off",
         "make new batches elastic, unless they use --no-requeue (default: off)"},
        {"force", FLAG_BOOL, &force, .help = "allow a limit below current usage or a guarantee above cluster capacity"},
        {0}};
    Conclave__Roles__Terms terms = CONCLAVE__ROLES__TERMS__INIT;
    struct err err = {0};
    int rest, code;
    if (options_parse(table, &o, argc, argv, &rest, &code)) return code;
    /* These variables are meant for the submissions of this user, and must not change a role by accident. */
    if (identity == getenv("CONCLAVE_IDENTITY")) identity = NULL;
    if (elastic == getenv("CONCLAVE_ELASTIC")) elastic = NULL;
    if (weight_check(weight, &terms, &err) || identity_check(identity, &terms, &err) ||
        switch_check("cpu-binding", cpu_binding, &terms.has_cpu_binding, &terms.cpu_binding, &err) ||
        switch_check("multi-node", multi_node, &terms.has_multi_node, &terms.multi_node, &err) ||
        switch_check("elastic", elastic, &terms.has_elastic, &terms.elastic, &err) ||
        amounts_check("guarantee", &guarantees, guarantee_scratch, &guarantee, &err) ||
        amounts_check("limit", &limits, limit_scratch, &limit, &err) ||
        mounts_check(&mounts, mounts_scratch, &terms.mounts, &err))
        return usage_error(&err);
    if (!weight && !identity && !guarantee && !limit && !terms.mounts && !cpu_binding && !multi_node && !elastic &&
        (services & copies & volumes & image_mb) == NOT_GIVEN) {
        (void)err_set(&err, ERR_INVALID, "specify at least one setting, such as --weight, --guarantee or --limit");
        return usage_error(&err);
    }
    terms.role = argv[rest];
    terms.guarantee = (char *)guarantee;
    terms.limit = (char *)limit;
    terms.has_max_services = services != NOT_GIVEN, terms.max_services = (uint32_t)services;
    terms.has_max_copies = copies != NOT_GIVEN, terms.max_copies = (uint32_t)copies;
    terms.has_max_volumes = volumes != NOT_GIVEN, terms.max_volumes = (uint32_t)volumes;
    terms.has_max_image_mb = image_mb != NOT_GIVEN;
    terms.max_image_mb = terms.has_max_image_mb ? (uint32_t)image_mb : 0;
    return terms_send(&o, &terms, force);
}

CLI_COMMAND("role", "reset", role_reset_main, "ROLE", .help = "reset a role to the default settings");
int role_reset_main(int argc, char **argv) {
    struct options o = {0};
    const struct flag table[] = {OPTION_FLAGS(o), {0}};
    Conclave__Roles__Terms terms = CONCLAVE__ROLES__TERMS__INIT;
    int rest, code;
    if (options_parse(table, &o, argc, argv, &rest, &code)) return code;
    terms.role = argv[rest];
    terms.guarantee = terms.limit = terms.mounts = terms.identity = (char *)"";
    terms.has_weight = terms.has_max_services = terms.has_max_copies = terms.has_max_volumes = terms.has_max_image_mb =
        true;
    terms.has_cpu_binding = terms.has_multi_node = terms.has_elastic = true;
    return terms_send(&o, &terms, false);
}
