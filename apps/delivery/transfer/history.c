/* Before a window is written, the delivery's history learns the schemas of its records, and is stored. So
 * a field that is renamed later finds its column, whichever worker has the shard then. */
#include "apps/delivery/record/evolving.h"
#include "apps/delivery/transfer/transfer.h"

/* The second round has what other workers have stored. */
static enum status learn_schemas(struct plan_history *history, struct serde_writers *writers,
                                 struct error *error)
{
    (void)pthread_mutex_lock(&history->lock);
    enum status status = STATUS_OK;
    for (int round = 0; round < 2 && status == STATUS_OK; round++) {
        status = history_sync(&history->store, &history->known, error);
        if (status == STATUS_OK && serde_writers_learn(writers, &history->known) != STATUS_OK) {
            status = error_set(error, STATUS_NO_MEMORY, "out of memory");
        }
    }
    (void)pthread_mutex_unlock(&history->lock);
    return status;
}

/* Columns that follow the schemas get their notices when they change. */
static void check_declared_columns(struct transfer *t)
{
    struct bytes keys[SPEC_UNIQUE_KEYS_MAX];
    struct column_notices notices = {0};
    const struct evolution unchanged = {.rules = evolving_rules(&t->plan->spec, EVOLVE_TABLE, keys),
                                        .columns = &t->plan->columns};
    if (!t->plan->spec.infers_columns && t->plan->columns.count > 0 && t->bundle->count > 0) {
        enum status status = serde_writers_check(&t->bundle->writers, &unchanged, &notices);
        CHECK(status == STATUS_OK); /* as in transfer_send() */
        transfer_note_columns(t, &t->bundle->groups[0], &notices);
    }
}

bool transfer_learn_schemas(struct transfer *t)
{
    const struct sending s = {.transfer = t, .sink = t->sink, .plan = t->plan};
    struct retry retry = {0};
    struct error why;
    if (t->bundle->writers.count == 0) {
        return true;
    }
    while (learn_schemas(t->plan->history, &t->bundle->writers, &why) != STATUS_OK) {
        if (!transfer_retry(&s, &retry, why.text)) {
            return false;
        }
    }
    transfer_retry_done(&s, &retry);
    check_declared_columns(t);
    return true;
}
