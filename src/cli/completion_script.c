/* SPDX-License-Identifier: Apache-2.0
 * conclave completion SHELL prints the script that connects a shell with `conclave complete` (completion.h). */
#include <string.h>

#include "cli/command.h"
#include "cli/term/usage.h"

static const char bash[] = "# Completion of conclave for bash. To use it: source <(conclave completion bash)\n"
                           "_conclave() {\n"
                           "    local words word\n"
                           "    # COMP_WORDS is also split at = and :, so this reads the line itself.\n"
                           "    # The dot keeps an empty last word.\n"
                           "    IFS=$' \\t' read -a words <<<\"${COMP_LINE:0:COMP_POINT}.\"\n"
                           "    words[-1]=${words[-1]%.}\n"
                           "    local kept=${words[-1]%\"$2\"}\n"
                           "    COMPREPLY=()\n"
                           "    while IFS=$'\\t' read -r word _; do\n"
                           "        case $word in\n"
                           "        :files) compopt -o default ;;\n"
                           "        :directories) compopt -o dirnames ;;\n"
                           "        *) COMPREPLY+=(\"${word#\"$kept\"}\") ;;\n"
                           "        esac\n"
                           "    done < <(\"${1/#\\~\\//$HOME/}\" complete \"${words[@]:1}\" 2>/dev/null)\n"
                           "}\n"
                           "complete -F _conclave conclave\n";

static const char zsh[] =
    "#compdef conclave\n"
    "# Completion of conclave for zsh. To use it, after compinit: source <(conclave completion zsh)\n"
    "_conclave() {\n"
    "    local line program=${(Q)words[1]/#\\~\\//$HOME/}\n"
    "    local -a found\n"
    "    for line in ${(f)\"$($program complete \"${(@Q)words[2,CURRENT-1]}\" \"$PREFIX\" 2>/dev/null)\"}; do\n"
    "        case $line in\n"
    "        :files) compset -P 1 '--*='; _files; return ;;\n"
    "        :directories) compset -P 1 '--*='; _files -/; return ;;\n"
    "        *) found+=(\"${${${line%$'\\t'}//:/\\\\:}/$'\\t'/:}\") ;;\n"
    "        esac\n"
    "    done\n"
    "    _describe conclave found\n"
    "}\n"
    "if [[ $zsh_eval_context[-1] == loadautofunc ]]; then _conclave \"$@\"; else compdef _conclave conclave; fi\n";

CLI_COMMAND("completion", NULL, completion_main, "bash|zsh",
            .help = "print a shell completion script for commands, flags and IDs",
            .about = "To enable completion in the current shell: source <(conclave completion bash)");
int completion_main(int argc, char **argv) {
    const struct flag none[] = {{0}};
    struct err err = {0};
    int rest, rc = usage_parse(none, argc, argv, &rest, &err);
    if (rc) return rc < 0 ? usage_error(&err) : 0;
    const char *script = !strcmp(argv[rest], "bash") ? bash : !strcmp(argv[rest], "zsh") ? zsh : NULL;
    if (script) return fputs(script, stdout) < 0;
    (void)err_set(&err, ERR_INVALID, "unsupported shell '%.40s'; completion is available for bash and zsh", argv[rest]);
    return usage_error(&err);
}
