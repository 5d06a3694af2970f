/* SPDX-License-Identifier: Apache-2.0
 * conclave compose pull resolves image tags for the next `up`, and changes no service. */
#include <stdio.h>

#include "cli/compose/image_choice.h"
#include "cli/compose/image_policy.h"

struct pull_flags {
    const char *policy;
    bool ignore_buildable, ignore_failures, include_deps, quiet;
};

static bool is_latest(const char *name) {
    const char *tag = strchr(basename(name), ':');
    return !tag || !strcmp(tag, ":latest");
}

/* Returns NULL if the image is pulled. As in Compose, the policy `missing` does not apply to the tag latest. */
static const char *skip_reason(const struct image_choice *choice, enum pull_policy policy, bool ignore_buildable) {
    if (!policy) policy = choice->image.service->pull_policy;
    if (!image_is_pullable(choice)) return "there is no image to pull";
    if (policy == PULL_POLICY_NEVER || policy == PULL_POLICY_BUILD) return "the pull policy forbids it";
    if (policy == PULL_POLICY_MISSING && choice->is_present && !is_latest(choice->name)) return "the image is present";
    return ignore_buildable && choice->image.service->build ? "the image can be built" : NULL;
}

static int pull(struct compose *c, const struct pull_flags *flags) {
    struct compose_service *services[COMPOSE_FILE_SERVICES];
    struct image_builds how = {0};
    struct image_choice *all = NULL;
    size_t count = 0, failures = 0;
    int rc = compose_image_policy(c, false, false, flags->policy, flags->quiet, &how);
    if (rc == 0) rc = compose_services_select(c, flags->include_deps, services, &count);
    if (rc == 0) rc = image_choices_find(&c->client, services, count, &all);
    if (rc) return rc;
    c->client.quiet = how.quiet_pull;
    c->client.says_on_stderr = true;
    for (size_t i = 0; i < count; i++) {
        const char *reason = skip_reason(&all[i], how.pull_policy, flags->ignore_buildable);
        if (reason)
            service_say(&c->client, "%s: skipped, because %s", services[i]->name, reason);
        else if (c->dry_run)
            service_say(&c->client, "%s: would pull %s", services[i]->name, all[i].name);
        else
            all[i].pull = PULL_WANTED;
    }
    rc = image_choices_pull(&c->client, all, count, how.quiet_pull);
    if (rc) return rc;
    for (size_t i = 0; i < count; i++) {
        if (all[i].pull == PULL_DONE)
            service_say(&c->client, "%s: pulled %s", services[i]->name, all[i].digest ? all[i].digest : all[i].name);
        if (all[i].pull != PULL_FAILED && all[i].pull != PULL_SKIPPED) continue;
        failures++;
        fprintf(stderr, "conclave: %s: %s%s\n", services[i]->name, all[i].failure,
                all[i].image.build ? "; to build the image, run conclave compose build" : "");
    }
    return failures && !flags->ignore_failures ? 1 : 0;
}

CLI_COMMAND("compose", "pull", compose_pull_main, "[SERVICE...]",
            .help = "pull images for the next conclave compose up");
int compose_pull_main(int argc, char **argv) {
    struct compose c = {0};
    struct pull_flags flags = {0};
    const struct flag table[] = {
        COMPOSE_SWITCH("ignore-buildable", flags.ignore_buildable, "skip images that can be built"),
        COMPOSE_SWITCH("ignore-pull-failures", flags.ignore_failures, "succeed even if some images cannot be pulled"),
        COMPOSE_SWITCH("include-deps", flags.include_deps, "also pull the images of dependencies"),
        COMPOSE_TEXT("policy", flags.policy, "POLICY", "pull policy: missing or always"),
        COMPOSE_SWITCH("quiet,q", flags.quiet, "do not print progress"),
        COMPOSE_IMPLIED("parallel", NULL),
        COMPOSE_IMPLIED("no-parallel", NULL),
        {0}};
    int code;
    if (compose_begin(&c, table, argc, argv, &code)) return code;
    return compose_end(&c, pull(&c, &flags));
}
