#include "apps/delivery/catalog/commit.h"

#include <inttypes.h>

#include "apps/delivery/iceberg/list.h"
#include "base/cleanup.h"
#include "base/clock.h"
#include "base/minmax.h"
#include "base/random.h"
#include "base/trace.h"

enum {
    COMMIT_ATTEMPTS = 20,
    REWRITING_ATTEMPTS = 3, /* later ones must be quick, to get in between other commits */
    CONFLICT_PAUSE_MS_MAX = 1000,
};

#define STATUS_UNDECIDED STATUS_MORE

struct commit_attempt {
    struct commit *commit;
    struct iceberg_metadata table;
    struct commit_window **windows; /* that the table lacks */
    size_t count;
    bool adds_mark, may_rewrite;
    struct buf written; /* the URIs of the files that only it needs */
    bool is_sent;
};

static void commit_attempt_release(struct commit_attempt *a)
{
    iceberg_metadata_release(&a->table);
    free((void *)a->windows);
    buf_release(&a->written);
}

static void choose_windows(struct commit_attempt *a)
{
    a->count = 0;
    a->adds_mark = false;
    for (struct commit_window *w = a->commit->windows; w != NULL; w = w->next) {
        if (w->status != STATUS_UNDECIDED) {
            continue;
        }
        enum mark_state state = mark_look_up(&a->table, &w->mark);
        if (state == MARK_REACHED) {
            w->status = STATUS_OK;
        } else if (state == MARK_UNREADABLE) {
            char name[MARK_TEXT_BYTES];
            mark_write_name(&w->mark, name);
            w->status = error_set(
                &w->error, STATUS_CORRUPT,
                "the table property %s is damaged; removing it may repeat one batch of records",
                name);
        } else if (w->is_leased != NULL && !w->is_leased(w->lease)) {
            w->status = error_set(&w->error, STATUS_UNAVAILABLE,
                                  "the shard's lease was not renewed in time");
            w->is_uncertain |= a->is_sent;
        } else if (!iceberg_writer_fits(w->writer, &a->table)) {
            w->status =
                error_set(&w->error, STATUS_STALE,
                          "the table was altered or replaced while files were written for it");
            w->is_uncertain |= a->is_sent;
        } else {
            a->windows[a->count++] = w;
            a->adds_mark |= state == MARK_MISSING;
        }
    }
}

/* NO_MEMORY. */
static enum status change_marks(const struct commit_attempt *a, struct arena *arena,
                                struct table_change *change)
{
    size_t most = a->count + (a->table.properties == NULL ? 0 : a->table.properties->count),
           count = 0;
    struct table_mark *marks = arena_take(arena, most * sizeof(*marks));
    struct table_property *properties = arena_take(arena, (most + 2) * sizeof(*properties));
    if (marks == NULL || properties == NULL) {
        return STATUS_NO_MEMORY;
    }
    for (; count < a->count; count++) {
        marks[count] = a->windows[count]->mark;
        marks[count].sequence_number = (uint64_t)change->snapshot->sequence_number;
    }
    if (a->adds_mark) {
        NODE_FOR_EACH(property, a->table.properties)
        {
            bool is_other = mark_read(property, &marks[count]);
            for (size_t i = 0; i < a->count && is_other; i++) {
                is_other = memcmp(&marks[i], &marks[count], offsetof(struct table_mark, tag)) != 0;
            }
            count += is_other;
        }
        count = a->count +
                a->commit->find_obsolete(a->commit->context, marks + a->count, count - a->count);
    }
    for (size_t i = 0; i < count; i++) {
        char *name = arena_take(arena, MARK_TEXT_BYTES),
             *value = arena_take(arena, MARK_TEXT_BYTES);
        if (name == NULL || value == NULL) {
            return STATUS_NO_MEMORY;
        }
        mark_write_name(&marks[i], name);
        mark_write_value(&marks[i], value);
        properties[i] = (struct table_property){name, i < a->count ? value : NULL};
    }
    if (iceberg_writer_has_position_deletes(a->windows[0]->writer) &&
        iceberg_text(a->table.properties, ICEBERG_DELETES_PROPERTY).size == 0) {
        properties[count++] = (struct table_property){ICEBERG_DELETES_PROPERTY, "position"};
    }
    if (iceberg_writer_has_position_deletes(a->windows[0]->writer) &&
        (a->table.current == NULL ||
         iceberg_text(a->table.properties, ICEBERG_DELETES_PROPERTY).size == 0)) {
        struct bytes now = arena_format(arena, "%" PRIu64, clock_unix_ms());
        if (now.data == NULL) {
            return STATUS_NO_MEMORY;
        }
        properties[count++] =
            (struct table_property){UPKEEP_PURGED_PROPERTY, (const char *)now.data};
    }
    change->properties = properties;
    change->property_count = count;
    return STATUS_OK;
}

/* An equality delete reaches only rows with a lower sequence number, and two shards may have the same
 * key. So each window then gets a number of its own, and the snapshot the last of them. */
static enum status write_manifests(struct commit_attempt *a,
                                   const struct iceberg_files *const *files,
                                   struct iceberg_list *list, struct iceberg_snapshot *snapshot,
                                   struct error *error)
{
    struct storage storage = a->commit->catalog->storage;
    storage.written = &a->written;
    const struct iceberg_io io = storage_io(&storage);
    const struct iceberg_writer *writer = a->windows[0]->writer;
    size_t step = a->commit->has_unique_keys ? 1 : a->count;
    const struct iceberg_snapshot *head = a->table.current;
    enum status status = STATUS_OK;
    if (head != NULL) {
        status = iceberg_list_read(list, head->manifest_list, &io, error);
        status = status == STATUS_OK ? iceberg_list_count(list, head, &io, error) : status;
    }
    bool by_position = iceberg_writer_has_position_deletes(writer);
    if (status == STATUS_OK && by_position) {
        const struct iceberg_upsert upsert = {.table = &a->table,
                                              .snapshot = snapshot,
                                              .files = files,
                                              .count = a->count,
                                              .cache = a->commit->cache,
                                              .may_rewrite = a->may_rewrite,
                                              .io = &io};
        snapshot->sequence_number++;
        status = iceberg_list_upsert(list, writer, &upsert, error);
    }
    for (size_t i = 0; !by_position && i < a->count && status == STATUS_OK; i += step) {
        snapshot->sequence_number++;
        status = i == 0 ? iceberg_list_merge(list, writer, snapshot, &io, error) : STATUS_OK;
        status = status == STATUS_OK
                     ? iceberg_list_add(list, writer, snapshot, files + i, step, &io, error)
                     : status;
    }
    return status == STATUS_OK ? iceberg_list_write(list, writer, snapshot, &io, error) : status;
}

static enum status commit_chosen(struct commit_attempt *a, struct iceberg_metadata *out,
                                 struct error *error)
{
    AUTO(arena_release) struct arena arena = {0};
    AUTO(iceberg_list_release) struct iceberg_list list = {0};
    AUTO(json_release) struct json summary = {.compact = true};
    const struct iceberg_metadata *table = &a->table;
    struct iceberg_snapshot snapshot = {.id = (int64_t)(random_u64() >> 1 | 1),
                                        .parent_id = table->current == NULL ? ICEBERG_NONE
                                                                            : table->current->id,
                                        .sequence_number = table->last_sequence_number};
    const struct iceberg_files **files = (const struct iceberg_files **)arena_take(
        &arena, a->count * sizeof(struct iceberg_files *));
    a->is_sent = false;
    if (files == NULL) {
        return error_set(error, STATUS_NO_MEMORY, "out of memory");
    }
    for (size_t i = 0; i < a->count; i++) {
        files[i] = a->windows[i]->files;
    }
    enum status status = write_manifests(a, files, &list, &snapshot, error);
    if (status != STATUS_OK) {
        return status;
    }
    json_object_begin(&summary, NULL);
    iceberg_list_summarize(&list, a->windows[0]->writer, &snapshot, &summary);
    json_string(&summary, "engine-name", "weir");
    json_object_end(&summary);
    struct table_change change = {.snapshot = &snapshot, .summary = buf_bytes(&summary.out)};
    if (summary.failed || change_marks(a, &arena, &change) != STATUS_OK) {
        return error_set(error, STATUS_NO_MEMORY, "out of memory");
    }
    snapshot.timestamp_ms = (int64_t)max_u64(clock_unix_ms(), (uint64_t)table->last_updated_ms + 1);
    a->is_sent = true;
    a->commit->manifests = list.count;
    return catalog_commit(a->commit->catalog, table, &change, out, error);
}

/* After an attempt has failed, the marks tell what became of it. True: the head has moved, so that the
 * attempt cannot succeed later, and another one is worthwhile. */
static bool review_failure(struct commit_attempt *a, enum status failure)
{
    const struct catalog *catalog = a->commit->catalog;
    int64_t sequence_number = a->table.last_sequence_number;
    bool is_loaded = catalog_load(catalog, &a->table, &(struct error){0}) == STATUS_OK;
    if (is_loaded) {
        choose_windows(a);
    }
    bool has_moved = is_loaded && a->table.current != NULL &&
                     a->table.current->sequence_number > sequence_number;
    bool is_void =
        !a->is_sent || (is_loaded && a->count > 0 &&
                        (has_moved || failure == STATUS_DENIED || failure == STATUS_INVALID));
    if (is_void) {
        storage_discard(&catalog->storage, &a->written);
    }
    a->written.size = 0;
    for (size_t i = 0; i < a->count; i++) {
        a->windows[i]->is_uncertain |= !is_void;
    }
    return has_moved;
}

/* The result of the windows that are still undecided. */
static enum status commit_with_retries(struct commit_attempt *a, struct error *error)
{
    const struct catalog *catalog = a->commit->catalog;
    for (unsigned attempts = 1;; attempts++) {
        AUTO(iceberg_metadata_release) struct iceberg_metadata committed = {0};
        uint64_t started_ms = clock_steady_ms();
        enum status status = catalog_load(catalog, &a->table, error);
        if (status != STATUS_OK) {
            return status;
        }
        choose_windows(a);
        if (a->count == 0) {
            return STATUS_OK;
        }
        status = commit_chosen(a, &committed, error);
        if (status == STATUS_OK) {
            a->commit->snapshots = committed.snapshot_count;
            status =
                expire_snapshots(catalog, &committed, EXPIRE_BATCH_MIN, a->commit->backlog, error);
            if (status != STATUS_OK && status != STATUS_STALE) { /* the next commit tries again */
                trace(TRACE_WARNING, "delivery", "cannot expire snapshots of %s: %s",
                      catalog->table, error->text);
            }
            return STATUS_OK;
        }
        uint64_t took_ms = clock_steady_ms() - started_ms;
        bool is_conflict = review_failure(a, status) || status == STATUS_STALE;
        /* A file that cannot be rewritten may stay as it is. */
        is_conflict |= status == STATUS_UNSUPPORTED && a->may_rewrite;
        a->may_rewrite &= status != STATUS_UNSUPPORTED && attempts < REWRITING_ATTEMPTS;
        if (!is_conflict || a->count == 0 || attempts == COMMIT_ATTEMPTS ||
            status == STATUS_DENIED) {
            return status == STATUS_STALE ? STATUS_BUSY : status;
        }
        clock_sleep_ms(random_u64() % min_u64(2 * took_ms + attempts, CONFLICT_PAUSE_MS_MAX));
    }
}

void commit_run(struct commit *commit)
{
    AUTO(commit_attempt_release)
    struct commit_attempt a = {.commit = commit, .may_rewrite = commit->has_unique_keys};
    struct error error = {0};
    size_t count = 0;
    for (struct commit_window *w = commit->windows; w != NULL; w = w->next) {
        w->status = STATUS_UNDECIDED;
        count++;
    }
    a.windows = (struct commit_window **)calloc(count + 1, sizeof(struct commit_window *));
    enum status status = a.windows == NULL ? error_set(&error, STATUS_NO_MEMORY, "out of memory")
                                           : commit_with_retries(&a, &error);
    for (struct commit_window *w = commit->windows; w != NULL; w = w->next) {
        if (w->status == STATUS_UNDECIDED) {
            w->status = status;
            w->error = error;
        }
    }
}
