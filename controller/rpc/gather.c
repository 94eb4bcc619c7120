/* Writes of items are gathered twice, since each alone would cost ten times as much.
 *
 * Into entries: an entry costs a sync and a round of messages, whatever it holds. So one that held
 * several writes is followed by a short rest. A client that writes alone never waits.
 *
 * Into transactions of state.db: a commit writes each page that was touched, 4 KiB for the renewal of
 * a lease. So entries that only write items share one for a while. What a crash takes back is
 * applied again from the log, as after a power failure. */
#include "controller/rpc/internal.h"

enum {
    ENTRY_EVERY_MS = 4,
    ONE_WRITE_WEIGHT = 2, /* of a call with one request: handle_table_writes() */
    GATHER_MS = 30000,
    STAGGER_MS = 300, /* for each number of a controller: they may share a disk */
};

/* ---- entries ---- */

static void on_rested(struct net_timer *timer)
{
    struct controller *c = CONTAINER_OF(timer, struct node, rest_timer)->controller;
    c->engine->pipeline.items_rest = false;
    controller_wake(c);
}

static void rest(struct controller *c)
{
    struct pipeline *pipeline = &c->engine->pipeline;
    uint64_t took_ms = (net_clock_us() - pipeline->submitted_us) / 1000;
    if (pipeline->in_flight && pipeline->flying_weight > ONE_WRITE_WEIGHT &&
        took_ms < ENTRY_EVERY_MS) {
        pipeline->items_rest =
            net_timer_start(c->options.loop, &c->node->rest_timer,
                            controller_now(c) + ENTRY_EVERY_MS - took_ms, on_rested) == STATUS_OK;
    }
}

/* ---- transactions ---- */

void gather_end(struct controller *c)
{
    net_timer_stop(c->options.loop, &c->node->gather_timer);
    db_gather_end(c->db);
}

bool gather_end_or_fail(struct controller *c)
{
    gather_end(c);
    const struct error *why = db_error(c->db);
    if (why->status != STATUS_OK) {
        c->active = false;
        c->options.failed(c->options.data, raft_node_exit_code(why->status), why);
    }
    return why->status == STATUS_OK;
}

static void on_timer(struct net_timer *timer)
{
    struct controller *c = CONTAINER_OF(timer, struct node, gather_timer)->controller;
    if (gather_end_or_fail(c)) {
        checkpoint_when_due(c);
    }
}

enum status gather_apply(struct controller *c, const struct raft_node_command *command,
                         struct command_results *out, struct error *error)
{
    struct net_timer *timer = &c->node->gather_timer;
    db_gather(c->db);
    enum status status = command_apply(c->db, command->index, command->entry, out, error);
    if (status != STATUS_OK) {
        return status;
    }
    bool waits = out->only_items &&
                 (net_timer_is_set(timer) ||
                  net_timer_start(c->options.loop, timer,
                                  controller_now(c) + GATHER_MS + c->options.id % 5 * STAGGER_MS,
                                  on_timer) == STATUS_OK);
    if (!waits) {
        gather_end(c);
        checkpoint_when_due(c);
    } else {
        rest(c);
    }
    const struct error *why = db_error(c->db);
    if (why->status != STATUS_OK) {
        command_results_release(out);
        return error_set(error, why->status, "%s", why->text);
    }
    return STATUS_OK;
}

void gather_close(struct controller *c)
{
    net_timer_stop(c->options.loop, &c->node->rest_timer);
    if (c->db != NULL) {
        gather_end(c);
    }
}
