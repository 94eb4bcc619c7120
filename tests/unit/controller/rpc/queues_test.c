/* QUEUE_CONTROL, GET_QUEUES and QUEUE_LOADS against a real controller. */
#include "base/stream_name.h"
#include "proto/schema/in_arena.h"
#include "proto/schema/queue_rows.pb-c.h"
#include "tests/support/test.h"
#include "tests/unit/controller/rpc/rig.h"

#define ACTION(name) WEIR__QUEUE_CONTROL__ACTION__##name

static struct arena arena;

static int tear_down(void **state)
{
    arena_release(&arena);
    return rig_teardown(state);
}

static void *reply_as(struct rig *rig, const ProtobufCMessageDescriptor *type)
{
    assert_int_equal(rig->reply.status, STATUS_OK);
    return protobuf_c_message_unpack(type, IN_ARENA(&arena), rig->reply.size, rig->reply.body);
}

static enum status control(struct rig *rig, Weir__QueueControl__Action action, const char *name)
{
    Weir__QueueControl in = WEIR__QUEUE_CONTROL__INIT;
    in.action = action;
    in.name = (char *)(uintptr_t)name;
    return rig_call(rig, RPC_QUEUE_CONTROL, &in.base);
}

static Weir__QueueControlReply *done(struct rig *rig, Weir__QueueControl__Action action,
                                     const char *name)
{
    (void)control(rig, action, name);
    return reply_as(rig, &weir__queue_control_reply__descriptor);
}

static Weir__QueueRows *rows_since(struct rig *rig, uint64_t version)
{
    Weir__GetQueues in = WEIR__GET_QUEUES__INIT;
    in.version = version;
    in.wait = true;
    (void)rig_call_on(rig, rig->broker[1].session, RPC_GET_QUEUES, &in.base);
    return reply_as(rig, &weir__queue_rows__descriptor);
}

static Weir__MetadataUpdate *image(struct rig *rig, struct session *session, bool ledgers)
{
    Weir__GetMetadata in = WEIR__GET_METADATA__INIT;
    in.ledgers = ledgers;
    (void)rig_call_on(rig, session, RPC_GET_METADATA, &in.base);
    return reply_as(rig, &weir__metadata_update__descriptor);
}

static uint32_t leader_of_the_ledger(struct rig *rig)
{
    uint32_t leader;
    while ((leader = done(rig, ACTION(LEDGERS), "")->ledgers[0]->leader) == 0) {
        rig_run_ms(rig, 20);
    }
    return leader;
}

static void report(struct rig *rig, uint32_t broker, uint64_t shard, Weir__QueueLoads__Part *part)
{
    Weir__QueueLoads__Ledger ledger = WEIR__QUEUE_LOADS__LEDGER__INIT, *ledgers = &ledger;
    Weir__QueueLoads in = WEIR__QUEUE_LOADS__INIT;
    ledger.ledger = shard;
    ledger.bytes = 1000 + broker;
    ledger.parts = &part;
    in.ledgers = &ledgers;
    in.n_ledgers = ledger.n_parts = 1;
    assert_int_equal(rig_call_on(rig, rig->broker[broker].session, RPC_QUEUE_LOADS, &in.base),
                     STATUS_OK);
}

TEST_IN(rig_setup, tear_down, a_ledger_is_shown_to_brokers_and_to_administrators_who_ask)
{
    struct rig *rig = *state;
    rig_three_up(rig);
    (void)done(rig, ACTION(CREATE), "jobs");
    const Weir__MetadataUpdate *plain = image(rig, rig->user, false);
    assert_int_equal(plain->n_streams + plain->n_shards, 0);
    assert_int_equal(image(rig, rig->user, true)->n_shards, 1);
    const Weir__StreamInfo *ledger = image(rig, rig->broker[1].session, false)->streams[0];
    assert_true(stream_is_ledger(ledger->name));
    assert_int_equal(ledger->retention_hours, 0);
    assert_int_equal(ledger->attributes->ledger_keep_s, 3600);

    Weir__StreamControl__Delete how = WEIR__STREAM_CONTROL__DELETE__INIT;
    Weir__StreamControl deletion = WEIR__STREAM_CONTROL__INIT;
    deletion.name = ledger->name;
    deletion.kind_case = WEIR__STREAM_CONTROL__KIND_DELETE_STREAM;
    deletion.delete_stream = &how;
    assert_int_equal(rig_call(rig, RPC_STREAM_CONTROL, &deletion.base), STATUS_NOT_FOUND);
}

TEST_IN(rig_setup, tear_down, the_feed_has_all_rows_at_first_and_then_the_changes)
{
    struct rig *rig = *state;
    rig_three_up(rig);
    (void)done(rig, ACTION(CREATE), "b");
    (void)done(rig, ACTION(CREATE), "a");
    const Weir__QueueRows *all = rows_since(rig, 0);
    assert_true(all->full && all->n_rows == 2 && all->version == all->newest);
    assert_string_equal(done(rig, ACTION(LIST), "")->rows[1]->name, "b");
    assert_int_equal(done(rig, ACTION(LIST), "a")->n_rows, 1);

    assert_null(done(rig, ACTION(DELETE), "b")->row);
    const Weir__QueueRows *change = rows_since(rig, all->version);
    assert_true(!change->full && change->n_rows == 1 && change->rows[0]->deleted);
    assert_int_equal(change->rows[0]->n_dropped, 1);
    assert_true(rows_since(rig, change->version + 1)->full); /* from before a restore */
}

TEST_IN(rig_setup, tear_down, only_the_leader_s_report_gives_a_large_queue_its_own_ledger)
{
    struct rig *rig = *state;
    rig_three_up(rig);
    const Weir__QueueRow *row = done(rig, ACTION(CREATE), "jobs")->row;
    const Weir__QueuePart *part = row->layouts[0]->parts[0];
    uint32_t leader = leader_of_the_ledger(rig);
    Weir__QueueLoads__Part load = WEIR__QUEUE_LOADS__PART__INIT;
    load.queue = row->id;
    load.part = part->id;
    load.bytes = UINT64_C(1) << 30;
    report(rig, leader % 3 + 1, part->ledger, &load);
    assert_false(done(rig, ACTION(LEDGERS), "")->ledgers[0]->reported);

    report(rig, leader, part->ledger, &load);
    row = rows_since(rig, row->version)->rows[0];
    assert_true(row->n_layouts == 2 && row->layouts[1]->dedicated);
    const Weir__QueueControlReply *list = done(rig, ACTION(LEDGERS), "");
    assert_int_equal(list->ledgers[0]->bytes, 1000 + leader);
    assert_string_equal(list->ledgers[1]->queue, "jobs");
}
