/* QUEUE_CONTROL: changes become commands, the rest is read from the rows. */
#include "controller/active/queues/queues.h"
#include "base/cleanup.h"
#include "controller/context/lists.h"
#include "controller/context/rights.h"
#include "controller/rpc/internal.h"
#include "lib/iam/iam.h"
#include "proto/schema/queue_keys.h"
#include "proto/schema/queue_settings.h"

enum { ADOPTED_MAX = 1000 }; /* parts, by one command */
enum { LIST_ROWS = 1000, LIST_BYTES = 2 * 1024 * 1024 };

/* ---- reads ---- */

static void abridge(Weir__QueueRow *row)
{
    static char none[] = "";
    row->n_tags = 0;
    row->settings->policy = row->settings->redrive_allow_policy = none;
}

static void get(struct controller *c, struct session_call *call, const Weir__QueueControl *in)
{
    AUTO(arena_release) struct arena arena = {0};
    Weir__QueueControlReply reply = WEIR__QUEUE_CONTROL_REPLY__INIT;
    reply.row = db_queue_find(c->db, in->queue, in->name, &arena);
    if (reply.row != NULL && reply.row->n_tags > 0 && call->caller.role == RPC_ROLE_USER &&
        !rights_probe(c, call, ACCESS_sqs_ListQueueTags,
                      rights_queue(c, reply.row->name, reply.row))) {
        reply.row->n_tags = 0;
    }
    if (reply.row == NULL && db_error(c->db)->status == STATUS_OK) {
        session_reply_error(call, STATUS_NOT_FOUND, NULL, COMMAND_NO_QUEUE);
    } else {
        queues_reply(c, call, &reply.base);
    }
}

static void list(struct controller *c, struct session_call *call, const Weir__QueueControl *in)
{
    AUTO(arena_release) struct arena arena = {0};
    static char end[] = "";
    const bool may_list[] = {judge_queue_list(c, call, false), judge_queue_list(c, call, true)};
    const bool lists_all[] = {rights_list_all(c, call, ACCESS_sqs_ListQueues),
                              rights_list_all(c, call, ACCESS_kinesis_ListQueues)};
    Weir__QueueRow *rows[LIST_ROWS];
    Weir__QueueControlReply reply = WEIR__QUEUE_CONTROL_REPLY__INIT;
    reply.rows = rows;
    reply.next = in->after;
    db_reads_begin(c->db);
    for (size_t i = 0; i < LIST_ROWS && arena.taken < LIST_BYTES; i++) {
        Weir__QueueRow *row = db_queue_next(c->db, in->name, reply.next, &arena);
        if (row == NULL || strncmp(row->name, in->name, strlen(in->name)) != 0) {
            reply.next = end;
            break;
        }
        reply.next = row->name;
        bool is_over_stream = row->kind == WEIR__QUEUE_ROW__KIND__STREAM;
        if (may_list[is_over_stream] && row->topic == 0 &&
            (lists_all[is_over_stream] ||
             rights_list_one(c, call, rights_queue(c, row->name, row)))) {
            abridge(row);
            rows[reply.n_rows++] = row;
        }
    }
    db_reads_end(c->db);
    queues_reply(c, call, &reply.base);
}

struct listed_ledger {
    Weir__QueueLedger message;
    struct db_ledger row;
    struct db_stream stream;
};

static void describe_ledger(struct controller *c, struct listed_ledger *item, struct arena *arena)
{
    Weir__QueueLedger *out = &item->message;
    weir__queue_ledger__init(out);
    out->ledger = db_shard_id(item->row.stream, 0);
    const struct db_shard *shard = watch_shard(c->watch, out->ledger);
    const Weir__QueueRow *owner = db_queue_find(c->db, item->row.queue, "", arena);
    const Weir__QueueLoads__Ledger *report = ledgers_last_report(c, out->ledger);
    (void)db_stream_get(c->db, item->row.stream, &item->stream);
    out->name = item->stream.name;
    out->key = item->row.key;
    out->keep_s = item->row.keep_s;
    out->parts = item->row.parts;
    out->encrypted = item->row.is_encrypted;
    out->queue = owner != NULL ? owner->name : out->queue;
    out->leader = shard != NULL ? shard->leader.broker : 0;
    if (report != NULL) {
        out->reported = true;
        out->bytes = report->bytes;
        out->live_bytes = report->live_bytes;
        out->orphans = item->row.is_restored ? (uint32_t)report->n_orphans : 0;
        out->error = ledgers_problem(c, out->ledger, arena);
    }
}

static void list_ledgers(struct controller *c, struct session_call *call)
{
    AUTO(arena_release) struct arena arena = {0};
    Weir__QueueControlReply reply = WEIR__QUEUE_CONTROL_REPLY__INIT;
    size_t count = db_ledger_count(c->db);
    struct listed_ledger *item = arena_take(&arena, (count + 1) * sizeof(*item));
    reply.ledgers = arena_take(&arena, (count + 1) * sizeof(void *));
    if (item == NULL || reply.ledgers == NULL) {
        reply_no_memory(call);
        return;
    }
    db_reads_begin(c->db);
    for (uint32_t after = 0; db_ledger_next(c->db, after, &item->row); after = item++->row.stream) {
        describe_ledger(c, item, &arena);
        reply.ledgers[reply.n_ledgers++] = &item->message;
    }
    db_reads_end(c->db);
    queues_reply(c, call, &reply.base);
}

/* ---- changes ---- */

static void reply_change(struct controller *c, struct session_call *call,
                         const Weir__QueueResult *result)
{
    AUTO(arena_release) struct arena arena = {0};
    Weir__QueueRow *rows[ADOPTED_MAX];
    Weir__QueueControlReply reply = WEIR__QUEUE_CONTROL_REPLY__INIT;
    reply.existed = result->existed;
    reply.task = result->task;
    reply.rows = rows;
    reply.row = db_queue_find(c->db, result->queue, "", &arena);
    if (reply.row != NULL && call->caller.role == RPC_ROLE_USER) {
        abridge(reply.row); /* reading the rest needs another permission */
    }
    for (size_t i = 0; i < result->n_adopted && i < ADOPTED_MAX; i++) {
        if ((rows[reply.n_rows] = db_queue_find(c->db, result->adopted[i], "", &arena)) != NULL) {
            abridge(rows[reply.n_rows++]);
        }
    }
    if (result->queue != 0 && reply.row == NULL) {
        session_reply_error(call, STATUS_NOT_FOUND, NULL, COMMAND_NO_QUEUE);
    } else {
        queues_reply(c, call, &reply.base);
    }
}

static void acknowledge(struct controller *c, struct session_call *call, struct bytes body)
{
    queues_await_brokers(c, call, body, reply_change);
}

/* Not in the command: which policies compile differs between releases. */
static enum status check_policy(const Weir__QueueControl *in, struct error *error)
{
    struct iam_policy *policy = NULL;
    struct error why;
    if (in->settings == NULL || in->settings->policy[0] == '\0') {
        return STATUS_OK;
    }
    enum status status =
        iam_compile(bytes_of_string(in->settings->policy), IAM_RESOURCE, &policy, &why);
    iam_policy_free(policy);
    return status == STATUS_OK
               ? STATUS_OK
               : error_set(error, STATUS_VALIDATION, "Invalid Policy: %s", why.text);
}

static enum status check_change(const struct session_call *call, const Weir__QueueControl *in,
                                struct error *error)
{
    if (in->action == WEIR__QUEUE_CONTROL__ACTION__PURGE && call->caller.role == RPC_ROLE_BROKER) {
        return STATUS_OK; /* it asks only from version 9 of commands on */
    }
    if ((unsigned)in->action > WEIR__QUEUE_CONTROL__ACTION__ADOPT ||
        in->given >> QUEUE_SETTING_END != 0) {
        return error_set(error, STATUS_UNSUPPORTED, "the controllers do not know this change yet");
    }
    if (in->action >= WEIR__QUEUE_CONTROL__ACTION__PARTS && call->caller.role != RPC_ROLE_ADMIN) {
        return error_set(error, STATUS_DENIED, "only an administrator changes the parts of queues");
    }
    return check_policy(in, error);
}

static void gather_orphans(struct controller *c, Weir__CmdQueue *command)
{
    for (struct db_ledger ledger = {0}; db_ledger_next(c->db, ledger.stream, &ledger);) {
        const Weir__QueueLoads__Ledger *report =
            ledgers_last_report(c, db_shard_id(ledger.stream, 0));
        for (size_t i = 0;
             report != NULL && i < report->n_orphans && command->n_orphans < ADOPTED_MAX; i++) {
            command->orphans[command->n_orphans++] = report->orphans[i];
        }
    }
}

static void change(struct controller *c, struct session_call *call, Weir__QueueControl *in)
{
    struct error error = {.text = "the controller has no random numbers"};
    Weir__QueueLoads__Orphan *orphans[ADOPTED_MAX];
    Weir__CmdQueue queue = WEIR__CMD_QUEUE__INIT;
    enum status status = check_change(call, in, &error);
    if (status != STATUS_OK) {
        session_reply_error(call, status, NULL, "%s", error.text);
        return;
    }
    queues_prepare(c, &queue);
    queue.notes_expiry =
        in->action == WEIR__QUEUE_CONTROL__ACTION__SET && queues_may_note_expiry(c);
    Weir__QueueControl control = *in;
    Weir__QueueTask task = WEIR__QUEUE_TASK__INIT;
    /* A broker has decided on its own copy of the row. */
    if (in->action == WEIR__QUEUE_CONTROL__ACTION__START_TASK &&
        call->caller.role != RPC_ROLE_BROKER) {
        AUTO(arena_release) struct arena arena = {0};
        task = in->task != NULL ? *in->task : task;
        task.keys_version = queue_keys_version(db_queue_find(c->db, in->queue, in->name, &arena));
        control.task = &task;
    }
    queue.control = &control;
    queue.orphans = orphans;
    if (in->action == WEIR__QUEUE_CONTROL__ACTION__ADOPT) {
        gather_orphans(c, &queue);
    }
    Weir__Command command = COMMAND(QUEUE, queue, &queue);
    command.request = in->request;
    command_for_call(c, call, &command, 1 + (uint32_t)queue.n_orphans, acknowledge);
}

void handle_queue_control(struct controller *c, struct session_call *call, Weir__QueueControl *in)
{
    if (in->action == WEIR__QUEUE_CONTROL__ACTION__GET) {
        get(c, call, in);
    } else if (in->action == WEIR__QUEUE_CONTROL__ACTION__LIST) {
        list(c, call, in);
    } else if (in->action == WEIR__QUEUE_CONTROL__ACTION__LEDGERS) {
        list_ledgers(c, call);
    } else {
        change(c, call, in);
    }
}
