/* SPDX-License-Identifier: Apache-2.0 */
#include "cli/command.h"

#include <errno.h>
#include <stdio.h>
#include <string.h>

#include "agent/agent.h"
#include "agent/names/relay.h"
#include "agent/network/dns_standby.h"
#include "agent/network/ipv6/proxy.h"
#include "backup/worker.h"
#include "backup/worker_main.h"
#include "base/exit_status.h"
#include "base/nearest.h"
#include "base/version.h"
#include "cli/batch/commands.h"
#include "cli/client/options.h"
#include "cli/command_list.h"
#include "cli/completion.h"
#include "cli/compose/commands.h"
#include "cli/manual.h"
#include "cli/mesos/commands.h"
#include "cli/service/commands.h"
#include "cli/slurm_commands/commands.h"
#include "cli/slurm_step/slurmstepd.h"
#include "cli/stats/why_at.h"
#include "cli/term/usage.h"
#include "wire/host_step/runner.h"
#include "scheduler/backups/state_worker.h"
#include "scheduler/sites/worker.h"
#include "scheduler/master_run.h"

#define SUGGESTIONS_MAX 5

/* These commands are implemented outside src/cli, or need several of its directories. */
CLI_COMMAND("why", NULL, why_main, "SERVICE", .help = "explain why a service is failing or cannot be scheduled",
            .about = "Specify a framework name or ID instead of SERVICE to see why the framework is or is not "
                     "receiving offers.\nSpecify a batch number or name to see why its tasks are waiting.",
            .like = "describe explain", .examples = "conclave why web\nconclave why web --at 2h\n");
CLI_COMMAND(
    "compose", NULL, compose_main, "[COMMAND [ARG...]]", .help = "manage a stack with Docker Compose's commands",
    .about = "Uses Docker Compose's syntax and defaults, and exits with 1 on any error. These flags precede COMMAND.",
    .like = "docker docker-compose");
CLI_COMMAND("agent", NULL, agent_main, .help = "run an agent on this host",
            .about = "The agent runs tasks. Tasks keep running when the agent is stopped, restarted or killed.\nRun "
                     "conclave help agent for the commands that list, drain and remove agents.");
CLI_COMMAND("master", NULL, master_main, .help = "run a master",
            .about = "A cluster should have three or five masters.");
CLI_COMMAND("manual", NULL, manual_main, "DIR", .help = "write the man pages into a directory",
            .about = "To make the pages available to man, write them to /usr/local/share/man/man1.", .like = "man");
CLI_COMMAND("complete", NULL, complete_main, .help = NULL); /* for the scripts of conclave completion */
CLI_COMMAND(BACKUP_WORKER_COMMAND, NULL, backup_worker_main, .help = NULL);
CLI_COMMAND(STATE_WORKER_COMMAND, NULL, state_worker_main, .help = NULL);
CLI_COMMAND(HOST_STEP_COMMAND, NULL, host_step_main, .help = NULL);
CLI_COMMAND(SITE_WORKER_COMMAND, NULL, site_worker_main, .help = NULL);
CLI_COMMAND(DNS_STANDBY_COMMAND, NULL, dns_standby_main, .help = NULL);
CLI_COMMAND(IPV6_PROXY_COMMAND, NULL, ipv6_proxy_main, .help = NULL);
CLI_COMMAND(RELAY_COMMAND, NULL, relay_main, .help = NULL); /* for agents only */
CLI_COMMAND("shim", NULL, shim_main, .help = NULL);         /* for agents only, which start one for each task */

int why_main(int argc, char **argv) {
    return why_run(argc, argv, batch_explain, why_at);
}

int complete_main(int argc, char **argv) {
    completion_print(command_list(), argc - 1, argv + 1);
    return 0;
}

int compose_main(int argc, char **argv) {
    return compose_dispatch(command_list(), argc, argv);
}

int manual_main(int argc, char **argv) {
    return manual_run(command_list(), argc, argv);
}

static bool has_word(const char *words, const char *word) {
    size_t len = strlen(word);
    for (const char *at = words; at && (at = strstr(at, word)); at += len)
        if ((at == words || at[-1] == ' ') && (at[len] == ' ' || !at[len])) return true;
    return false;
}

/* The sections of conclave --help. Nouns are printed in the order given here. */
static const struct {
    const char *heading, *nouns;
} groups[] = {
    {"Common commands", "init join login run up down ps logs why status"},
    {"Docker Compose commands", "compose"},
    {"Services and stacks", "inspect scale update rollback restart rebalance stop history exec cp forward stack proxy"},
    {"Jobs and batches", "job batch"},
    {"Tasks", "task stop-tasks"},
    {"Images, volumes and secrets", "image volume secret"},
    {"Development cluster", "dev"},
    {"Cluster management", "master members join-token config upgrade"},
    {"Machines", "agent maintenance clone"},
    {"Resource sharing", "role reservation framework"},
    {"Access control", "user logout context audit cert"},
    {"Backup and recovery", "backup snapshot recover"},
    {"Troubleshooting", "doctor stats events bundle log state hash"},
};

#define GROUP_COUNT (sizeof groups / sizeof groups[0])

static bool noun_is_grouped(const char *noun) {
    for (size_t i = 0; i < GROUP_COUNT; i++)
        if (has_word(groups[i].nouns, noun)) return true;
    return false;
}

/* Scripts parse these rows: two spaces, the command name, at least two spaces, and the summary. */
static void noun_rows_print(FILE *out, const char *noun) {
    const struct verbs *all = command_list();
    for (const struct verb *c = all->rows; c < all->rows + all->count; c++) {
        char name[VERB_NAME_MAX];
        if (!c->help || strcmp(c->noun, noun) != 0) continue;
        verb_name(c, name);
        usage_wrap(out, fprintf(out, "  %-18s  ", name), 22, c->help);
    }
}

/* Nouns that belong to no group are printed last, so that a new command is never missing from the help. */
static void groups_print(FILE *out) {
    const struct verbs *all = command_list();
    for (size_t i = 0; i < GROUP_COUNT; i++) {
        fprintf(out, "%s:\n", groups[i].heading);
        for (const char *at = groups[i].nouns; *at; at += strspn(at, " ")) {
            char noun[VERB_NAME_MAX];
            size_t len = strcspn(at, " ");
            (void)snprintf(noun, sizeof noun, "%.*s", (int)len, at);
            noun_rows_print(out, noun);
            at += len;
        }
        fprintf(out, "\n");
    }
    fprintf(out, "Other commands:\n");
    for (const struct verb *c = all->rows; c < all->rows + all->count; c++)
        if (verbs_noun_begins(all, c) && !noun_is_grouped(c->noun)) noun_rows_print(out, c->noun);
}

/* Prints the commands of one noun, or all if it is NULL. */
static void list_print(FILE *out, const char *noun) {
    fprintf(out, "usage: conclave COMMAND [FLAGS]\n\n");
    if (noun)
        noun_rows_print(out, noun);
    else
        groups_print(out);
    fprintf(out, "\n");
    usage_wrap(out, 0, 0,
               "Run conclave COMMAND --help for details on a command, or conclave --version for the version.\nExit "
               "status: " USAGE_EXIT_TEXT);
}

/* ---- which command ---- */

static bool noun_known(const char *noun) {
    const struct verbs *all = command_list();
    for (size_t i = 0; i < all->count; i++)
        if (all->rows[i].help && !strcmp(all->rows[i].noun, noun)) return true;
    return false;
}

/* `word` is what stands behind the noun, or NULL. It is a wrong verb if the noun has verbs and takes no operand. */
static const struct verb *command_find(const char *noun, const char *word) {
    if (word && !strcmp(word, "list")) word = "ls";
    const struct verb *exact = command_named(noun, word), *alone = command_named(noun, NULL);
    if (exact) return exact;
    return alone && word && word[0] != '-' && !alone->operands && command_has_verbs(noun) ? NULL : alone;
}

static unsigned word_distance(const char *typed, const char *word) {
    return nearest_distance(typed, strlen(typed), word, strlen(word));
}

/* Commands that end or delete something are suggested only for what is plainly a slip of their own word. */
static bool destroys(const char *word) {
    return has_word("cancel clean down forget gone kill remove reset revoke rm stop stop-tasks teardown token", word);
}

static unsigned name_distance(const char *typed, const char *word) {
    return destroys(word) && *typed != *word ? NEAREST_FAR : word_distance(typed, word);
}

/* How far the typed words are from this command. `second` may be NULL. */
static unsigned command_distance(const struct verb *c, const char *first, const char *second) {
    unsigned noun = name_distance(first, c->noun);
    if (has_word(c->like, first)) return 0;
    if (!c->verb) return noun || !second ? noun : NEAREST_FAR; /* `second` is a wrong verb */
    unsigned verb = second ? name_distance(second, c->verb) : NEAREST_FAR, bare = word_distance(first, c->verb) + 1;
    if (bare > 1 && destroys(c->verb)) bare = NEAREST_FAR;
    if (noun + verb < NEAREST_FAR) return noun + verb;
    return bare < NEAREST_FAR ? bare : second ? NEAREST_FAR : noun + 1;
}

/* Commands for services stand alone, so "job rm" and "service scale" mean "down" and "scale". */
static bool means_without_noun(const struct verb *c, const char *first, const char *second) {
    return second && *second && (!strcmp(first, "job") || !strcmp(first, "service")) && c->operands &&
           strstr(c->operands, "SERVICE") && (!strcmp(c->noun, second) || has_word(c->like, second));
}

/* Tells whether another tool has these two words for the command, as in "node drain" and "service create". */
static bool means_as_pair(const struct verb *c, const char *first, const char *second) {
    char pair[2 * VERB_NAME_MAX];
    if (!second) return false;
    (void)snprintf(pair, sizeof pair, "%s-%s", first, second);
    bool is_node = !strcmp(first, "node") && !strcmp(c->noun, "agent");
    return has_word(c->like, pair) || (is_node && c->verb && !strcmp(c->verb, second));
}

/* Says in one line that there is no such command, and which ones may be meant. */
static int unknown(const char *first, const char *second) {
    const struct verbs *all = command_list();
    const struct verb *meant[SUGGESTIONS_MAX];
    unsigned best = NEAREST_FAR;
    size_t n = 0;
    char name[VERB_NAME_MAX];
    bool known = noun_known(first);
    for (size_t i = 0; i < all->count; i++) {
        if (means_without_noun(&all->rows[i], first, second) || means_as_pair(&all->rows[i], first, second)) {
            meant[0] = &all->rows[i], n = 1;
            break;
        }
        if (!all->rows[i].help || (known && strcmp(all->rows[i].noun, first) != 0)) continue;
        unsigned distance = command_distance(&all->rows[i], first, second);
        if (distance < best) best = distance, n = 0;
        if (distance == best && best < NEAREST_FAR && n < SUGGESTIONS_MAX) meant[n++] = &all->rows[i];
    }
    fprintf(stderr, "conclave: no such command: %.60s%s%.60s; ", first, second ? " " : "", second ? second : "");
    for (size_t i = 0; i < n; i++) {
        verb_name(meant[i], name);
        fprintf(stderr, "%s%s", i == 0 ? "did you mean conclave " : i + 1 < n ? ", " : " or ", name);
    }
    char verbs[VERB_LIST_MAX];
    verbs_of_noun(all, first, verbs);
    if (!n && !strcmp(first, "log"))
        fprintf(stderr, "use conclave logs for service logs; the log commands read the cluster's log; ");
    /* Without arguments, these two act on the whole Compose file in the current directory. */
    if (n == 1 && (!strcmp(meant[0]->noun, "down") || !strcmp(meant[0]->noun, "stop")))
        fputs("? Pass a service name, or -p STACK\n", stderr);
    else
        fprintf(stderr, n ? "?\n" : *verbs ? "available subcommands: %s\n" : "see conclave --help\n", verbs);
    return EXIT_USAGE;
}

/* Fails the command if its output was not written, because half a list with status 0 would pass for a whole one. */
static int output_end(int code) {
    bool lost = ferror(stdout) != 0;
    if (fflush(stdout) == 0 && !lost) return code;
    fprintf(stderr, "conclave: failed to write the complete output%s%s\n", lost ? "" : ": ",
            lost ? "" : strerror(errno));
    return code ? code : 1;
}

static int command_run(const struct verb *command, int argc, char **argv) {
    if (command->help) usage_begin(command);
    return output_end(command->run(argc, argv));
}

/* conclave help [NOUN [VERB]] */
static int help_main(int argc, char **argv) {
    const char *noun = argc > 1 ? argv[1] : NULL, *verb = argc > 2 ? argv[2] : NULL;
    const struct verb *command = noun && (verb || !command_has_verbs(noun)) ? command_find(noun, verb) : NULL;
    char *help[] = {argv[0], (char[]){"--help"}, NULL};
    if (command && command->help) return command_run(command, 2, help);
    if (noun && (verb || !noun_known(noun))) return unknown(noun, verb);
    list_print(stdout, noun);
    return output_end(0);
}

static bool is_one_of(const char *word, const char *a, const char *b, const char *c) {
    return !strcmp(word, a) || !strcmp(word, b) || !strcmp(word, c);
}

/* As in Docker, --context may precede the command. Returns the number of arguments that it occupies. */
static int leading_context_read(int argc, char **argv) {
    static const char joined[] = "--context=";
    if (argc < 3) return 0;
    bool separate = !strcmp(argv[1], "--context");
    if (!separate && strncmp(argv[1], joined, strlen(joined)) != 0) return 0;
    const char *name = separate ? argv[2] : argv[1] + strlen(joined);
    if (!*name) return 0;
    options_set_context(name);
    return separate ? 2 : 1;
}

int command_main(int argc, char **argv) {
    if (argc > 0 && mesos_program_is(argv[0])) return output_end(mesos_program_main(argc, argv));
    if (argc > 0 && slurm_program_is(argv[0])) return output_end(slurm_program_main(argc, argv));
    if (argc > 0 && slurmstepd_is(argv[0])) return output_end(slurmstepd_main(argc, argv));
    int skipped = leading_context_read(argc, argv);
    argc -= skipped;
    argv += skipped;
    const char *noun = argc > 1 ? argv[1] : "", *word = argc > 2 ? argv[2] : NULL;
    if (is_one_of(noun, "--version", "-v", "version")) {
        printf("conclave %s\n", conclave_version);
        return output_end(0);
    }
    if (is_one_of(noun, "--help", "-h", "help")) return help_main(argc - 1, argv + 1);
    const struct verb *command = command_find(noun, strcmp(noun, "compose") ? word : NULL); /* it has global flags */
    if (command) return command_run(command, argc - (command->verb ? 2 : 1), argv + (command->verb ? 2 : 1));
    if (*noun == '-') {
        fprintf(stderr, "conclave: %.60s: flags must follow the command, as in conclave status --master HOST\n", noun);
        return EXIT_USAGE;
    }
    bool known = noun_known(noun);
    if (known && word && is_one_of(word, "--help", "-h", "help")) return help_main(2, argv);
    if (argc > 1 && (!known || (word && word[0] != '-'))) return unknown(noun, word && word[0] != '-' ? word : NULL);
    if (known) fprintf(stderr, "conclave: %.60s requires a subcommand:\n", noun);
    list_print(stderr, known ? noun : NULL);
    return EXIT_USAGE;
}
