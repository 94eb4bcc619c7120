/* After the restore of a backup: elections wait until every broker has told to where replicas have
 * moved since (docs/internals/moves.md). Whoever leads goes on meanwhile. */
#include "base/trace.h"
#include "controller/active/cluster/internal.h"

enum { RECALL_MS = 8000 /* brokers look at their disks every few seconds */ };

struct recall {
    bool is_over;
};

static struct recall *own(const struct controller *c)
{
    return duty_state(c, DUTY_RECALL);
}

bool recall_holds(const struct controller *c)
{
    return !own(c)->is_over && db_recalls(c->db);
}

static void be_over(struct controller *c)
{
    own(c)->is_over = true;
    duty_at(c, DUTY_RECALL, UINT64_MAX);
    elections_all_rows(c);
    controller_wake(c);
}

static uint64_t tick(struct controller *c)
{
    trace(TRACE_WARNING, "restore",
          "not every broker has reported what it holds: shards whose replicas have moved since the "
          "backup may find no leader (weirctl balance status names those brokers)");
    be_over(c);
    return 0;
}

static uint64_t begin(struct controller *c)
{
    own(c)->is_over = !db_recalls(c->db);
    if (own(c)->is_over) {
        return 0;
    }
    return controller_now(c) + RECALL_MS;
}

static void applied(struct controller *c, const struct db_changes *changes)
{
    (void)changes;
    uint32_t any;
    if (!own(c)->is_over && !db_is_to_be_renewed(c->db) && db_restored_each(c->db, &any, 1) == 0) {
        be_over(c);
    }
}

const struct duty recall_duty = {
    .state_bytes = sizeof(struct recall),
    .begin = begin,
    .tick = tick,
    .applied = applied,
};
