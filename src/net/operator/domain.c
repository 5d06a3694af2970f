/* SPDX-License-Identifier: Apache-2.0 */
#include "net/operator/domain.h"

#include <stdio.h>

#include "base/files/whole_file.h"
#include "wire/legacy_json.h"

#define JSON_BYTES  4096
#define ARENA_BYTES (1u << 20)

static bool is_given(const char *flag) {
    return flag && *flag;
}

static int name_take(const char *what, const char *name, char ret[DOMAIN_NAME_BYTES], struct err *err) {
    if (!domain_name_valid(name)) return err_set(err, ERR_INVALID, "%s: '%.70s' " DOMAIN_NAME_RULE, what, name);
    (void)snprintf(ret, DOMAIN_NAME_BYTES, "%s", name);
    return 0;
}

static int json_read(const char *value, struct fault_domain *ret, struct err *err) {
    char file[JSON_BYTES];
    const char *path = !strncmp(value, "file://", 7) ? value + 7 : *value == '/' ? value : NULL;
    const char *text = path ? file : value;
    const char *region = NULL, *zone = NULL;
    struct arena arena;
    int rc = path ? whole_file_read(path, file, sizeof file, err) : 0;
    arena_init(&arena, ARENA_BYTES);
    if (rc == 0) rc = domain_parse(text, &arena, &region, &zone, err);
    if (rc == 0) rc = name_take("region", region, ret->region, err);
    if (rc == 0) rc = name_take("zone", zone, ret->zone, err);
    arena_done(&arena);
    if (rc == 0) return 0;
    (void)err_wrap(err, "--domain");
    return err->code = ERR_INVALID;
}

int domain_flags_read(const struct domain_flags *flags, struct fault_domain *ret, struct err *err) {
    bool named = is_given(flags->region) || is_given(flags->zone);
    *ret = (struct fault_domain){.region = ""};
    if (named && is_given(flags->json))
        return err_set(err, ERR_INVALID, "--domain cannot be combined with --region or --zone");
    if (!named) return is_given(flags->json) ? json_read(flags->json, ret, err) : 0;
    int rc = name_take("--region", is_given(flags->region) ? flags->region : DOMAIN_UNNAMED, ret->region, err);
    return rc ? rc : name_take("--zone", is_given(flags->zone) ? flags->zone : DOMAIN_UNNAMED, ret->zone, err);
}
