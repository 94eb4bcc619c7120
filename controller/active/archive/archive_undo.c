/* What `weirctl archive undo` could bring back, and whether a name means a stream or a queue (A32). */
#include "base/array.h"
#include "base/cleanup.h"
#include "base/minmax.h"
#include "base/stream_name.h"
#include "controller/active/archive/archive.h"
#include "controller/active/cluster/cluster.h"
#include "proto/schema/archive_rules.h"

enum { UNDOS_LISTED_MAX = 1000, UNDO_HOUR_S = 3600 };

static uint64_t undo_now_ms(const struct controller *c)
{
    return max_u64(controller_clock_ms(c), db_meta(c->db)->time_ms);
}

/* ---- streams ---- */

static void describe_deleted(const struct controller *c, const Weir__DeletedStream *deleted,
                             Weir__ArchiveUndos__Item *out)
{
    weir__archive_undos__item__init(out);
    out->kind = WEIR__ARCHIVE_UNDOS__KIND__DELETED_STREAM;
    out->stream = deleted->stream->id;
    out->time_ms = deleted->deleted_ms;
    out->until_ms = deleted->deleted_ms + archive_settings(c)->keep_ms;
    out->retention_s = (uint64_t)deleted->stream->retention_hours * UNDO_HOUR_S;
    out->has_positions = deleted->has_positions;
}

static void describe_shortened(const struct controller *c, uint32_t stream,
                               Weir__ArchiveUndos__Item *out)
{
    const Weir__StreamAttributes *a = watch_attributes(c->watch, stream);
    weir__archive_undos__item__init(out);
    out->kind = WEIR__ARCHIVE_UNDOS__KIND__SHORTENED_RETENTION;
    out->stream = stream;
    out->time_ms = a != NULL ? a->archive_shortened_ms : 0;
    out->until_ms = out->time_ms + archive_settings(c)->keep_ms;
}

void archive_undo_describe(const struct controller *c, const struct archive_plan *plan,
                           Weir__ArchiveUndos__Item *out)
{
    if (plan->kind == PLAN_DELETION) {
        describe_deleted(c, plan->deleted, out);
    } else {
        describe_shortened(c, plan->stream.id, out);
    }
    out->new_retention_s = (uint64_t)plan->stream.retention_hours * UNDO_HOUR_S;
}

/* ---- queues ---- */

const Weir__QueueRow *archive_undo_find_queue(const struct controller *c,
                                              const Weir__ArchiveControl *in, struct arena *arena)
{
    return in->recovery == NULL || in->recovery->is_stream
               ? NULL
               : command_queue_find_undo(c->db, in->stream, undo_now_ms(c), arena);
}

static bool stream_has_undo(const struct controller *c, const Weir__ArchiveControl *in)
{
    AUTO(arena_release) struct arena arena = {0};
    struct archive_plan plan;
    struct db_result result = {0};
    return archive_plan(c->db, in, undo_now_ms(c), &arena, &plan, &result) ||
           result.status == STATUS_EXISTS;
}

enum status archive_undo_check_queue(struct controller *c, const Weir__ArchiveControl *in,
                                     const Weir__QueueRow *row, Weir__ArchiveUndos__Item *out,
                                     struct error *error)
{
    struct db_result result = {0};
    if (row == NULL ||
        !command_queue_describe_undo(c->db, row, row->n_undos - 1, undo_now_ms(c), out)) {
        return error_set(error, STATUS_NOT_FOUND,
                         "nothing to undo: within the archive's keep, no archived queue %.200s was "
                         "deleted, or purged of messages",
                         in->stream);
    }
    if (!in->recovery->is_queue && stream_has_undo(c, in)) {
        return error_set(error, STATUS_INVALID,
                         "a stream and a queue of that name have something to undo: pass --kind "
                         "stream or --kind queue");
    }
    const char *name = in->recovery->new_name[0] != '\0' ? in->recovery->new_name : in->stream;
    return command_queue_may_undo(c->db, row, name, &result)
               ? STATUS_OK
               : error_set(error, result.status, "%s", result.text);
}

/* ---- the list ---- */

struct undo_list {
    struct controller *c;
    const char *prefix;
    struct arena *arena;
    struct buf items; /* of Weir__ArchiveUndos__Item */
    bool has_failed;
};

static void undo_list_release(struct undo_list *list)
{
    buf_release(&list->items);
}

static void list_undo(struct undo_list *list, const char *name, Weir__ArchiveUndos__Item item)
{
    if (strncmp(name, list->prefix, strlen(list->prefix)) == 0 &&
        undo_now_ms(list->c) < item.until_ms) {
        item.name = (char *)(uintptr_t)arena_copy(list->arena, bytes_of_string(name)).data;
        list->has_failed |= buf_append(&list->items, &item, sizeof(item)) != STATUS_OK;
    }
}

static void list_stream_undos(struct undo_list *list)
{
    struct controller *c = list->c;
    AUTO(arena_release) struct arena scratch = {0};
    Weir__ArchiveUndos__Item item;
    const Weir__DeletedStream *deleted;
    for (uint32_t at = 0; (deleted = db_deleted_next(c->db, at, &scratch)) != NULL;
         arena_reuse(&scratch)) {
        at = deleted->stream->id;
        describe_deleted(c, deleted, &item);
        list_undo(list, deleted->stream->name, item);
    }
    size_t count = 0;
    const struct db_stream *const *streams = watch_streams(c->watch, &count);
    for (size_t i = 0; i < count; i++) {
        const Weir__StreamAttributes *a = watch_attributes(c->watch, streams[i]->id);
        uint32_t hours = streams[i]->retention_hours;
        if (a != NULL && streams[i]->state != DB_STREAM_DELETING &&
            !stream_is_hidden(streams[i]->name) &&
            archive_kept_hours(archive_settings(c), a, hours, undo_now_ms(c)) > hours) {
            describe_shortened(c, streams[i]->id, &item);
            list_undo(list, streams[i]->name, item);
        }
    }
}

static void list_queue_undos(struct undo_list *list)
{
    struct db *db = list->c->db;
    AUTO(arena_release) struct arena scratch = {0};
    Weir__ArchiveUndos__Item item;
    const Weir__QueueRow *row;
    for (uint64_t version = 0;
         (row = db_queue_since(db, DB_QUEUES_WITH_DUE, version, &scratch)) != NULL;
         arena_reuse(&scratch)) {
        version = row->version;
        for (size_t i = 0; i < row->n_undos; i++) {
            if (command_queue_describe_undo(db, row, i, undo_now_ms(list->c), &item)) {
                list_undo(list, row->name, item);
            }
        }
    }
}

static int compare_newest_undo_first(const void *a, const void *b)
{
    uint64_t left = ((const Weir__ArchiveUndos__Item *)a)->time_ms;
    uint64_t right = ((const Weir__ArchiveUndos__Item *)b)->time_ms;
    return (left < right) - (left > right);
}

bool archive_undo_list(struct controller *c, const char *prefix, struct arena *arena,
                       Weir__ArchiveUndos *out)
{
    AUTO(undo_list_release) struct undo_list list = {.c = c, .prefix = prefix, .arena = arena};
    if (archive_settings(c) != NULL) {
        list_stream_undos(&list);
        list_queue_undos(&list);
    }
    Weir__ArchiveUndos__Item *all = (void *)list.items.data;
    size_t count = list.items.size / sizeof(*all);
    array_sort(all, count, sizeof(*all), compare_newest_undo_first);
    out->has_more = count > UNDOS_LISTED_MAX;
    count = min_u64(count, UNDOS_LISTED_MAX);
    Weir__ArchiveUndos__Item *listed = arena_take(arena, (count + 1) * sizeof(*listed));
    out->items = arena_take(arena, (count + 1) * sizeof(void *));
    for (size_t i = 0; i < count && !arena->failed; i++) {
        listed[i] = all[i];
        out->items[out->n_items++] = &listed[i];
    }
    return !list.has_failed && !arena->failed;
}
