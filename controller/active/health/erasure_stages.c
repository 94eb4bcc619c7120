/* An erasure leaves a stage only on reports that name it. So silence, an absent broker or a new active
 * controller can delay it, and never make its status say too much. */
#include <inttypes.h>
#include <stdarg.h>
#include <stdio.h>

#include "base/cleanup.h"
#include "base/metrics.h"
#include "base/minmax.h"
#include "controller/active/archive/archive.h"
#include "controller/active/cluster/cluster.h"
#include "controller/active/health/erasures.h"
#include "controller/state/db/rejected.h"
#include "lib/delivery/spec/spec.h"
#include "lib/flow/extents.h"

enum {
    ERASURE_TICK_MS = 1000,
    ERASURE_LATE_MS = 60 * 60 * 1000,
    ERASURE_TEXTS_MAX = 20,
    SQL_REJECTS_MS = 3000, /* a task keeps its rejected records once a second */
};

#define ARCHIVE_WAITS \
    "the archive, where a drill or a restore of an earlier time may still find them"

struct erasure_step {
    struct controller *c;
    const struct erasures *all;
    struct arena *arena;
    const Weir__Erasure *row;
    Weir__Erasure next;
};

/* A list has ERASURE_TEXTS_MAX places. */
__attribute__((format(printf, 4, 5))) static void add_text(struct arena *arena, char **list,
                                                           size_t *count, const char *format, ...)
{
    char text[2 * ERROR_TEXT_BYTES];
    va_list arguments;
    va_start(arguments, format);
    (void)vsnprintf(text, sizeof(text), format, arguments);
    va_end(arguments);
    const char *shown = *count == ERASURE_TEXTS_MAX - 1 ? "and others" : text;
    if (*count < ERASURE_TEXTS_MAX && !arena->failed) {
        list[(*count)++] = (char *)(uintptr_t)arena_copy(arena, bytes_of_string(shown)).data;
    }
}

#define WAITS(s, ...)  add_text((s)->arena, (s)->next.waits, &(s)->next.n_waits, __VA_ARGS__)
#define BEYOND(s, ...) add_text((s)->arena, (s)->next.beyond, &(s)->next.n_beyond, __VA_ARGS__)

/* Shards take one erasure at a time, in the order of their ids. */
static void await_earlier(struct erasure_step *s, Weir__Erasure__Stage stage)
{
    FOR_EACH_OPEN_ERASURE(other, s->c->db, s->arena)
    {
        if (other->id < s->row->id && other->stream == s->row->stream && other->stage <= stage) {
            WAITS(s, "erasure %" PRIu64 " of the same stream comes first", other->id);
        }
    }
}

/* ---- passes ---- */

/* NULL: out of memory. */
static Weir__ErasedStream *add_erased_stream(struct erasure_step *s, uint32_t id, uint32_t shards)
{
    Weir__ErasedStream *one = arena_take(s->arena, sizeof(*one));
    Weir__ErasedStream **all = arena_take(s->arena, (s->next.n_streams + 1) * sizeof(*all));
    Weir__ErasedShard **list = arena_take(s->arena, (shards + (size_t)1) * sizeof(*list));
    if (s->arena->failed) {
        return NULL;
    }
    for (size_t i = 0; i < s->next.n_streams; i++) {
        all[i] = s->next.streams[i];
    }
    weir__erased_stream__init(one);
    one->id = id;
    one->shard_count = shards > 0 ? shards : UINT32_MAX;
    one->shards = list;
    all[s->next.n_streams++] = one;
    s->next.streams = all;
    return one;
}

/* NULL: its pass is not finished. A restore takes what the archive has, so that must have the pass. */
static Weir__ErasedShard *await_shard(struct erasure_step *s, uint64_t shard, const char *of)
{
    const Weir__ErasureSync__Shard *note = erasure_note(&s->all->shards, shard);
    struct archive_row archived;
    if (note == NULL || note->erasure != s->row->id) {
        WAITS(s, "shard %u of %s: its leader has not reported", (uint32_t)shard, of);
    } else if (!note->is_done) {
        WAITS(s, "shard %u of %s: %s", (uint32_t)shard, of, note->waits);
    } else if (db_archive_get(s->c->db, shard, &archived) && archived.state != ARCHIVE_DROPPED &&
               archived.first.offset < note->found->below) {
        WAITS(s, "shard %u of %s: the archive does not have the erasure yet", (uint32_t)shard, of);
    } else {
        return note->found;
    }
    return NULL;
}

/* Returns how many records were erased. */
static uint64_t await_stream(struct erasure_step *s, uint32_t id, const char *of)
{
    const struct db_stream *stream = watch_stream(s->c->watch, id);
    if (stream != NULL ? stream->state == DB_STREAM_DELETING : db_deleted_exists(s->c->db, id)) {
        WAITS(s, "%s was deleted, and can still be brought back with the records", of);
        return 0;
    }
    Weir__ErasedStream *erased = add_erased_stream(s, id, stream == NULL ? 0 : stream->shard_count);
    uint64_t records = 0;
    for (uint32_t i = 0; erased != NULL && stream != NULL && i < stream->shard_count; i++) {
        const struct db_shard *shard = watch_shard(s->c->watch, db_shard_id(id, i));
        Weir__ErasedShard *found = shard == NULL || shard->phase == DB_SHARD_DELETED
                                       ? NULL
                                       : await_shard(s, shard->id, of);
        if (found != NULL) {
            erased->shards[erased->n_shards++] = found;
            records += found->records;
        }
    }
    return records;
}

/* ---- deliveries and rejected records ---- */

/* NULL: it is another application, or reads other streams. */
static const char *delivery_of_stream(const struct erasure_step *s,
                                      const struct db_application *app)
{
    struct db_lease_stream read;
    return strncmp(app->name, SPEC_APPLICATION, strlen(SPEC_APPLICATION)) == 0 &&
                   db_lease_stream_get(s->c->db, app->id, s->row->stream, &read)
               ? app->name + strlen(SPEC_APPLICATION)
               : NULL;
}

/* A worker that has held a lease since before the pass may have the records in its memory. */
static void await_delivery(const struct db_application *app, void *context)
{
    struct erasure_step *s = context;
    const char *name = delivery_of_stream(s, app);
    const Weir__ErasedStream *erased = s->row->streams[0];
    for (size_t i = 0; name != NULL && i < erased->n_shards; i++) {
        const Weir__ErasedShard *shard = erased->shards[i];
        struct db_lease lease;
        uint64_t next = 0, age_ms = 0;
        if (shard->records > 0 && db_lease_get(s->c->db, app->id, shard->shard, &lease) &&
            lease.worker != 0 && lease.owned_ms <= s->row->stage_ms &&
            sizes_next_offset(s->c, shard->shard, &lease.checkpoint, &next) &&
            next < shard->below &&
            (sizes_is_unreported(s->c, shard->shard) ||
             sizes_behind(s->c, shard->shard, next, &age_ms) > 0)) {
            WAITS(
                s,
                "delivery %s may have read the records, and has not finished them; a restart of its workers ends that",
                name);
            return;
        }
    }
}

static void find_stores(struct erasure_step *s)
{
    size_t most = 0; /* each store has a stream */
    (void)watch_streams(s->c->watch, &most);
    s->next.stores = arena_take(s->arena, (most + 1) * sizeof(*s->next.stores));
    for (const Weir__RejectedStore *store = db_rejected_next(s->c->db, 0, s->arena);
         store != NULL && !s->arena->failed && s->next.n_stores < most;
         store = db_rejected_next(s->c->db, store->id, s->arena)) {
        if (store->source_stream == s->row->stream) {
            s->next.stores[s->next.n_stores++] = store->id;
        }
    }
}

/* An earlier store may have had the records. It is gone, and so is what would tell it from others. */
static void add_vanished_streams(struct erasure_step *s)
{
    struct archive_row row;
    for (uint64_t after = 0; db_archive_next(s->c->db, after, &row);) {
        uint32_t id = (uint32_t)(row.shard >> 32);
        after = db_shard_id(id, UINT32_MAX);
        if (watch_stream(s->c->watch, id) == NULL && !db_deleted_exists(s->c->db, id)) {
            (void)add_erased_stream(s, id, 0);
        }
    }
}

static void name_delivery(const struct db_application *app, void *context)
{
    struct erasure_step *s = context;
    const char *name = delivery_of_stream(s, app);
    if (name != NULL) {
        BEYOND(s, "what delivery %s has written to its target and its backup", name);
    }
}

static void name_copies(struct erasure_step *s)
{
    const Weir__ArchiveSettings *archive = archive_settings(s->c);
    const Weir__DeletedStream *deleted = db_deleted_find(s->c->db, s->row->stream_name, s->arena);
    if (deleted != NULL) {
        BEYOND(s, "an earlier stream %s, for as long as its deletion can be undone",
               s->row->stream_name);
    }
    if (archive != NULL && archive->is_from_archive) {
        BEYOND(s, "the disks of the site that this one has replaced");
    }
    db_application_each(s->c->db, name_delivery, s);
}

/* ---- bytes ---- */

static const Weir__ErasureSync__Look *find_look(const struct erasure_step *s, uint64_t reporter)
{
    const Weir__ErasureSync *note = erasure_note(&s->all->reporters, reporter);
    for (size_t i = 0; note != NULL && i < note->n_looks; i++) {
        if (note->looks[i]->erasure == s->row->id) {
            return note->looks[i];
        }
    }
    return NULL;
}

static void await_wipes(struct erasure_step *s, const struct db_broker *broker)
{
    const struct client *client = brokers_client(s->c, broker->id);
    const Weir__ErasureSync *first = NULL;
    if (client == NULL) {
        WAITS(s, "broker-%u is not running: start it, or remove it and destroy its disks",
              broker->id);
        return;
    }
    for (size_t i = 0; i < client->beat->n_disks; i++) {
        const Weir__DiskStatus *disk = client->beat->disks[i];
        if (strcmp(disk->state, "ok") != 0 && strcmp(disk->state, "full") != 0) {
            WAITS(s, "the disk %s of broker-%u has failed: replace and destroy it", disk->path,
                  broker->id);
        }
    }
    first = erasure_note(&s->all->reporters, erasure_reporter(broker->id, 0));
    for (uint32_t i = 0; i < (first == NULL ? 1 : max_u64(first->group_count, 1)); i++) {
        const Weir__ErasureSync__Look *look = find_look(s, erasure_reporter(broker->id, i));
        if (look == NULL || look->waits[0] != '\0') {
            WAITS(s, "broker-%u: %s", broker->id,
                  look == NULL ? "it has not reported" : look->waits);
        }
    }
}

static void await_archive(struct erasure_step *s)
{
    const Weir__ArchiveSettings *archive = archive_settings(s->c);
    const Weir__ErasureSync__Look *look = find_look(s, ERASURE_ARCHIVIST);
    if (archive == NULL) {
        return;
    }
    if (look != NULL && look->waits[0] == '\0') {
        s->next.has_old_versions = look->has_old_versions;
        return;
    }
    WAITS(s, ARCHIVE_WAITS ": %s", look == NULL ? "no weir-archivist has looked yet" : look->waits);
    if (archive->n_old_lines > 0 && !archive->owns_old_lines) {
        WAITS(s, "objects from before the restore are deleted only after weirctl archive adopt");
    }
    size_t count = 0;
    const struct archive_worker *workers = archive_workers(s->c, &count);
    for (size_t i = 0; i < count; i++) {
        if (workers[i].delete_error[0] != '\0') {
            WAITS(s, "the archive's store refuses deletions: %s", workers[i].delete_error);
        }
    }
}

/* ---- stages ---- */

static void await_stage(struct erasure_step *s)
{
    size_t count = 0;
    const struct db_broker *brokers = watch_brokers(s->c->watch, &count);
    switch ((int)s->row->stage) {
    case ERASURE_STAGE(QUEUED):
        await_earlier(s, ERASURE_STAGE(STREAM));
        break;
    case ERASURE_STAGE(STREAM):
        s->next.records = await_stream(s, s->row->stream, "the stream");
        break;
    case ERASURE_STAGE(DELIVERIES):
        await_earlier(s, ERASURE_STAGE(REJECTED));
        db_application_each(s->c->db, await_delivery, s);
        if (controller_clock_ms(s->c) - s->row->stage_ms < SQL_REJECTS_MS) {
            WAITS(s, "readers may still be rejecting the records");
        }
        find_stores(s);
        break;
    case ERASURE_STAGE(REJECTED):
        for (size_t i = 0; i < s->row->n_stores; i++) {
            s->next.rejected_records += await_stream(s, s->row->stores[i], "its rejected records");
        }
        add_vanished_streams(s);
        s->next.beyond = arena_take(s->arena, ERASURE_TEXTS_MAX * sizeof(*s->next.beyond));
        name_copies(s);
        break;
    case ERASURE_STAGE(WIPE):
        for (size_t i = 0; i < count; i++) {
            if (brokers[i].mode != DB_BROKER_REMOVED) {
                await_wipes(s, &brokers[i]);
            }
        }
        if (s->next.n_waits > 0 && archive_settings(s->c) != NULL) {
            WAITS(s, ARCHIVE_WAITS);
        }
        break;
    default:
        await_archive(s);
    }
}

Weir__Erasure erasure_next_stage(struct controller *c, const Weir__Erasure *row,
                                 struct arena *arena)
{
    struct erasure_step s = {c, duty_state(c, DUTY_ERASURES), arena, row, *row};
    s.next.stage = row->stage + 1;
    s.next.salt.len = s.next.fingerprints.len = 0;
    s.next.waits = arena_take(arena, ERASURE_TEXTS_MAX * sizeof(*s.next.waits));
    if (controller_awaits_escrow(c)) {
        WAITS(&s, "the restored controllers wait for the brokers");
    } else {
        await_stage(&s);
    }
    return s.next;
}

/* So that health does not count them any more. */
static void dismiss_erased(struct controller *c, const Weir__Erasure *row, struct arena *arena)
{
    const struct erasures *all = duty_state(c, DUTY_ERASURES);
    for (size_t i = 0; i < row->n_stores; i++) {
        const Weir__ErasureSync__Shard *note =
            erasure_note(&all->shards, db_shard_id(row->stores[i], 0));
        if (note == NULL || note->erasure != row->id || note->n_offsets == 0) {
            continue;
        }
        Weir__RejectedControl control = WEIR__REJECTED_CONTROL__INIT;
        control.action = WEIR__REJECTED_CONTROL__ACTION__DISMISS;
        control.store = row->stores[i];
        control.ids = ids_pack(note->offsets, note->n_offsets, arena, &control.n_ids);
        Weir__CmdRejected change = WEIR__CMD_REJECTED__INIT;
        change.control = &control;
        if (!arena->failed) {
            command_of_ours(c, &COMMAND(REJECTED, rejected, &change), 1 + (uint32_t)control.n_ids);
        }
    }
}

static uint64_t move_erasures_on(struct controller *c)
{
    AUTO(arena_release) struct arena arena = {0};
    const Weir__Erasure *row;
    uint64_t id = 0;
    for (; (row = db_erasure_next_open(c->db, id, &arena)) != NULL; arena_reuse(&arena)) {
        id = row->id;
        Weir__Erasure next = erasure_next_stage(c, row, &arena);
        if (next.n_waits > 0 || arena.failed) {
            continue;
        }
        if (row->stage == ERASURE_STAGE(REJECTED)) {
            dismiss_erased(c, row, &arena);
        }
        Weir__CmdErasure change = WEIR__CMD_ERASURE__INIT;
        change.step = &next;
        command_of_ours(c, &COMMAND(ERASURE, erasure, &change), PIPELINE_SHARD_WEIGHT);
    }
    if (id == 0) {
        erasures_forget_notes(c);
    }
    return controller_now(c) + ERASURE_TICK_MS;
}

/* The archive rightly takes up to three times `keep`. */
static void erasures_metrics(const struct controller *controller, struct metrics *m)
{
    struct controller *c = (struct controller *)(uintptr_t)controller; /* it is only read */
    metrics_family(m, "weir_erasure_waiting_seconds", METRIC_GAUGE,
                   "For how long an erasure has been in one stage, once health warns.");
    AUTO(arena_release) struct arena arena = {0};
    const Weir__Erasure *row;
    for (uint64_t id = 0; c->active && (row = db_erasure_next_open(c->db, id, &arena)) != NULL;
         arena_reuse(&arena)) {
        id = row->id;
        const Weir__ArchiveSettings *archive = archive_settings(c);
        uint64_t now_ms = controller_clock_ms(c), ms = now_ms - min_u64(now_ms, row->stage_ms);
        bool sweeps = row->stage == ERASURE_STAGE(ARCHIVE) && archive != NULL;
        if (ms < ERASURE_LATE_MS + (sweeps ? 3 * archive->keep_ms : 0)) {
            continue;
        }
        const Weir__Erasure next = erasure_next_stage(c, row, &arena);
        char number[24];
        (void)snprintf(number, sizeof(number), "%" PRIu64, id);
        if (next.n_waits > 0 && !arena.failed) {
            metrics_put(m, (double)ms / 1000, "stream", row->stream_name, "erasure", number,
                        "cause", next.waits[0], NULL);
        }
    }
}

static uint64_t begin_erasures(struct controller *c)
{
    return controller_now(c) + ERASURE_TICK_MS;
}

const struct duty erasures_duty = {.state_bytes = sizeof(struct erasures),
                                   .release = erasures_forget_notes,
                                   .begin = begin_erasures,
                                   .tick = move_erasures_on,
                                   .end = erasures_forget_notes,
                                   .metrics = erasures_metrics};
