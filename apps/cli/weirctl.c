/* weirctl: the second name of weir. */
#include "apps/cli/common/program.h"

int main(int argc, char **argv)
{
    return program_main(&commands_of_weirctl, argc, argv);
}
