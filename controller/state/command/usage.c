/* USAGE: adds to what resources have used, together with the marks that say whose reports it has. */
#include "controller/state/db/usage.h"
#include "controller/state/command/internal.h"

void command_usage(struct db *db, const Weir__Command *command, struct db_result *result)
{
    const Weir__CmdUsage *in = command->usage;
    (void)result;
    for (size_t i = 0; i < in->n_rows; i++) {
        db_usage_add(db, in->rows[i]);
    }
    for (size_t i = 0; i < in->n_marks; i++) {
        db_usage_mark_put(db, in->marks[i]->sender, in->marks[i]->sequence);
    }
    if (in->levels_ms != 0) {
        db_usage_mark_put(db, DB_USAGE_LEVELS_MS, in->levels_ms);
    }
    if (in->began_ms != 0 && db_usage_mark(db, DB_USAGE_BEGAN_MS) == 0) {
        db_usage_mark_put(db, DB_USAGE_BEGAN_MS, in->began_ms);
    }
    db_usage_tidy(db);
}
