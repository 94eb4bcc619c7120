/* weir: the command line of a cluster. */
#include "apps/cli/common/program.h"

int main(int argc, char **argv)
{
    return program_main(&commands_of_weir, argc, argv);
}
