/* Snapshots expire from the old end of main's history, whoever wrote them. Sparing those of other writers
 * would cut them off from the history, and other engines take such snapshots for rolled back ones,
 * whose data files they may delete. */
#include "apps/delivery/catalog/expire.h"

#include <stdio.h>
#include <strings.h>

#include "apps/delivery/iceberg/list.h"
#include "base/array.h"
#include "base/cleanup.h"
#include "base/clock.h"

/* Searches backwards from `near`, as a parent is usually just before its child. NULL: there is none. */
static const struct iceberg_snapshot *find_snapshot(const struct iceberg_metadata *table,
                                                    int64_t id, const struct iceberg_snapshot *near)
{
    size_t count = table->snapshot_count,
           from = near == NULL ? 0 : (size_t)(near - table->snapshots);
    for (size_t i = 1; i <= count; i++) {
        const struct iceberg_snapshot *one = &table->snapshots[(from + count - i) % count];
        if (one->id == id) {
            return one;
        }
    }
    return NULL;
}

static const struct iceberg_snapshot *find_parent(const struct iceberg_metadata *table,
                                                  const struct iceberg_snapshot *child)
{
    const struct iceberg_snapshot *parent = find_snapshot(table, child->parent_id, child);
    return parent != NULL && parent->sequence_number < child->sequence_number ? parent : NULL;
}

static bool has_property(const struct iceberg_metadata *table, const char *name, const char *value)
{
    struct bytes text = iceberg_text(table->properties, name);
    return text.size == strlen(value) &&
           strncasecmp((const char *)text.data, value, text.size) == 0;
}

/* A tag keeps its snapshot, and a branch other than main also its history since it left main. */
static void keep_referenced(const struct iceberg_metadata *table, const bool *is_in_main,
                            bool *is_kept)
{
    const struct node *refs = node_get(table->root, "refs");
    NODE_FOR_EACH(ref, refs)
    {
        bool is_tag = bytes_equal(iceberg_text(ref, "type"), bytes_of_string("tag"));
        const struct iceberg_snapshot *at =
            find_snapshot(table, iceberg_integer(ref, "snapshot-id", ICEBERG_NONE), NULL);
        while (at != NULL) {
            is_kept[at - table->snapshots] = true;
            at = is_tag || is_in_main[at - table->snapshots] ? NULL : find_parent(table, at);
        }
    }
}

static int by_sequence_number(const void *a, const void *b)
{
    const struct iceberg_snapshot *x = a, *y = b;
    return (x->sequence_number > y->sequence_number) - (x->sequence_number < y->sequence_number);
}

bool expire_is_on(const struct iceberg_metadata *table)
{
    return table->current != NULL && has_property(table, CATALOG_EXPIRE_PROPERTY, "true") &&
           !has_property(table, "gc.enabled", "false");
}

size_t expire_choose(const struct iceberg_metadata *table, int64_t now_ms,
                     int64_t out[EXPIRE_BATCH_MAX])
{
    if (!expire_is_on(table)) {
        return 0;
    }
    AUTO(free_pointer) bool *is_in_main = calloc(table->snapshot_count, sizeof(bool));
    AUTO(free_pointer) bool *is_kept = calloc(table->snapshot_count, sizeof(bool));
    AUTO(free_pointer) struct iceberg_snapshot *old = calloc(table->snapshot_count, sizeof(*old));
    if (is_in_main == NULL || is_kept == NULL || old == NULL) {
        return 0;
    }
    const struct node *branch = node_get(node_get(table->root, "refs"), "main");
    int64_t kept = iceberg_integer(table->properties, "history.expire.min-snapshots-to-keep", -1);
    int64_t age_ms = iceberg_integer(table->properties, "history.expire.max-snapshot-age-ms", -1);
    kept = iceberg_integer(branch, "min-snapshots-to-keep", kept);
    age_ms = iceberg_integer(branch, "max-snapshot-age-ms", age_ms);
    int64_t first_kept = table->current->sequence_number, depth = 0, replaced_ms = now_ms;
    for (const struct iceberg_snapshot *at = table->current; at != NULL;
         at = find_parent(table, at)) {
        is_in_main[at - table->snapshots] = true;
        bool is_young = age_ms >= 0 ? at->timestamp_ms > now_ms - age_ms
                                    : at->timestamp_ms > now_ms - EXPIRE_AGE_DEFAULT_MS &&
                                          depth < EXPIRE_YOUNG_MAX;
        bool is_counted =
            kept >= 0 ? depth < kept
                      : depth < EXPIRE_KEPT_DEFAULT && replaced_ms > now_ms - EXPIRE_REPLACED_MS;
        if (is_counted || is_young) {
            first_kept = at->sequence_number;
        }
        replaced_ms = at->timestamp_ms;
        depth++;
    }
    keep_referenced(table, is_in_main, is_kept);
    size_t count = 0;
    for (size_t i = 0; i < table->snapshot_count; i++) {
        const struct iceberg_snapshot *one = &table->snapshots[i];
        bool is_staged =
            !is_in_main[i] && node_get(node_get(one->node, "summary"), "wap.id") != NULL;
        if (one->sequence_number < first_kept && !is_kept[i] && !is_staged) {
            old[count++] = *one;
        }
    }
    array_sort(old, count, sizeof(*old), by_sequence_number);
    count = count < EXPIRE_BATCH_MAX ? count : EXPIRE_BATCH_MAX;
    for (size_t i = 0; i < count; i++) {
        out[i] = old[i].id;
    }
    return count;
}

/* ---- files ---- */

struct file_uses {
    struct file_use {
        const char *uri;
        bool is_needed, is_list;
    } * items;
    size_t count, capacity;
    struct arena arena;
    bool has_removals; /* one of the manifests records that files were removed */
};

static void file_uses_release(struct file_uses *uses)
{
    free(uses->items);
    arena_release(&uses->arena);
}

/* Writers differ in how they spell a URI's beginning, and the last part is unique by itself. */
static int compare_file_names(const struct file_use *x, const struct file_use *y)
{
    const char *a = strrchr(x->uri, '/'), *b = strrchr(y->uri, '/');
    return strcmp(a == NULL ? x->uri : a + 1, b == NULL ? y->uri : b + 1);
}

static int by_name_needed_first(const void *a, const void *b)
{
    const struct file_use *x = a, *y = b;
    int order = compare_file_names(x, y);
    return order != 0 ? order : y->is_needed - x->is_needed;
}

static void sort_uses(struct file_uses *uses)
{
    array_sort(uses->items, uses->count, sizeof(*uses->items), by_name_needed_first);
}

/* In sorted uses: the first one of its file. */
static bool is_first_use(const struct file_uses *uses, size_t i)
{
    return i == 0 || compare_file_names(&uses->items[i - 1], &uses->items[i]) != 0;
}

static bool may_succeed_later(enum status status)
{
    return status == STATUS_UNAVAILABLE || status == STATUS_CANCELLED || status == STATUS_NO_MEMORY;
}

static enum status add_uses(const struct catalog *catalog, const char *list_uri, bool is_needed,
                            struct file_uses *uses, struct error *error)
{
    AUTO(iceberg_list_release) struct iceberg_list list = {0};
    struct storage storage = catalog->storage;
    const struct iceberg_io io = storage_io(&storage);
    enum status status = iceberg_list_read(&list, list_uri, &io, error);
    for (size_t i = 0; i <= list.count && status == STATUS_OK; i++) {
        struct bytes uri = arena_copy(
            &uses->arena, bytes_of_string(i < list.count ? list.manifests[i].uri : list_uri));
        if (uri.data == NULL || !ARRAY_ROOM(uses->items, uses->count, uses->capacity)) {
            return error_set(error, STATUS_NO_MEMORY, "out of memory");
        }
        uses->items[uses->count++] =
            (struct file_use){(const char *)uri.data, is_needed, i == list.count};
        uses->has_removals |= i < list.count && list.manifests[i].files[ICEBERG_DELETED] > 0;
    }
    return status;
}

static bool is_own_avro_file(const struct iceberg_metadata *table, const char *uri)
{
    size_t length = strlen(table->metadata_path);
    const char *extension = strrchr(uri, '.');
    return strncmp(uri, table->metadata_path, length) == 0 && uri[length] == '/' &&
           extension != NULL && strcmp(extension, ".avro") == 0;
}

/* Sorted. A snapshot of the backlog that `table` still has counts as needed. */
static enum status find_uses(const struct catalog *catalog, const struct iceberg_metadata *table,
                             const struct expire_backlog *backlog, struct file_uses *uses,
                             struct error *error)
{
    enum status status = STATUS_OK;
    /* A snapshot's manifests are new or its parent's, so a later one with a parent needs no look. */
    for (size_t i = 0; i < table->snapshot_count && status == STATUS_OK; i++) {
        const struct iceberg_snapshot *kept = &table->snapshots[i];
        if (kept->sequence_number <= backlog->last_sequence_number ||
            find_parent(table, kept) == NULL) {
            status = add_uses(catalog, kept->manifest_list, true, uses, error);
        }
    }
    for (size_t at = 0; at < backlog->lists.size && status == STATUS_OK;) {
        const char *uri = (const char *)backlog->lists.data + at;
        status = add_uses(catalog, uri, false, uses, error);
        if (!may_succeed_later(status)) {
            status = STATUS_OK; /* another writer or an earlier attempt may have deleted the list */
        }
        at += strlen(uri) + 1;
    }
    sort_uses(uses);
    return status;
}

/* ---- data files and delete files ---- */

static enum status add_candidate(void *context, struct bytes uri)
{
    struct file_uses *files = context;
    uri = arena_copy(&files->arena, uri);
    if (uri.data == NULL || !ARRAY_ROOM(files->items, files->count, files->capacity)) {
        return STATUS_NO_MEMORY;
    }
    files->items[files->count++] = (struct file_use){.uri = (const char *)uri.data};
    return STATUS_OK;
}

static enum status spare_candidate(void *context, struct bytes uri)
{
    struct file_uses *files = context;
    AUTO(free_pointer) char *text = strndup((const char *)uri.data, uri.size);
    const struct file_use use = {.uri = text};
    if (text == NULL) {
        return STATUS_NO_MEMORY;
    }
    ARRAY_SEARCH(size_t, at, files->count, compare_file_names(&files->items[at], &use) < 0);
    if (at < files->count && compare_file_names(&files->items[at], &use) == 0) {
        files->items[at].is_needed = true;
    }
    return STATUS_OK;
}

/* A snapshot's files are its parent's or new ones. Only another engine can add an old file again, for
 * example by a cherry-pick, so all of its snapshots are read too. */
static enum status spare_needed_files(const struct catalog *catalog,
                                      const struct iceberg_metadata *table, struct file_uses *uses,
                                      struct file_uses *files, struct error *error)
{
    struct storage storage = catalog->storage;
    const struct iceberg_io io = storage_io(&storage);
    enum status status = STATUS_OK;
    for (size_t i = 0; i < table->snapshot_count && status == STATUS_OK; i++) {
        const struct iceberg_snapshot *kept = &table->snapshots[i];
        if (!bytes_equal(iceberg_text(node_get(kept->node, "summary"), "engine-name"),
                         bytes_of_string("weir"))) {
            status = add_uses(catalog, kept->manifest_list, true, uses, error);
        }
    }
    sort_uses(uses);
    for (size_t i = 0; i < uses->count && status == STATUS_OK; i++) {
        const struct file_use *use = &uses->items[i];
        if (use->is_needed && !use->is_list && is_first_use(uses, i)) {
            status = iceberg_manifest_files(use->uri, false, &io, spare_candidate, files, error);
        }
    }
    return status;
}

/* Those of Weir's own manifests that go, unless a manifest that stays has them. `uses` stays sorted. */
static enum status delete_unused_files(const struct catalog *catalog,
                                       const struct iceberg_metadata *table, struct file_uses *uses,
                                       struct error *error)
{
    AUTO(file_uses_release) struct file_uses files = {0};
    struct storage storage = catalog->storage;
    const struct iceberg_io io = storage_io(&storage);
    enum status status = STATUS_OK;
    for (size_t i = 0; i < uses->count && !may_succeed_later(status); i++) {
        const struct file_use *use = &uses->items[i];
        if (!use->is_needed && !use->is_list && is_first_use(uses, i) &&
            is_own_avro_file(table, use->uri)) { /* an earlier attempt may have deleted it */
            status = iceberg_manifest_files(use->uri, true, &io, add_candidate, &files, error);
        }
    }
    if (may_succeed_later(status) || files.count == 0) {
        return may_succeed_later(status) ? status : STATUS_OK;
    }
    sort_uses(&files);
    status = spare_needed_files(catalog, table, uses, &files, error);
    size_t length = strlen(table->data_path);
    for (size_t i = 0; i < files.count && status == STATUS_OK; i++) {
        const char *uri = files.items[i].uri;
        if (!files.items[i].is_needed && is_first_use(&files, i) &&
            strncmp(uri, table->data_path, length) == 0 && uri[length] == '/' &&
            !storage_delete(&catalog->storage, uri)) {
            status = error_set(error, STATUS_UNAVAILABLE, "cannot delete %s", uri);
        }
    }
    return status;
}

/* ---- an expiry ---- */

/* Deletes either the lists or the manifests. False: some are left. */
static bool delete_unused(const struct catalog *catalog, const struct iceberg_metadata *table,
                          const struct file_uses *uses, bool of_lists)
{
    for (size_t i = 0; i < uses->count; i++) {
        const struct file_use *use = &uses->items[i];
        if (!use->is_needed && use->is_list == of_lists && is_first_use(uses, i) &&
            is_own_avro_file(table, use->uri) && !storage_delete(&catalog->storage, use->uri)) {
            return false;
        }
    }
    return true;
}

void expire_backlog_release(struct expire_backlog *backlog)
{
    buf_release(&backlog->lists);
    *backlog = (struct expire_backlog){0};
}

static void extend_backlog(struct expire_backlog *backlog, const struct iceberg_metadata *table,
                           const struct table_change *change)
{
    if (backlog->attempts == EXPIRE_ATTEMPTS || strcmp(backlog->uuid, table->uuid) != 0) {
        expire_backlog_release(backlog);
        (void)snprintf(backlog->uuid, sizeof(backlog->uuid), "%s", table->uuid);
    }
    backlog->attempts++;
    for (size_t i = 0; i < change->expired_count; i++) {
        const struct iceberg_snapshot *one = find_snapshot(table, change->expired[i], NULL);
        struct buf *lists = &backlog->lists;
        size_t size = strlen(one->manifest_list) + 1;
        if (lists->size == 0 ||
            memmem(lists->data, lists->size, one->manifest_list, size) == NULL) {
            status_ignore(buf_append(lists, one->manifest_list, size), "at worst an orphan");
        }
        bool has_child = false;
        for (size_t k = 0; k < table->snapshot_count && !has_child; k++) {
            has_child = table->snapshots[k].parent_id == one->id;
        }
        backlog->has_leaf |= !has_child;
        if (one->sequence_number > backlog->last_sequence_number) {
            backlog->last_sequence_number = one->sequence_number;
        }
    }
}

enum status expire_snapshots(const struct catalog *catalog, const struct iceberg_metadata *table,
                             size_t least, struct expire_backlog *backlog, struct error *error)
{
    AUTO(iceberg_metadata_release) struct iceberg_metadata after = {0};
    AUTO(file_uses_release) struct file_uses uses = {0};
    int64_t ids[EXPIRE_BATCH_MAX];
    const struct table_change change = {
        .expired = ids, .expired_count = expire_choose(table, (int64_t)clock_unix_ms(), ids)};
    if (change.expired_count < least || !expire_is_on(table) ||
        change.expired_count + backlog->lists.size == 0) {
        return STATUS_OK;
    }
    extend_backlog(backlog, table, &change); /* a commit that fails may have been applied */
    enum status status = STATUS_OK;
    if (change.expired_count > 0) {
        status = catalog_commit(catalog, table, &change, &after, error);
        table = &after;
    }
    if (status != STATUS_OK || table->current == NULL) {
        return status;
    }
    status = find_uses(catalog, table, backlog, &uses, error);
    if (status == STATUS_OK && (uses.has_removals || backlog->has_leaf)) {
        status = delete_unused_files(catalog, table, &uses, error);
    }
    /* The lists go last, because the next attempt finds the manifests through them. */
    if (status == STATUS_OK && delete_unused(catalog, table, &uses, false) &&
        delete_unused(catalog, table, &uses, true)) {
        expire_backlog_release(backlog);
    }
    return status;
}
