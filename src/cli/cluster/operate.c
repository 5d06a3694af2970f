/* SPDX-License-Identifier: Apache-2.0
 * conclave NOUN VERB NAME for each row of OPERATOR_COMMANDS (scheduler/state/command.h). NAME is looked up first
 * (lookup.h), so that the log has whole ids. */
#include <inttypes.h>
#include <stdio.h>
#include <string.h>

#include "base/check.h"
#include "cli/client/api.h"
#include "cli/cluster/agent_drain.h"
#include "cli/client/lookup.h"
#include "cli/cluster/status.h"
#include "cli/service/names.h"
#include "cli/service/notes/volume_notes.h"
#include "scheduler/state/command.h"
#include "wire/json_write.h"

#define BODY_MAX  4096
#define NOT_GIVEN UINT64_MAX

struct operation { /* a row of OPERATOR_COMMANDS */
    enum command_type command;
    const char *field, *noun, *words;
};

static const struct {
    enum command_type command;
    const char *flag, *field, *help;
} times[] = {
#define TIME_ROW(command, name, help) {COMMAND_##command, #name, #name "_ms", help},
    OPERATOR_TIMES(TIME_ROW)
#undef TIME_ROW
};
#define TIME_COUNT (sizeof times / sizeof *times)

struct given { /* by flags */
    uint64_t times[TIME_COUNT];
    const char *framework, *stack;
    bool wait, force, move_volumes;
};

static bool gives_agent_up(const struct operation *op) {
    return op->command == COMMAND_agent_gone || op->command == COMMAND_agent_forget ||
           op->command == COMMAND_agent_revoke;
}

/* Fills the table behind the flags that all commands have. */
static void flags_add(const struct operation *op, struct given *given, struct flag *flag) {
    for (size_t i = 0; i < TIME_COUNT; i++) {
        given->times[i] = NOT_GIVEN;
        if (times[i].command == op->command)
            *flag++ = (struct flag){times[i].flag, FLAG_TIME, &given->times[i], 0,
                                    NOT_GIVEN - 1, false,     "DURATION",       times[i].help};
    }
    if (!strcmp(op->noun, "task")) *flag++ = (struct flag)STACK_FLAG(*given, "project-name,p");
    if (!strcmp(op->noun, "task"))
        *flag++ = (struct flag){"framework",
                                FLAG_STRING,
                                &given->framework,
                                0,
                                255,
                                false,
                                "ID",
                                "the task's framework, if the task ID is not unique"};
    if (gives_agent_up(op))
        *flag++ = (struct flag){"force", FLAG_BOOL, &given->force, .value = "",
                                .help = op->command == COMMAND_agent_gone
                                            ? "proceed even if the agent is running tasks, or is part of an operation"
                                            : "proceed even if the agent is part of a drill or another operation"};
    if (op->command != COMMAND_agent_drain) return;
    *flag++ =
        (struct flag){"wait", FLAG_BOOL, &given->wait, 0, 0, false, "", "wait until no tasks are running on the agent"};
    *flag = (struct flag){"move-volumes",
                          FLAG_BOOL,
                          &given->move_volumes,
                          0,
                          0,
                          false,
                          "",
                          "also move the agent's volumes, one at a time, along with the services that use them"};
}

/* Appends the command's message in JSON. */
static void body_print(const struct operation *op, const struct given *given, const ProtobufCMessage *row,
                       struct buf *ret) {
    struct json_writer w;
    char key[24];
    json_writer_init(&w, ret);
    json_begin_object(&w);
    (void)snprintf(key, sizeof key, "%s_id", op->noun);
    json_key(&w, key), json_string(&w, lookup_text(row, "id"));
    if (!strcmp(op->noun, "task")) json_key(&w, "framework_id"), json_string(&w, lookup_text(row, "framework"));
    for (size_t i = 0; i < TIME_COUNT; i++)
        if (times[i].command == op->command && given->times[i] != NOT_GIVEN)
            json_key(&w, times[i].field), json_u64(&w, given->times[i]);
    if (given->move_volumes) member_bool(&w, "move_volumes", true);
    json_end_object(&w);
    (void)buf_append_byte(ret, '\0');
}

/* A second kill sends no signal, and only a shorter grace period changes anything. */
static const char *result_text(const struct operation *op, const struct given *given, const ProtobufCMessage *row) {
    if (op->command != COMMAND_task_kill) return "done";
    bool has_grace = false;
    for (size_t i = 0; i < TIME_COUNT; i++)
        has_grace |= given->times[i] != NOT_GIVEN;
    return ((const Conclave__Admin__Task *)row)->kill_wanted && !has_grace
               ? "it is being killed already; --grace 0 ends its grace period now"
               : "it gets SIGTERM, and SIGKILL after its grace period";
}

/* The path of the operation ends with the name of its command. */
static const struct api_operation *api_operation_of(const struct operation *op) {
    const struct api_operation *found = api_operations;
    while (strcmp(api_verb(found), op->field) != 0)
        CHECK(++found < api_operations + API_OPERATION_COUNT);
    return found;
}

static int command_post(const struct options *o, const struct operation *op, const struct given *given,
                        const ProtobufCMessage *row, struct err *err) {
    struct answer answer;
    struct buf body;
    buf_init(&body, BODY_MAX);
    body_print(op, given, row, &body);
    const struct api_call call = {api_operation_of(op), .json = (const char *)body.data, .result = &answer};
    int rc = body.failed ? err_set(err, ERR_INVALID, "the ID is too long") : api_change(o, &call, NULL, err);
    buf_done(&body);
    if (rc) return rc;
    if (op->command == COMMAND_agent_drain) {
        /* agent_drain_follow tells more */
    } else if (o->output == OUTPUT_TABLE) {
        printf("%s ", op->words);
        print_plain(lookup_text(row, "id"));
        printf(": %s\n", result_text(op, given, row));
    } else {
        printf("%.*s\n", (int)answer.body.len, answer.body.data ? (const char *)answer.body.data : "");
    }
    answer_done(&answer);
    return 0;
}

static bool agent_answers_leader(const struct options *o, const Conclave__Admin__Agent *agent) {
    char leader[HOST_PORT_MAX], path[300];
    const struct request request = {.method = "GET", .path = path, .timeout_ms = 2000};
    struct answer answer;
    if (client_leader(o, request.timeout_ms, leader, NULL)) return false;
    (void)snprintf(path, sizeof path, "/metrics?agent=%.255s", agent->id);
    bool answers = client_request(leader, &request, &answer) == 0 && answer.status == 200;
    answer_done(&answer);
    return answers;
}

/* The link of a host that has just lost power still counts as connected, so the agent is asked itself. This host may
 * have no route to it, so the leader tries too. */
static bool agent_answers(const struct options *o, const Conclave__Admin__Agent *agent) {
    const struct request request = {.method = "GET", .path = "/health", .anonymous = true, .timeout_ms = 3000};
    struct answer answer;
    if (!agent->connected) return false;
    if (agent_answers_leader(o, agent)) return true;
    bool answers = client_request(agent->http, &request, &answer) == 0;
    answer_done(&answer);
    return answers;
}

/* Refuses what is probably a mistake. The beginning of an id is not enough, or a kill of db-1 could hit db-10.
 * The whole name of a service or job stands for its only task. */
static int target_check(const struct options *o, const struct operation *op, const struct given *given,
                        const char *typed, const ProtobufCMessage *row, struct err *err) {
    const Conclave__Admin__Agent *agent = strcmp(op->noun, "agent") ? NULL : (const Conclave__Admin__Agent *)row;
    const char *id = lookup_text(row, "id"), *name = agent                      ? agent->hostname
                                                     : strcmp(op->noun, "task") ? lookup_text(row, "name")
                                                                                : lookup_text(row, "service");
    size_t len = strlen(typed);
    if (!strncmp(id, typed, len) && id[len] && strcmp(name, typed) != 0 && !(agent && lookup_has_name(agent, typed)))
        return err_set(err, ERR_NOT_FOUND, "%s %.60s not found; did you mean %.100s? The full ID is required", op->noun,
                       typed, id);
    if (op->command == COMMAND_task_kill && task_state_ended(lookup_text(row, "state")))
        return err_set(
            err, ERR_NOT_FOUND,
            "task %.80s has already finished; it remains listed until its framework acknowledges the final status", id);
    if (agent && gives_agent_up(op) && !given->force && agent->cut_by_drill)
        return err_set(err, ERR_EXISTS,
                       "%.40s is cut off by drill %" PRIu64 ", and returns by itself; wait with conclave drill show "
                       "--follow, or use --force",
                       typed, agent->cut_by_drill);
    if (agent && gives_agent_up(op) && !given->force && agent->held_by_operation)
        return err_set(err, ERR_EXISTS,
                       "operation %" PRIu64 " is working on %.40s, and returns it to service; wait with conclave "
                       "operation show --follow, or use --force",
                       agent->held_by_operation, typed);
    if (agent && op->command == COMMAND_agent_gone && !given->force && agent->running && agent_answers(o, agent))
        return err_set(err, ERR_EXISTS,
                       "%.40s is still online, so its tasks would be killed without a grace period; stop them first "
                       "with conclave agent drain %.40s --within 0 --wait, or use --force",
                       typed, typed);
    return 0;
}

static int operate(const struct operation *op, int argc, char **argv) {
    struct options o = {0};
    struct given given = {0};
    struct flag table[FLAGS_MAX] = {OPTION_FLAGS(o)};
    struct err err = {0};
    struct arena arena;
    ProtobufCMessage *row = NULL;
    int rest, code, common = 0;
    while (table[common].name)
        common++;
    flags_add(op, &given, table + common);
    if (options_parse(table, &o, argc, argv, &rest, &code)) return code;
    arena_init(&arena, CLIENT_ANSWER_MAX);
    for (; rest < argc; rest++) {
        struct task_name name = {.stack = given.stack, .text = argv[rest]};
        int rc = strcmp(op->noun, "task") ? lookup(&o, op->noun, name.text, given.framework, &arena, &row, &err)
                                          : task_name_lookup(&o, &name, given.framework, &arena, &row, &err);
        if (rc == 0) rc = target_check(&o, op, &given, name.text, row, &err);
        if (rc == 0 && gives_agent_up(op)) volumes_report_stranded(&o, lookup_text(row, "id"));
        if (rc == 0) rc = command_post(&o, op, &given, row, &err);
        if (rc) code = fail(&err);
        if (rc == 0 && given.force && op->command == COMMAND_agent_gone)
            fprintf(stderr, "conclave: note: the agent kills its tasks only if it can reach the leader. Otherwise they "
                            "keep running: reboot the host, or kill -9 its 'conclave shim' processes\n");
        if (rc == 0 && op->command == COMMAND_agent_revoke)
            fprintf(stderr, "conclave: note: the agent kills its tasks only if it is connected. Otherwise they keep "
                            "running until you stop them on the host. The host can rejoin as a new agent while it has "
                            "a valid join token: see conclave join-token ls\n");
        if (rc == 0 && op->command == COMMAND_agent_drain)
            code = agent_drain_follow(&o, lookup_text(row, "id"), given.wait);
    }
    arena_done(&arena);
    return code;
}

/* By the noun of OPERATOR_COMMANDS: what they are about. */
#define OPERAND_agent     "AGENT"
#define OPERAND_framework "FRAMEWORK"
#define OPERAND_task      "TASK [TASK...]"
/* By the same noun: the words of other tools. Tasks have only one such command, kill. */
#define LIKE_agent     NULL
#define LIKE_framework NULL
#define LIKE_task      "cancel scancel alloc-stop"

#define OPERATOR_MAIN(field, noun, verb, text)                                                                         \
    CLI_COMMAND(#noun, #verb, noun##_##verb##_main, OPERAND_##noun, .help = text, .like = LIKE_##noun);                \
    int noun##_##verb##_main(int argc, char **argv) {                                                                  \
        static const struct operation op = {COMMAND_##field, #field, #noun, #noun " " #verb};                          \
        return operate(&op, argc, argv);                                                                               \
    }
OPERATOR_COMMANDS(OPERATOR_MAIN)
