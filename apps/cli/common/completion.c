/* weir completion: prints a script of deploy/completion. */
#include <string.h>

#include "apps/cli/common/program.h"

extern const char completion_bash[], completion_zsh[]; /* apps/cli/CMakeLists.txt writes them */

int run_completion(struct program *program, const char *const *words)
{
    bool is_bash = strcmp(words[0], "bash") == 0;
    if (!is_bash && strcmp(words[0], "zsh") != 0) {
        return program_fail(program, WEIR_INVALID, "the shell must be bash or zsh, not '%.40s'",
                            words[0]);
    }
    return program_print_text(program, "script",
                              bytes_of_string(is_bash ? completion_bash : completion_zsh));
}
