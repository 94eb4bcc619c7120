/* The archive's calls against a real controller, and a whole restore with brokers that the test
 * plays. */
#include <stdio.h>
#include <string.h>

#include "base/cleanup.h"
#include "controller/state/db/db.h"
#include "lib/archive/wire.h"
#include "proto/schema/balance.pb-c.h"
#include "proto/schema/definition.pb-c.h"
#include "proto/schema/in_arena.h"
#include "proto/schema/life.pb-c.h"
#include "proto/schema/monitor.pb-c.h"
#include "tests/support/test.h"
#include "tests/unit/controller/rpc/rig.h"

static struct arena arena; /* of replies */
static struct session *worker;
static struct net_tls *worker_tls;
static bool worker_is_open;
static char clicks[] = "clicks";

static void on_opened(struct session *session)
{
    (void)session;
    worker_is_open = true;
}

static void on_called(struct session *session, struct session_call *call)
{
    (void)session;
    session_reply_error(call, STATUS_UNSUPPORTED, NULL, "no");
}

static void on_closed(struct session *session, const struct error *why)
{
    (void)session;
    (void)why;
    worker_is_open = false;
}

static bool is_connected(struct rig *rig)
{
    (void)rig;
    return worker_is_open;
}

static bool is_disconnected(struct rig *rig)
{
    return !is_connected(rig);
}

static void connect_worker(struct rig *rig)
{
    static const struct session_handlers handlers = {
        .opened = on_opened, .called = on_called, .closed = on_closed};
    const struct session_options options = {
        .loop = rig->loop, .tls = worker_tls, .handlers = &handlers};
    worker = session_dial(&options, "127.0.0.1", rig->port, RPC_ROLE_CONTROLLER, rig->id);
    rig_until(rig, is_connected);
}

static void disconnect_worker(struct rig *rig)
{
    session_close(worker, STATUS_CLOSING, "the test ends it");
    rig_until(rig, is_disconnected);
}

static void *reply_as(const struct rig *rig, const ProtobufCMessageDescriptor *type)
{
    void *reply =
        protobuf_c_message_unpack(type, IN_ARENA(&arena), rig->reply.size, rig->reply.body);
    assert_non_null(reply);
    return reply;
}

static void define_target(struct rig *rig, Weir__DefinitionControl__Action action, const char *name,
                          const char *body)
{
    Weir__Definition definition = WEIR__DEFINITION__INIT;
    Weir__DefinitionControl control = WEIR__DEFINITION_CONTROL__INIT;
    definition.kind = (char[]){"target"};
    definition.name = (char *)(uintptr_t)name;
    definition.body =
        (ProtobufCBinaryData){.data = (uint8_t *)(uintptr_t)body, .len = strlen(body)};
    control.action = action;
    control.definition = &definition;
    assert_int_equal(rig_call(rig, RPC_DEFINITION_CONTROL, &control.base), STATUS_OK);
}

#define PUBLIC_HALF \
    "weir-public-090000000000000000000000000000000000000000000000000000000000000034ec81db"

static enum status set(struct rig *rig, const char *target)
{
    Weir__ArchiveSettings settings = WEIR__ARCHIVE_SETTINGS__INIT;
    Weir__ArchiveControl control = WEIR__ARCHIVE_CONTROL__INIT;
    settings.target = (char *)(uintptr_t)target;
    settings.recovery_key = (char *)(uintptr_t)PUBLIC_HALF;
    control.action = WEIR__ARCHIVE_CONTROL__ACTION__SET;
    control.settings = &settings;
    settings.allows_clear = true; /* the rig has no cluster key */
    return rig_call(rig, RPC_ARCHIVE_CONTROL, &control.base);
}

static const Weir__ArchiveStatus *status_of(struct rig *rig)
{
    assert_int_equal(rig_call(rig, RPC_ARCHIVE_STATUS, NULL), STATUS_OK);
    return reply_as(rig, &weir__archive_status__descriptor);
}

static bool has_line(struct rig *rig)
{
    return status_of(rig)->settings->line != 0;
}

static bool is_active(struct rig *rig)
{
    Weir__MetadataUpdate *update = rig_metadata(rig, false);
    bool active = update->streams[0]->state == WEIR__STREAM_STATE__STREAM_ACTIVE;
    weir__metadata_update__free_unpacked(update, NULL);
    return active;
}

static void archive_stream(struct rig *rig, uint32_t shards)
{
    Weir__CreateStream create = WEIR__CREATE_STREAM__INIT;
    Weir__ArchiveControl on = WEIR__ARCHIVE_CONTROL__INIT;
    create.name = on.stream = clicks;
    create.shards = shards;
    on.action = WEIR__ARCHIVE_CONTROL__ACTION__STREAM_ON;
    on.allow_clear = true;
    rig_three_up(rig);
    assert_int_equal(rig_call(rig, RPC_CREATE_STREAM, &create.base), STATUS_OK);
    assert_int_equal(set(rig, "cold"), STATUS_OK);
    assert_int_equal(rig_call(rig, RPC_ARCHIVE_CONTROL, &on.base), STATUS_OK);
    rig_until(rig, has_line);
}

static Weir__ArchiveSync sync_of(const char *name)
{
    Weir__ArchiveSync sync = WEIR__ARCHIVE_SYNC__INIT;
    sync.worker = (char *)(uintptr_t)name;
    sync.loss_ms = 1;
    return sync;
}

/* Waits for a controller that has just become active, and continues *sync from the reply. */
static const Weir__ArchiveSyncReply *exchange(struct rig *rig, Weir__ArchiveSync *sync)
{
    while (rig_call_on(rig, worker, RPC_ARCHIVE_SYNC, &sync->base) == STATUS_UNAVAILABLE) {
        rig_run_ms(rig, 50);
    }
    assert_int_equal(rig->reply.status, STATUS_OK);
    const Weir__ArchiveSyncReply *reply = reply_as(rig, &weir__archive_sync_reply__descriptor);
    sync->removals = reply->removals;
    sync->streams_version = reply->streams_version;
    sync->since = reply->n_rows > 0 ? reply->rows[reply->n_rows - 1]->changed : sync->since;
    return reply;
}

/* With the row's lease and head. Updates the row if it succeeds. */
static enum status change(struct rig *rig, struct archive_row *row, struct archive_change change,
                          size_t producers)
{
    change.shard = row->shard;
    change.line = status_of(rig)->settings->line;
    change.lease = change.head.lease = row->lease;
    change.head.line = change.line;
    change.previous = row->head;
    Weir__ArchiveChange *in = archive_change_message(&change, &arena);
    in->producers.len = producers * BATCH_HEADER_BYTES;
    in->producers.data = arena_take(&arena, in->producers.len + 1);
    if (rig_call_on(rig, worker, RPC_ARCHIVE_CHANGE, &in->base) == STATUS_OK) {
        assert_true(archive_row_read(reply_as(rig, &weir__archive_row__descriptor), row));
    }
    return rig->reply.status;
}

static void upload(struct rig *rig, struct archive_row *row)
{
    const struct archive_change begin = {.kind = ARCHIVE_BEGIN};
    const struct archive_change commit = {
        .kind = ARCHIVE_COMMIT, .tip = {.end = 50, .epoch = 1, .bytes = 700, .pieces = 1}};
    assert_int_equal(change(rig, row, begin, 0), STATUS_OK);
    assert_int_equal(change(rig, row, commit, 0), STATUS_OK);
}

static int set_up(void **state)
{
    (void)rig_setup(state);
    struct rig *rig = *state;
    rig_restart(rig); /* no broker dies while the test is busy */
    worker_tls = certs_tls(&rig->certs, CLUSTER_ONE, "worker", "archivist");
    connect_worker(rig);
    define_target(rig, WEIR__DEFINITION_CONTROL__ACTION__CREATE, "cold",
                  "{\"type\":\"folder\",\"path\":\"/cold\"}");
    return 0;
}

static int tear_down(void **state)
{
    disconnect_worker(*state);
    (void)rig_teardown(state);
    net_tls_close(worker_tls);
    arena_release(&arena);
    return 0;
}

TEST_IN(set_up, tear_down, an_archive_needs_an_object_store)
{
    struct rig *rig = *state;
    define_target(rig, WEIR__DEFINITION_CONTROL__ACTION__CREATE, "web",
                  "{\"type\":\"http\",\"url\":\"https://example.org/in\"}");
    assert_int_equal(set(rig, "web"), STATUS_INVALID);
    assert_non_null(strstr(rig->reply.text, "cannot hold an archive"));
    assert_int_equal(set(rig, "cold"), STATUS_OK);
}

TEST_IN(set_up, tear_down, workers_get_rows_in_pages_and_then_only_changes)
{
    struct rig *rig = *state;
    struct archive_row row;
    Weir__ArchiveSync sync = sync_of("b"), other = sync_of("a");
    archive_stream(rig, 1001);
    const Weir__ArchiveSyncReply *reply = exchange(rig, &sync);
    assert_true(reply->starts_over && reply->has_more && reply->n_rows == 1000);
    assert_true(reply->n_streams == 1 && reply->streams[0]->local_s == ARCHIVE_LOCAL_S);
    reply = exchange(rig, &sync);
    assert_true(!reply->starts_over && !reply->has_more && reply->n_rows == 1);
    assert_int_equal(reply->n_streams, 0);
    assert_true(archive_row_read(reply->rows[0], &row));
    upload(rig, &row);
    assert_int_equal(exchange(rig, &sync)->n_rows, 1);

    assert_int_equal(exchange(rig, &other)->n_workers, 2);
    disconnect_worker(rig);
    rig_restart(rig);
    connect_worker(rig);
    assert_int_equal(rig_call_on(rig, worker, RPC_ARCHIVE_SYNC, &other.base), STATUS_UNAVAILABLE);
    reply = exchange(rig, &sync);
    assert_true(!reply->starts_over && reply->n_rows == 0 && reply->n_streams == 0);
    assert_int_equal(reply->n_workers, 2);
    other.is_leaving = true;
    assert_int_equal(exchange(rig, &other)->n_workers, 1);
}

TEST_IN(set_up, tear_down, a_new_chain_needs_a_new_state_and_a_commit_does_not)
{
    struct rig *rig = *state;
    struct archive_row row;
    Weir__ArchiveSync sync = sync_of("a");
    archive_stream(rig, 1);
    rig_until(rig, is_active);
    assert_true(archive_row_read(exchange(rig, &sync)->rows[0], &row));
    uint64_t before = exchange(rig, &sync)->applied_index;
    upload(rig, &row);
    const Weir__ArchiveSyncReply *reply = exchange(rig, &sync);
    assert_true(before < reply->needed_index && reply->needed_index < reply->applied_index);
}

TEST_IN(set_up, tear_down, the_lag_is_that_of_the_slowest_worker_also_after_it_has_left)
{
    struct rig *rig = *state;
    Weir__ArchiveSync sync[] = {sync_of("a"), sync_of("b")};
    Weir__ArchiveStreamReport report = WEIR__ARCHIVE_STREAM_REPORT__INIT, *reports[] = {&report};
    Weir__ArchivedState saved = WEIR__ARCHIVED_STATE__INIT;
    archive_stream(rig, 2);
    const Weir__ArchiveSyncReply *reply = exchange(rig, &sync[0]);
    saved.line = reply->settings->line;
    saved.index = 1;
    saved.time_ms = reply->time_ms - 3600000;
    saved.bytes = 99;
    report.stream = reply->streams[0]->id;
    report.pending_bytes = 10;
    for (size_t i = 0; i < 2; i++) {
        report.safe_ms = reply->time_ms - (i == 0 ? 7200000 : 0);
        sync[i].reports = reports;
        sync[i].n_reports = 1;
        sync[i].has_reports = true;
        sync[i].state = i == 0 ? &saved : NULL;
        assert_int_equal(exchange(rig, &sync[i])->state->bytes, 99);
    }
    sync[0].has_reports = false;
    sync[0].is_leaving = true;
    (void)exchange(rig, &sync[0]);
    const Weir__ArchiveStatus *status = status_of(rig);
    assert_true(status->n_workers == 1 && status->streams[0]->pending_bytes == 20);
    assert_true(status->lag_ms >= 7200000 && status->streams[0]->shards == 2);

    rig_run_ms(rig, 5);
    (void)exchange(rig, &sync[1]); /* it has taken over */
    (void)exchange(rig, &sync[1]);
    status = status_of(rig);
    assert_true(status->streams[0]->lag_ms < 3600000 && status->state_lag_ms >= 3600000);
    assert_int_equal(status->lag_ms, status->state_lag_ms);
}

enum { HOUR_MS = 3600000 };

/* Reports on the rows and workers of its last reply. Returns whether the stream is then behind. */
static bool report_lag(struct rig *rig, Weir__ArchiveSync *sync, uint64_t lag_ms)
{
    Weir__ArchiveStreamReport report = WEIR__ARCHIVE_STREAM_REPORT__INIT, *reports[] = {&report};
    Weir__ArchiveSync request = *sync;
    Weir__MetadataUpdate *update = rig_metadata(rig, false);
    report.stream = update->streams[0]->id;
    weir__metadata_update__free_unpacked(update, NULL);
    report.safe_ms = sync->reports_ms - lag_ms;
    request.reports = reports;
    request.n_reports = 1;
    request.has_reports = sync->reports_ms != 0;
    rig_run_ms(rig, 5);
    sync->reports_ms = exchange(rig, &request)->time_ms;
    return status_of(rig)->streams[0]->lag_ms >= HOUR_MS;
}

static bool keep_reporting(struct rig *rig, Weir__ArchiveSync *sync, uint64_t lag_ms)
{
    for (int i = 0; i < 5; i++) {
        (void)report_lag(rig, sync, lag_ms);
    }
    return report_lag(rig, sync, lag_ms);
}

TEST_IN(set_up, tear_down, a_worker_that_has_not_looked_yet_does_not_set_the_safe_time_back)
{
    struct rig *rig = *state;
    Weir__ArchiveSync a = sync_of("a"), b = sync_of("b");
    archive_stream(rig, 2);
    assert_false(keep_reporting(rig, &a, 0));
    a = sync_of("a"); /* it restarts */
    assert_false(keep_reporting(rig, &a, HOUR_MS));
    a.is_leaving = true;
    assert_false(report_lag(rig, &a, HOUR_MS));
    rig_run_ms(rig, 200);
    assert_false(keep_reporting(rig, &b, HOUR_MS));
    assert_true(status_of(rig)->streams[0]->lag_ms >= 200);
}

TEST_IN(set_up, tear_down, a_stuck_shard_does_not_become_safe_between_two_workers)
{
    struct rig *rig = *state;
    Weir__ArchiveSync a = sync_of("a"), b = sync_of("b");
    archive_stream(rig, 2);
    assert_true(keep_reporting(rig, &a, HOUR_MS));
    (void)report_lag(rig, &b, HOUR_MS); /* it joins, and gets that shard */
    (void)keep_reporting(rig, &a, 0);
    assert_true(report_lag(rig, &b, HOUR_MS));
    b.is_leaving = true;
    (void)report_lag(rig, &b, HOUR_MS);
    (void)report_lag(rig, &a, 0); /* it does not know yet */
    a.reports_ms = 0;
    (void)report_lag(rig, &a, 0); /* a call without reports */
    assert_true(keep_reporting(rig, &a, HOUR_MS));
}

static void control(struct rig *rig, Weir__ArchiveControl__Action action)
{
    Weir__ArchiveControl in = WEIR__ARCHIVE_CONTROL__INIT;
    in.action = action;
    in.stream = clicks;
    in.allow_clear = in.accept_loss = true;
    assert_int_equal(rig_call(rig, RPC_ARCHIVE_CONTROL, &in.base), STATUS_OK);
}

TEST_IN(set_up, tear_down, the_safe_time_goes_back_when_the_store_may_lack_records)
{
    struct rig *rig = *state;
    Weir__ArchiveSync a = sync_of("a");
    archive_stream(rig, 1);
    assert_false(keep_reporting(rig, &a, 0));
    a.loss_ms = a.reports_ms;
    assert_true(report_lag(rig, &a, HOUR_MS));
    a = sync_of("a");
    assert_true(keep_reporting(rig, &a, HOUR_MS));

    assert_false(keep_reporting(rig, &a, 0));
    control(rig, WEIR__ARCHIVE_CONTROL__ACTION__STREAM_OFF);
    control(rig, WEIR__ARCHIVE_CONTROL__ACTION__STREAM_ON);
    (void)report_lag(rig, &a, 0); /* it does not know yet */
    assert_true(keep_reporting(rig, &a, HOUR_MS));

    assert_false(keep_reporting(rig, &a, 0));
    control(rig, WEIR__ARCHIVE_CONTROL__ACTION__REINITIALIZE);
    rig_until(rig, has_line);
    (void)report_lag(rig, &a, 0);
    assert_true(keep_reporting(rig, &a, HOUR_MS));

    assert_false(keep_reporting(rig, &a, 0));
    define_target(rig, WEIR__DEFINITION_CONTROL__ACTION__UPDATE, "cold",
                  "{\"type\":\"folder\",\"path\":\"/copy\"}");
    a = sync_of("a"); /* it has never seen the old one */
    assert_true(keep_reporting(rig, &a, HOUR_MS));

    assert_false(keep_reporting(rig, &a, 0));
    a.error = (char[]){"the store was emptied"};
    assert_true(report_lag(rig, &a, HOUR_MS));
    a = sync_of("a");

    a.loss_ms = 0; /* release 1.0 reports no losses */
    assert_false(keep_reporting(rig, &a, 0));
    assert_true(report_lag(rig, &a, HOUR_MS));
}

TEST_IN(set_up, tear_down, a_workers_backup_does_not_replace_an_administrators)
{
    struct rig *rig = *state;
    Weir__GetBackup fresh = WEIR__GET_BACKUP__INIT, more = WEIR__GET_BACKUP__INIT;
    assert_int_equal(rig_call_on(rig, worker, RPC_BACKUP, &fresh.base), STATUS_DENIED);
    assert_int_equal(set(rig, "cold"), STATUS_OK);
    assert_int_equal(rig_call(rig, RPC_BACKUP, &fresh.base), STATUS_OK);
    more.copy = ((const Weir__Backup *)reply_as(rig, &weir__backup__descriptor))->copy;
    for (int i = 0; i < 2; i++) {
        assert_int_equal(rig_call_on(rig, worker, RPC_BACKUP, &fresh.base), STATUS_OK);
    }
    assert_int_equal(rig_call(rig, RPC_BACKUP, &more.base), STATUS_OK);
    assert_int_equal(((const Weir__Backup *)reply_as(rig, &weir__backup__descriptor))->copy,
                     more.copy);
}

TEST_IN(set_up, tear_down, a_repeated_call_for_a_backup_gets_the_same_copy)
{
    struct rig *rig = *state;
    uint8_t id[DB_REQUEST_BYTES] = {1};
    uint64_t copies[3];
    Weir__GetBackup get = WEIR__GET_BACKUP__INIT;
    get.request = (ProtobufCBinaryData){sizeof(id), id};
    for (int i = 0; i < 3; i++) {
        id[0] = i < 2 ? 1 : 2;
        assert_int_equal(rig_call(rig, RPC_BACKUP, &get.base), STATUS_OK);
        copies[i] = ((const Weir__Backup *)reply_as(rig, &weir__backup__descriptor))->copy;
    }
    assert_true(copies[0] == copies[1] && copies[1] != copies[2]);
}

static bool is_restored(struct rig *rig)
{
    return status_of(rig)->shards_restoring == 0;
}

TEST_IN(set_up, tear_down, a_lost_cluster_gets_leaders_with_their_resume_points)
{
    enum { SHARDS = 12 };
    struct rig *rig = *state;
    struct archive_row row[SHARDS + 2];
    Weir__ArchiveSync sync = sync_of("a");
    Weir__Reshard__Split half = WEIR__RESHARD__SPLIT__INIT;
    Weir__Reshard split = WEIR__RESHARD__INIT;
    split.name = clicks;
    split.kind_case = WEIR__RESHARD__KIND_SPLIT;
    split.split = &half;
    archive_stream(rig, SHARDS);
    rig_until(rig, is_active);
    assert_int_equal(rig_call(rig, RPC_RESHARD, &split.base), STATUS_OK);
    rig_until(rig, is_active);
    const Weir__ArchiveSyncReply *reply = exchange(rig, &sync);
    for (size_t i = 0; i < SHARDS + 2; i++) {
        assert_true(archive_row_read(reply->rows[i], &row[i]));
        upload(rig, &row[i]);
    }
    disconnect_worker(rig);
    rig_restore_from_archive(rig);
    connect_worker(rig);
    rig_until(rig, has_line);
    assert_true(exchange(rig, &sync)->starts_over);
    assert_int_equal(rig_alive(rig), 0);

    const struct archive_change resume = {.kind = ARCHIVE_RESUME};
    assert_int_equal(change(rig, &row[0], resume, 0), STATUS_PLACEMENT);
    assert_non_null(strstr(status_of(rig)->restore_error, "need 3 brokers"));
    assert_int_equal(status_of(rig)->shards_restoring, SHARDS + 2);
    for (uint32_t id = 4; id <= 6; id++) {
        rig_broker_up(rig, id, 1);
    }
    for (size_t i = 0; i < SHARDS + 2; i++) {
        assert_int_equal(change(rig, &row[i], resume, ARCHIVE_PRODUCERS_MAX), STATUS_OK);
    }
    rig_until(rig, is_restored);
    assert_true(rig->resume_points >= SHARDS + 2 && rig->closed_grants >= 1);
    assert_string_equal(status_of(rig)->restore_error, "");
}
