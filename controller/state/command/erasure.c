/* ERASURE: a request to erase the records of some keys, or an erasure's step to its next stage. The active
 * controller decides when that is due (controller/active/health/erasure_stages.c). */
#include <inttypes.h>

#include "base/cleanup.h"
#include "base/minmax.h"
#include "controller/state/command/attributes.h"
#include "controller/state/command/internal.h"
#include "controller/state/db/erasures.h"
#include "proto/wire/erased_keys.h"

enum { ERASURES_OPEN_MAX = 1000, ERASURES_KEPT = 10000 };

static size_t count_open_erasures(struct db *db, Weir__Erasure__Stage last_stage)
{
    size_t count = 0;
    AUTO(arena_release) struct arena arena = {0};
    const Weir__Erasure *row;
    for (uint64_t id = 0; (row = db_erasure_next_open(db, id, &arena)) != NULL;
         arena_reuse(&arena)) {
        id = row->id;
        count += row->stage <= last_stage;
    }
    if (arena.failed) {
        db_abort(db, STATUS_NO_MEMORY, "out of memory");
    }
    return count;
}

static void put_erasure(struct db *db, const Weir__Erasure *row)
{
    db_erasure_put(db, row);
    AUTO(settings_free) Weir__ClusterSettings *settings = db_settings_get(db);
    bool is_erasing = count_open_erasures(db, ERASURE_STAGE(WIPE)) > 0;
    if (settings == NULL) {
        db_abort(db, STATUS_NO_MEMORY, "out of memory");
    } else if ((bool)settings->is_erasing != is_erasing) {
        settings->is_erasing = is_erasing;
        db_settings_put(db, settings);
    }
}

static bool can_join(const Weir__Erasure *queued, const Weir__Erasure *in)
{
    return queued != NULL && memcmp(queued->salt.data, in->salt.data, ERASED_KEY_BYTES) == 0 &&
           queued->fingerprints.len + in->fingerprints.len <= ERASED_KEYS_MAX * ERASED_KEY_BYTES;
}

static void ask_erasure(struct db *db, const Weir__Erasure *in, struct arena *arena,
                        struct db_result *result)
{
    struct db_stream stream;
    if (in->salt.len != ERASED_KEY_BYTES || in->fingerprints.len == 0) {
        command_refuse(result, STATUS_INVALID, "the request is malformed");
        return;
    }
    if (!db_stream_get(db, in->stream, &stream) || stream.state == DB_STREAM_DELETING) {
        command_refuse(result, STATUS_NOT_FOUND, "the stream was deleted");
        return;
    }
    Weir__Erasure row = WEIR__ERASURE__INIT;
    const Weir__Erasure *queued = db_erasure_queued(db, stream.id, arena),
                        *last = db_erasure_last(db, arena);
    if (can_join(queued, in)) {
        row = *queued;
    } else if (count_open_erasures(db, ERASURE_STAGE(ARCHIVE)) >= ERASURES_OPEN_MAX) {
        command_refuse(result, STATUS_LIMIT,
                       "%d erasures have not ended: wait, and give many keys in one request",
                       ERASURES_OPEN_MAX);
        return;
    } else {
        row.stage_ms = db_meta(db)->time_ms;
        row.id = max_u64(row.stage_ms, last == NULL ? 1 : last->id + 1);
        row.stream = stream.id;
        row.stream_name = stream.name;
        row.salt = in->salt;
    }
    size_t had = row.fingerprints.len;
    uint8_t *all = arena_take_bytes(arena, had + in->fingerprints.len);
    if (arena->failed) {
        return;
    }
    if (had > 0) {
        memcpy(all, row.fingerprints.data, had);
    }
    memcpy(all + had, in->fingerprints.data, in->fingerprints.len);
    row.fingerprints =
        (ProtobufCBinaryData){erased_keys_sort(all, had + in->fingerprints.len), all};
    row.keys = (uint32_t)(row.fingerprints.len / ERASED_KEY_BYTES);
    put_erasure(db, &row);
    db_erasures_forget(db, ERASURES_KEPT);
    db_event(db, DB_TOPIC_SETTING, stream.name, "erasure %" PRIu64 " of stream %s has %u key%s",
             row.id, stream.name, row.keys, row.keys == 1 ? "" : "s");
    Weir__Erasures reply = WEIR__ERASURES__INIT;
    row.salt.len = row.fingerprints.len = 0;
    reply.erasures = (Weir__Erasure *[]){&row};
    reply.n_erasures = 1;
    command_answer(result, &reply.base);
}

static void step_erasure(struct db *db, const Weir__Erasure *in, struct arena *arena,
                         struct db_result *result)
{
    const Weir__Erasure *old = db_erasure_next_open(db, in->id - 1, arena);
    if (old == NULL || old->id != in->id || in->stage != old->stage + 1) {
        command_refuse(result, STATUS_STALE, "the erasure is in another stage");
        return;
    }
    Weir__Erasure row = *in;
    row.keys = old->keys; /* a request may have joined since */
    row.stage_ms = db_meta(db)->time_ms;
    if (row.stage < ERASURE_STAGE(WIPE)) {
        row.salt = old->salt;
        row.fingerprints = old->fingerprints;
    } else if (row.stage == ERASURE_STAGE(WIPE)) {
        row.unreadable_ms = row.stage_ms;
        db_event(db, DB_TOPIC_SETTING, row.stream_name,
                 "erasure %" PRIu64 " has made %" PRIu64
                 " records of stream %s unreadable, and %" PRIu64 " rejected ones",
                 row.id, row.records, row.stream_name, row.rejected_records);
    } else if (row.stage == ERASURE_STAGE(ENDED)) {
        row.n_streams = row.n_stores = 0;
        db_event(db, DB_TOPIC_SETTING, row.stream_name,
                 "erasure %" PRIu64 " of stream %s has ended%s", row.id, row.stream_name,
                 row.has_old_versions ? ", but the archive's bucket keeps old versions" : "");
    }
    put_erasure(db, &row);
}

void command_erasure(struct db *db, const Weir__Command *command, struct db_result *result)
{
    AUTO(arena_release) struct arena arena = {0};
    if (command->erasure->ask != NULL) {
        ask_erasure(db, command->erasure->ask, &arena, result);
    } else if (command->erasure->step != NULL) {
        step_erasure(db, command->erasure->step, &arena, result);
    }
    if (arena.failed) {
        result->status = STATUS_NO_MEMORY;
    }
}
