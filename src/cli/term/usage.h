/* SPDX-License-Identifier: Apache-2.0
 * The declaration of a command. Help, errors and the number of operands follow from it, together with
 * the command's table of flags. */
#ifndef CONCLAVE_CLI_TERM_USAGE_H
#define CONCLAVE_CLI_TERM_USAGE_H

#include <stdio.h>

#include "base/err.h"
#include "base/flags.h"

#define VERB_NAME_MAX     64
#define VERB_LIST_MAX     200
#define VERB_SYNOPSIS_MAX 400
#define USAGE_EXIT_TEXT                                                                                                \
    "0 ok, 1 error, 2 degraded, 3 no quorum, 4 corrupt or diverged, 64 usage error.\nconclave run exits with the "     \
    "status of the command that it runs."

struct verb {
    const char *noun, *verb; /* `verb` is NULL for a noun alone */
    int (*run)(int argc, char **argv);
    const char *operands; /* "FILE", "[KIND [ID]]"; behind "COMMAND" no flags of ours follow; NULL: none */
    const char *help;     /* one line, or NULL for a command that is not for people */
    const char *about;    /* what --help says besides, or NULL */
    const char *like;     /* its names in other tools, separated by spaces, for suggestions; or NULL */
    const char *surplus;  /* follows the error about one argument too many; or NULL */
    const char *examples; /* command lines of at most 78 columns, each ending in a newline; or NULL */
};

/* Declares a command and its function, and adds it to the program (cli/command_list.h). The arguments are the members
 * of struct verb. The function gets what follows the command's words in argv[1..argc), and returns an exit status. */
#define CLI_COMMAND(noun, name, function, ...)                                                                         \
    int function(int argc, char **argv);                                                                               \
    static const struct verb *const CLI_COMMAND_ID(__COUNTER__) __attribute__((used, section("conclave_commands"))) =  \
        &(const struct verb) {                                                                                         \
        noun, name, function, __VA_ARGS__                                                                              \
    }
#define CLI_COMMAND_ID(number)    CLI_COMMAND_PASTE(number)
#define CLI_COMMAND_PASTE(number) declared_command_##number

/* Writes "members add". */
void verb_name(const struct verb *command, char ret[VERB_NAME_MAX]);
/* Writes "conclave cert ca --dir DIR [FLAGS]". */
void verb_synopsis(const struct verb *command, const struct flag *flags, char ret[VERB_SYNOPSIS_MAX]);
/* Writes the name of operand number `i` without brackets and dots: "KIND". Returns false if there is none. */
bool verb_operand(const struct verb *command, int i, char ret[VERB_NAME_MAX]);
/* Returns which operand begins another command, and so ends our flags; or -1. */
int verb_command_at(const struct verb *command);
/* Calls `visit` with the command's flags. Their table lives in the command's function, so this asks it for --help. */
void verb_flags_visit(const struct verb *command, void (*visit)(const struct flag *flags, void *ctx), void *ctx);

struct verbs { /* the table of commands */
    const struct verb *rows;
    size_t count;
};

/* Whether this row is the first of its noun that the help lists. */
bool verbs_noun_begins(const struct verbs *all, const struct verb *row);
/* Writes "get, set" for "config", and "" for a noun without verbs. */
void verbs_of_noun(const struct verbs *all, const char *noun, char ret[VERB_LIST_MAX]);

/* Ends a line that has `used` columns with the text. On a terminal it wraps, and further lines begin at `indent`. */
void usage_wrap(FILE *out, int used, int indent, const char *text);

/* Says which command runs. All that follows is about this one. */
void usage_begin(const struct verb *command);
/* Reads the flags and counts the operands. The rest is as for flags_parse. */
int usage_parse(const struct flag *declared, int argc, char **argv, int *ret_rest, struct err *err);
/* The same with Docker's syntax (flags_parse_docker). */
int usage_parse_docker(const struct flag *flags, int argc, char **argv, int *ret_rest, struct err *err);
/* Ends the help of a noun with the list of its verbs. */
void usage_verbs_print(const struct verbs *all);
/* Prints the error in one line, with the help to look at, and returns EXIT_USAGE. */
int usage_error(const struct err *err);

#endif
