/* LEASE_SYNC, LEASE_CHECKPOINT and APP_CONTROL against a real controller. */
#include <stdio.h>
#include <sys/stat.h>

#include "base/stream_name.h"
#include "controller/state/secret/secret.h"
#include "proto/schema/lease.pb-c.h"
#include "proto/schema/metadata.pb-c.h"
#include "proto/schema/topic.pb-c.h"
#include "tests/support/test.h"
#include "tests/unit/controller/rpc/rig.h"

static char stream_name[] = "orders", app_name[32];

static int open_rig(void **state)
{
    (void)rig_setup(state);
    struct rig *rig = *state;
    (void)snprintf(app_name, sizeof(app_name), "app");
    for (uint32_t id = 1; id <= 3; id++) {
        rig_broker_up(rig, id, 1);
    }
    Weir__CreateStream create = WEIR__CREATE_STREAM__INIT;
    create.name = stream_name;
    create.shards = 3;
    assert_int_equal(rig_call(rig, RPC_CREATE_STREAM, &create.base), STATUS_OK);
    return 0;
}

struct worker {
    char name[8];
    uint8_t incarnation[16];
    uint64_t shard[8], counter[8], bytes[8];
    size_t count;
    char memo[8];     /* of its checkpoints */
    size_t memos_got; /* with its leases */
};

static enum status call_sync(struct rig *rig, struct worker *worker, bool join, bool leaving)
{
    Weir__LeaseStream stream = WEIR__LEASE_STREAM__INIT, *streams[] = {&stream};
    Weir__LeaseSync sync = WEIR__LEASE_SYNC__INIT;
    stream.name = stream_name;
    sync.application = app_name;
    sync.worker = worker->name;
    sync.incarnation = (ProtobufCBinaryData){.data = worker->incarnation, .len = 16};
    sync.join = join;
    sync.leaving = leaving;
    sync.streams = streams;
    sync.n_streams = 1;
    sync.shards = worker->shard;
    sync.counters = worker->counter;
    sync.bytes_per_s = worker->bytes;
    sync.n_shards = sync.n_counters = sync.n_bytes_per_s = worker->count;
    return rig_call(rig, RPC_LEASE_SYNC, &sync.base);
}

/* Joins, and calls until it has `count` leases. */
static void join_and_start(struct rig *rig, struct worker *worker, size_t count)
{
    assert_int_equal(call_sync(rig, worker, true, false), STATUS_OK);
    for (int tries = 0; tries < 300 && worker->count < count; tries++) {
        assert_int_equal(call_sync(rig, worker, false, false), STATUS_OK);
        Weir__LeaseSyncReply *reply =
            weir__lease_sync_reply__unpack(NULL, rig->reply.size, rig->reply.body);
        assert_non_null(reply);
        for (size_t i = 0; i < reply->n_assigned; i++) {
            assert_string_equal(reply->assigned[i]->stream, stream_name);
            worker->memos_got += reply->assigned[i]->memo.len > 0;
            worker->shard[worker->count] = reply->assigned[i]->shard;
            worker->counter[worker->count++] = reply->assigned[i]->counter;
        }
        weir__lease_sync_reply__free_unpacked(reply, NULL);
        rig_run_ms(rig, 20);
    }
    assert_int_equal(worker->count, count);
}

/* What the item gets; the call's own status when it fails as a whole. */
static enum status checkpoint(struct rig *rig, struct worker *worker, size_t at, uint64_t counter,
                              uint64_t offset, bool end)
{
    Weir__LeasePosition position = WEIR__LEASE_POSITION__INIT;
    Weir__LeaseCheckpointItem item = WEIR__LEASE_CHECKPOINT_ITEM__INIT, *items[] = {&item};
    Weir__LeaseCheckpoint call = WEIR__LEASE_CHECKPOINT__INIT;
    position.type = end ? WEIR__LEASE_POSITION_TYPE__LEASE_SHARD_END
                        : WEIR__LEASE_POSITION_TYPE__LEASE_AT_OFFSET;
    position.offset = offset;
    item.shard = worker->shard[at];
    item.counter = counter;
    item.checkpoint = &position;
    item.memo = (ProtobufCBinaryData){strlen(worker->memo), (uint8_t *)worker->memo};
    call.application = app_name;
    call.worker = worker->name;
    call.incarnation = (ProtobufCBinaryData){.data = worker->incarnation, .len = 16};
    call.items = items;
    call.n_items = 1;
    enum status status = rig_call(rig, RPC_LEASE_CHECKPOINT, &call.base);
    if (status != STATUS_OK) {
        return status;
    }
    Weir__LeaseCheckpointReply *reply =
        weir__lease_checkpoint_reply__unpack(NULL, rig->reply.size, rig->reply.body);
    assert_non_null(reply);
    assert_int_equal(reply->n_results, 1);
    status = (enum status)reply->results[0];
    weir__lease_checkpoint_reply__free_unpacked(reply, NULL);
    return status;
}

static enum status control(struct rig *rig, Weir__AppControl__Action action, bool force)
{
    Weir__AppControl call = WEIR__APP_CONTROL__INIT;
    Weir__LeasePosition position = WEIR__LEASE_POSITION__INIT;
    call.action = action;
    call.application = app_name;
    call.force = force;
    call.position = &position;
    return rig_call(rig, RPC_APP_CONTROL, &call.base);
}

/* The answer to what must succeed. */
static Weir__AppReply *told(struct rig *rig, Weir__AppControl__Action action)
{
    assert_int_equal(control(rig, action, false), STATUS_OK);
    Weir__AppReply *reply = weir__app_reply__unpack(NULL, rig->reply.size, rig->reply.body);
    assert_non_null(reply);
    return reply;
}

TEST_IN(open_rig, rig_teardown, leases_go_to_who_joins_and_their_checkpoints_only_forward)
{
    struct rig *rig = *state;
    struct worker worker = {.name = "w1", .incarnation = {1}};
    join_and_start(rig, &worker, 3);
    assert_int_equal(checkpoint(rig, &worker, 0, worker.counter[0], 10, false), STATUS_OK);
    assert_int_equal(checkpoint(rig, &worker, 0, worker.counter[0], 10, false), STATUS_OK);
    assert_int_equal(checkpoint(rig, &worker, 0, worker.counter[0], 9, false), STATUS_INVALID);
    assert_int_equal(checkpoint(rig, &worker, 0, worker.counter[1], 11, false), STATUS_FENCED);
    assert_int_equal(checkpoint(rig, &worker, 0, worker.counter[0], 0, true), STATUS_VALIDATION);
    Weir__AppReply *reply = told(rig, WEIR__APP_CONTROL__ACTION__DESCRIBE);
    assert_int_equal(reply->n_leases, 3);
    assert_int_equal(reply->n_workers, 1);
    for (size_t i = 0; i < reply->n_leases; i++) {
        bool moved = reply->leases[i]->shard == worker.shard[0];
        assert_string_equal(reply->leases[i]->worker, "w1");
        assert_int_equal(reply->leases[i]->checkpoint->offset, moved ? 10 : 0);
        assert_string_equal(reply->leases[i]->stuck, "");
    }
    weir__app_reply__free_unpacked(reply, NULL);
}

static void prepare_with_note(struct rig *rig, struct worker *worker, uint64_t offset, char *note)
{
    Weir__LeasePosition position = WEIR__LEASE_POSITION__INIT;
    Weir__LeaseCheckpointItem item = WEIR__LEASE_CHECKPOINT_ITEM__INIT, *items[] = {&item};
    Weir__LeaseCheckpoint call = WEIR__LEASE_CHECKPOINT__INIT;
    position.type = WEIR__LEASE_POSITION_TYPE__LEASE_AT_OFFSET;
    position.offset = offset;
    item.shard = worker->shard[0];
    item.counter = worker->counter[0];
    item.pending = &position;
    item.note = (ProtobufCBinaryData){.data = (uint8_t *)note, .len = strlen(note)};
    call.application = app_name;
    call.worker = worker->name;
    call.incarnation = (ProtobufCBinaryData){.data = worker->incarnation, .len = 16};
    call.items = items;
    call.n_items = 1;
    assert_int_equal(rig_call(rig, RPC_LEASE_CHECKPOINT, &call.base), STATUS_OK);
}

TEST_IN(open_rig, rig_teardown, what_was_prepared_and_its_note_are_told_to_the_next_owner)
{
    struct rig *rig = *state;
    char note[] = "version 3";
    struct worker first = {.name = "w", .incarnation = {1}},
                  second = {.name = "w", .incarnation = {2}};
    join_and_start(rig, &first, 3);
    assert_int_equal(checkpoint(rig, &first, 0, first.counter[0], 10, false), STATUS_OK);
    prepare_with_note(rig, &first, 20, note);
    assert_int_equal(call_sync(rig, &second, true, false), STATUS_OK);
    size_t found = 0;
    for (int tries = 0; tries < 300 && found == 0; tries++) {
        rig_run_ms(rig, 20);
        assert_int_equal(call_sync(rig, &second, false, false), STATUS_OK);
        Weir__LeaseSyncReply *reply =
            weir__lease_sync_reply__unpack(NULL, rig->reply.size, rig->reply.body);
        for (size_t i = 0; i < reply->n_assigned; i++) {
            const Weir__LeaseAssigned *row = reply->assigned[i];
            bool noted = row->shard == first.shard[0];
            found += noted;
            assert_int_equal(row->pending != NULL, noted);
            assert_int_equal(row->note.len, noted ? strlen(note) : 0);
            assert_int_equal(row->checkpoint->offset, noted ? 10 : 0);
        }
        weir__lease_sync_reply__free_unpacked(reply, NULL);
    }
    assert_int_equal(found, 1);
}

static void create_topic(struct rig *rig)
{
    char path[4096], name[] = "news";
    (void)snprintf(path, sizeof(path), "%s/cluster.key", rig->dir);
    FILE *file = fopen(path, "we");
    assert_non_null(file);
    assert_true(fprintf(file, "%064d\n", 1) > 0 && fchmod(fileno(file), 0600) == 0);
    assert_int_equal(fclose(file), 0);
    assert_int_equal(
        secret_ring_open(path, net_tls_identity(rig->tls)->cluster, &rig->secrets, NULL),
        STATUS_OK);
    rig_restart(rig);
    for (uint32_t id = 1; id <= 3; id++) {
        rig_broker_up(rig, id, 1);
    }
    Weir__TopicControl create = WEIR__TOPIC_CONTROL__INIT;
    create.action = WEIR__TOPIC_CONTROL__ACTION__CREATE;
    create.name = name;
    assert_int_equal(rig_call(rig, RPC_TOPIC_CONTROL, &create.base), STATUS_OK);
}

static void become_worker(struct rig *rig)
{
    struct net_tls *admin = rig->user_tls;
    rig->user_tls = certs_tls(&rig->certs, CLUSTER_ONE, "worker", "delivery");
    rig_restart(rig);
    net_tls_close(admin);
}

static size_t memos_passed_on(struct rig *rig)
{
    struct worker first = {.name = "w", .incarnation = {1}, .memo = "memo"},
                  second = {.name = "w", .incarnation = {2}};
    join_and_start(rig, &first, 3);
    assert_int_equal(checkpoint(rig, &first, 0, first.counter[0], 10, false), STATUS_OK);
    join_and_start(rig, &second, 3);
    return second.memos_got;
}

TEST_IN(open_rig, rig_teardown, a_checkpoint_stores_no_memo_for_a_slice_of_topics)
{
    struct rig *rig = *state;
    create_topic(rig);
    become_worker(rig);
    assert_int_equal(memos_passed_on(rig), 1);
    (void)snprintf(app_name, sizeof(app_name), TOPICS_NAME_PREFIX "2.0");
    assert_int_equal(memos_passed_on(rig), 0);
}

TEST_IN(open_rig, rig_teardown, a_second_process_of_the_same_name_fences_the_first)
{
    struct rig *rig = *state;
    struct worker first = {.name = "w", .incarnation = {1}},
                  second = {.name = "w", .incarnation = {2}};
    join_and_start(rig, &first, 3);
    assert_int_equal(call_sync(rig, &second, true, false), STATUS_OK);
    assert_int_equal(call_sync(rig, &first, false, false), STATUS_FENCED);
    assert_int_equal(checkpoint(rig, &first, 0, first.counter[0], 10, false), STATUS_FENCED);
    join_and_start(rig, &second, 3);
}

TEST_IN(open_rig, rig_teardown, who_leaves_frees_its_leases_at_once_and_is_out)
{
    struct rig *rig = *state;
    struct worker worker = {.name = "w1", .incarnation = {1}};
    join_and_start(rig, &worker, 3);
    assert_int_equal(call_sync(rig, &worker, false, true), STATUS_OK);
    Weir__AppReply *reply = told(rig, WEIR__APP_CONTROL__ACTION__DESCRIBE);
    assert_int_equal(reply->n_workers, 0);
    assert_string_equal(reply->leases[0]->worker, "");
    assert_true(reply->leases[0]->stuck[0] != '\0');
    weir__app_reply__free_unpacked(reply, NULL);
    assert_int_equal(call_sync(rig, &worker, false, false), STATUS_EXPIRED);
    assert_int_equal(checkpoint(rig, &worker, 0, worker.counter[0], 10, false), STATUS_EXPIRED);
}

TEST_IN(open_rig, rig_teardown, a_reset_takes_leases_from_their_owners_first)
{
    struct rig *rig = *state;
    struct worker worker = {.name = "w1", .incarnation = {1}};
    join_and_start(rig, &worker, 3);
    assert_int_equal(checkpoint(rig, &worker, 0, worker.counter[0], 10, false), STATUS_OK);
    Weir__AppReply *reply = told(rig, WEIR__APP_CONTROL__ACTION__RESET);
    assert_int_equal(reply->changed, 3);
    weir__app_reply__free_unpacked(reply, NULL);
    assert_int_equal(checkpoint(rig, &worker, 0, worker.counter[0], 11, false), STATUS_FENCED);
    worker.count = 0;
    join_and_start(rig, &worker, 3);
    assert_int_equal(checkpoint(rig, &worker, 0, worker.counter[0], 1, false), STATUS_OK);
}

TEST_IN(open_rig, rig_teardown, an_application_with_workers_is_deleted_by_force_only)
{
    struct rig *rig = *state;
    struct worker worker = {.name = "w1", .incarnation = {1}};
    assert_int_equal(control(rig, WEIR__APP_CONTROL__ACTION__DELETE, false), STATUS_NOT_FOUND);
    join_and_start(rig, &worker, 3);
    assert_int_equal(control(rig, WEIR__APP_CONTROL__ACTION__DELETE, false), STATUS_IN_USE);
    assert_int_equal(control(rig, WEIR__APP_CONTROL__ACTION__DELETE, true), STATUS_OK);
    assert_int_equal(call_sync(rig, &worker, false, false), STATUS_EXPIRED);
    Weir__AppReply *reply = told(rig, WEIR__APP_CONTROL__ACTION__LIST);
    assert_int_equal(reply->n_applications, 0);
    weir__app_reply__free_unpacked(reply, NULL);
}

TEST_IN(open_rig, rig_teardown, leases_and_owners_outlive_a_restart_of_the_controller)
{
    struct rig *rig = *state;
    struct worker worker = {.name = "w1", .incarnation = {1}};
    join_and_start(rig, &worker, 3);
    assert_int_equal(checkpoint(rig, &worker, 1, worker.counter[1], 77, false), STATUS_OK);
    rig_restart(rig);
    enum status status = STATUS_NOT_ACTIVE;
    for (int tries = 0; tries < 300 && status != STATUS_OK; tries++) {
        rig_run_ms(rig, 20);
        status = call_sync(rig, &worker, false, false);
    }
    assert_int_equal(status, STATUS_OK);
    Weir__LeaseSyncReply *reply =
        weir__lease_sync_reply__unpack(NULL, rig->reply.size, rig->reply.body);
    assert_int_equal(reply->n_lost, 0);
    weir__lease_sync_reply__free_unpacked(reply, NULL);
    assert_int_equal(checkpoint(rig, &worker, 1, worker.counter[1], 76, false), STATUS_INVALID);
    assert_int_equal(checkpoint(rig, &worker, 1, worker.counter[1], 78, false), STATUS_OK);
}

TEST_IN(open_rig, rig_teardown, bad_calls_are_refused_with_a_reason)
{
    struct rig *rig = *state;
    struct worker worker = {.name = "w 1", .incarnation = {1}};
    assert_int_equal(call_sync(rig, &worker, true, false), STATUS_INVALID);
    assert_non_null(strstr(rig->reply.text, "a worker's name"));
    Weir__LeaseSync sync = WEIR__LEASE_SYNC__INIT;
    assert_int_equal(rig_call(rig, RPC_LEASE_SYNC, &sync.base), STATUS_INVALID);
    stream_name[0] = 'X';
    (void)snprintf(worker.name, sizeof(worker.name), "w1");
    assert_int_equal(call_sync(rig, &worker, true, false), STATUS_NOT_FOUND);
    assert_non_null(strstr(rig->reply.text, "there is no stream Xrders"));
    stream_name[0] = 'o';
    assert_int_equal(control(rig, WEIR__APP_CONTROL__ACTION__NONE, false), STATUS_INVALID);
}
