/* Gathers the brokers' reports and the levels into batches, and stores one batch after the other.
 *
 * A batch has the mark of each report in it, so a report is stored once: after a failover its broker
 * sends it again if the stored mark is below it. */
#include "controller/active/teams/usage.h"

#include "base/array.h"
#include "base/minmax.h"
#include "controller/state/db/usage.h"

enum {
    BATCH_ROWS = 1500, /* with one more report, and the longest names, it fits into a command */
    BATCHES_MAX = 200, /* then brokers keep their reports */
    /* From one commit to the next: for a caller or a new level, for new counts, and without news. Each
     * account adds a millisecond to the first, and ten to the second. */
    COMMIT_SOON_MS = 200,
    COMMIT_BUSY_MS = 5000,
    COMMIT_IDLE_MS = 5 * 60 * 1000,
    COMMIT_DELAY_MS_MAX = 60 * 1000,
    WAITING_READERS_MAX = 256,
};

struct usage_batch {
    struct list link;
    struct controller *controller; /* NULL: it has stepped down since it submitted this */
    struct usage_sheet sheet;
    Weir__CmdUsage__Mark *marks;
    size_t mark_count, mark_capacity;
    uint64_t levels_ms;
    bool is_closed;
    bool is_final;       /* only the last charges of deleted streams */
    struct list readers; /* are answered when it is stored */
    struct pipeline_request request;
};

struct usage_reader {
    struct list link;
    struct session_call *call;
    Weir__GetUsage request;
};

struct usage_state {
    struct usage_levels levels;
    struct list batches; /* oldest first; only the last can be open */
    struct list readers; /* wait for the next commit */
    size_t batch_count, reader_count;
    bool is_submitted; /* the first batch */
    bool is_urgent, has_news;
    uint64_t sample_ms, committed_ms; /* controller_now() */
};

static struct usage_state *usage_state_of(const struct controller *c)
{
    return duty_state(c, DUTY_USAGE);
}

struct usage_levels *usage_levels_of(const struct controller *c)
{
    return &usage_state_of(c)->levels;
}

/* ---- batches ---- */

/* NULL: out of memory. */
static struct usage_batch *add_usage_batch(struct controller *c, struct list *before)
{
    struct usage_batch *batch = calloc(1, sizeof(*batch));
    if (batch != NULL) {
        batch->controller = c;
        list_init(&batch->readers);
        list_push(before, &batch->link);
        usage_state_of(c)->batch_count++;
    }
    return batch;
}

/* NULL: out of memory. */
static struct usage_batch *open_usage_batch(struct controller *c)
{
    struct usage_state *own = usage_state_of(c);
    if (!list_empty(&own->batches)) {
        struct usage_batch *last = CONTAINER_OF(own->batches.prev, struct usage_batch, link);
        last->is_closed |= last->sheet.count >= BATCH_ROWS;
        if (!last->is_closed) {
            return last;
        }
    }
    return add_usage_batch(c, &own->batches);
}

/* A closed batch just before the open one, which is not submitted yet. NULL: out of memory. */
static struct usage_batch *final_usage_batch(struct controller *c)
{
    struct usage_state *own = usage_state_of(c);
    struct list *end = &own->batches;
    if (!list_empty(end) && !CONTAINER_OF(end->prev, struct usage_batch, link)->is_closed) {
        end = end->prev;
    }
    if (end->prev != &own->batches && !(own->is_submitted && end->prev == own->batches.next)) {
        struct usage_batch *last = CONTAINER_OF(end->prev, struct usage_batch, link);
        if (last->is_final && last->sheet.count < BATCH_ROWS) {
            return last;
        }
    }
    struct usage_batch *batch = add_usage_batch(c, end);
    if (batch != NULL) {
        batch->is_closed = batch->is_final = true;
    }
    return batch;
}

static void free_usage_batch(struct usage_batch *batch)
{
    usage_sheet_release(&batch->sheet);
    free(batch->marks);
    free(batch);
}

void usage_charge(struct controller *c, const Weir__UsageRow *row)
{
    struct usage_batch *batch = open_usage_batch(c);
    if (batch != NULL) {
        (void)usage_sheet_add(&batch->sheet, row);
        usage_state_of(c)->has_news = true;
    }
}

void usage_charge_final(struct controller *c, const Weir__UsageRow *row)
{
    struct usage_batch *batch = final_usage_batch(c);
    if (batch != NULL) {
        (void)usage_sheet_add(&batch->sheet, row);
        duty_at(c, DUTY_USAGE, controller_now(c));
    }
}

static void answer_usage_readers(struct controller *c, struct list *readers, bool is_active)
{
    LIST_FOR_EACH_SAFE (node, readers) {
        struct usage_reader *reader = CONTAINER_OF(node, struct usage_reader, link);
        if (is_active) {
            usage_reply(c, reader->call, &reader->request);
        } else {
            reply_not_active(c, reader->call);
        }
        usage_state_of(c)->reader_count--;
        free(reader);
    }
    list_init(readers);
}

static void submit_usage(struct controller *c);

static void on_usage_stored(struct pipeline_request *request, const struct db_result *result)
{
    struct usage_batch *batch = CONTAINER_OF(request, struct usage_batch, request);
    struct controller *c = batch->controller;
    if (c == NULL) {
        free_usage_batch(batch);
        return;
    }
    struct usage_state *own = usage_state_of(c);
    own->is_submitted = false;
    if (result->status == STATUS_OK || result->status == STATUS_UNCERTAIN) { /* never twice */
        list_remove(&batch->link);
        own->batch_count--;
        answer_usage_readers(c, &batch->readers, c->active);
        free_usage_batch(batch);
    }
    if (result->status == STATUS_OK) { /* otherwise the next tick goes on */
        submit_usage(c);
    }
}

static void submit_usage(struct controller *c)
{
    struct usage_state *own = usage_state_of(c);
    if (!c->active || own->is_submitted || list_empty(&own->batches)) {
        return;
    }
    struct usage_batch *batch = CONTAINER_OF(own->batches.next, struct usage_batch, link);
    Weir__CmdUsage in = WEIR__CMD_USAGE__INIT;
    in.marks = batch->is_closed ? calloc(batch->mark_count + 1, sizeof(void *)) : NULL;
    if (in.marks == NULL) {
        return;
    }
    for (; in.n_marks < batch->mark_count; in.n_marks++) {
        in.marks[in.n_marks] = &batch->marks[in.n_marks];
    }
    for (size_t i = 0; i < batch->sheet.count; i++) {
        batch->sheet.rows[i]->n_amounts = USAGE_UNITS;
    }
    in.rows = batch->sheet.rows;
    in.n_rows = batch->sheet.count;
    in.levels_ms = batch->levels_ms;
    in.began_ms = own->levels.began_ms;
    own->is_submitted = command_submit(c, &COMMAND(USAGE, usage, &in), 1 + 2 * (uint32_t)in.n_rows,
                                       &batch->request, on_usage_stored) == STATUS_OK;
    free((void *)in.marks);
}

/* ---- when to store ---- */

static void close_usage_batch(struct controller *c)
{
    struct usage_state *own = usage_state_of(c);
    usage_levels_charge(c);
    struct usage_batch *batch = open_usage_batch(c);
    if (batch != NULL) {
        batch->is_closed = true;
        batch->levels_ms = controller_clock_ms(c);
        list_move(&batch->readers, &own->readers);
        own->is_urgent = own->has_news = false;
    }
    own->committed_ms = controller_now(c);
}

static uint64_t usage_commit_due_ms(const struct usage_state *own)
{
    uint64_t accounts = own->levels.accounts;
    if (own->is_urgent) {
        return own->committed_ms + COMMIT_SOON_MS + min_u64(accounts, COMMIT_BUSY_MS / 5);
    }
    if (own->has_news || own->levels.has_moved) {
        return own->committed_ms + min_u64(COMMIT_BUSY_MS + 10 * accounts, COMMIT_DELAY_MS_MAX);
    }
    return own->committed_ms + COMMIT_IDLE_MS;
}

static uint64_t tick_usage(struct controller *c)
{
    struct usage_state *own = usage_state_of(c);
    uint64_t now_ms = controller_now(c);
    if (now_ms >= own->sample_ms) {
        own->sample_ms = now_ms + usage_levels_sample(c);
    }
    if (now_ms >= usage_commit_due_ms(own)) {
        close_usage_batch(c);
    }
    submit_usage(c);
    return min_u64(own->sample_ms, usage_commit_due_ms(own));
}

void usage_store_soon(struct controller *c)
{
    struct usage_state *own = usage_state_of(c);
    own->is_urgent = true;
    duty_at(c, DUTY_USAGE, max_u64(controller_now(c), usage_commit_due_ms(own)));
}

/* ---- calls ---- */

static Weir__CmdUsage__Mark *find_usage_mark(const struct usage_batch *batch, uint64_t sender)
{
    for (size_t i = 0; i < batch->mark_count; i++) {
        if (batch->marks[i].sender == sender) {
            return &batch->marks[i];
        }
    }
    return NULL;
}

/* False: out of memory. */
static bool take_usage_report(struct controller *c, const Weir__UsageReport *in)
{
    struct usage_batch *batch = open_usage_batch(c);
    if (batch == NULL || !ARRAY_ROOM(batch->marks, batch->mark_count, batch->mark_capacity)) {
        return false;
    }
    Weir__CmdUsage__Mark *mark = find_usage_mark(batch, in->sender);
    mark = mark != NULL ? mark : &batch->marks[batch->mark_count++];
    weir__cmd_usage__mark__init(mark);
    mark->sender = in->sender;
    mark->sequence = in->sequence;
    for (size_t i = 0; i < in->n_rows; i++) {
        in->rows[i]->hour = usage_hour_now(c);
        (void)usage_sheet_add(&batch->sheet, in->rows[i]);
    }
    usage_state_of(c)->has_news = true;
    return true;
}

void handle_usage_report(struct controller *c, struct session_call *call, Weir__UsageCall *in)
{
    struct usage_state *own = usage_state_of(c);
    const Weir__UsageReport *report = in->report;
    Weir__UsageReceipt reply = WEIR__USAGE_RECEIPT__INIT;
    if (report == NULL || report->sender >> 63 == 0 || report->oldest == 0 ||
        report->n_rows > USAGE_REPORT_ROWS_MAX) {
        reply_malformed(call);
        return;
    }
    /* After the restore of a backup, the sender no longer has all that follows the mark. */
    reply.stored = reply.received =
        max_u64(db_usage_mark(c->db, report->sender), report->oldest - 1);
    LIST_FOR_EACH (node, &own->batches) {
        const Weir__CmdUsage__Mark *mark =
            find_usage_mark(CONTAINER_OF(node, struct usage_batch, link), report->sender);
        reply.received = max_u64(reply.received, mark != NULL ? mark->sequence : 0);
    }
    if (report->sequence == reply.received + 1) {
        if (own->batch_count >= BATCHES_MAX || !take_usage_report(c, report)) {
            session_reply_error(call, STATUS_BUSY, NULL, "too much usage waits to be stored");
            return;
        }
        reply.received++;
    }
    if (in->is_urgent && reply.stored < reply.received && own->has_news) {
        usage_store_soon(c);
    }
    reply_message(call, &reply.base);
}

/* The first page of a recent period waits until all that is known by now is stored. */
void handle_usage(struct controller *c, struct session_call *call, Weir__GetUsage *in)
{
    struct usage_state *own = usage_state_of(c);
    bool waits = in->page == 0 && in->until_hour >= usage_hour_now(c) &&
                 own->reader_count < WAITING_READERS_MAX;
    struct usage_reader *reader = waits ? malloc(sizeof(*reader)) : NULL;
    if (reader == NULL) {
        usage_reply(c, call, in);
        return;
    }
    *reader = (struct usage_reader){.call = call, .request = *in};
    reader->request.base = (Weir__GetUsage)WEIR__GET_USAGE__INIT.base; /* without unknown fields */
    list_push(&own->readers, &reader->link);
    own->reader_count++;
    usage_store_soon(c);
}

/* ---- life ---- */

static uint64_t begin_usage(struct controller *c)
{
    struct usage_state *own = usage_state_of(c);
    *own = (struct usage_state){.committed_ms = controller_now(c)};
    list_init(&own->batches);
    list_init(&own->readers);
    return controller_now(c) + 1;
}

static void end_usage(struct controller *c)
{
    struct usage_state *own = usage_state_of(c);
    answer_usage_readers(c, &own->readers, false);
    LIST_FOR_EACH_SAFE (node, &own->batches) {
        struct usage_batch *batch = CONTAINER_OF(node, struct usage_batch, link);
        answer_usage_readers(c, &batch->readers, false);
        batch->controller = NULL;
        if (!own->is_submitted) {
            free_usage_batch(batch);
        }
        own->is_submitted = false;
    }
    list_init(&own->batches);
    usage_levels_release(&own->levels);
}

const struct duty usage_duty = {.state_bytes = sizeof(struct usage_state),
                                .begin = begin_usage,
                                .tick = tick_usage,
                                .applied = usage_levels_applied,
                                .end = end_usage,
                                .ledger_reported = usage_levels_note_ledger};
