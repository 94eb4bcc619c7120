/* weirctl shard force-recover --from-archive and --empty, and what archive undo shares with them. */
#pragma once

#include <weir/archive.h>

#include "apps/cli/common/program.h"
#include "proto/schema/archive.pb-c.h"

/* Returns the exit code. */
int recover_without_survivor(struct program *program, const char *stream, uint32_t shard);

struct recovered {
    const char *stream;
    const struct weir_archive_recovered *result;
    const Weir__ArchiveUndos__Item *undone; /* may be NULL */
    const char *queues;                     /* that come back with it, separated by spaces */
};
/* Returns the exit code. */
int recover_print(struct program *program, const struct recovered *recovered);
/* The line that says so if an undo raises a retention. */
void recover_print_raise(const Weir__ArchiveUndos__Item *undone);
bool recover_is_dry_run(const struct program *program);
