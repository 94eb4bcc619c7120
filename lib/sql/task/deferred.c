#include "lib/sql/task/deferred.h"

#include "lib/sql/operator/archive.h"

static const char *copy_name(struct arena *arena, struct bytes name)
{
    return (const char *)arena_copy(arena, name).data;
}

static struct deferred_error *append(struct deferred_errors *list)
{
    struct deferred_error *error = arena_take(&list->arena, sizeof(*error));
    if (error) {
        *(list->last ? &list->last->next : &list->first) = error;
        list->last = error;
        list->count++;
    }
    return error;
}

void deferred_add(struct deferred_errors *list, const struct error_row *row, uint64_t copies)
{
    struct arena *arena = &list->arena;
    struct deferred_error *error = list->counted;
    if (arena->failed) {
        return;
    }
    while (error && strcmp(error->row.name, row->name) != 0) {
        error = error->next;
    }
    if (error) {
        error->copies += copies;
        return;
    }
    bool is_full = arena->taken > DEFERRED_BYTES_MAX;
    error = append(list);
    if (!error) {
        return;
    }
    error->copies = copies;
    error->row = (struct error_row){
        .data_time = row->data_time,
        .name = copy_name(arena, bytes_of_string(row->name)),
        .pump = "",
        .message = bytes_of_string("the update causes too many errors to keep their details")};
    if (is_full) {
        list->counted = list->counted ? list->counted : error;
        return;
    }
    error->row.pump = copy_name(arena, bytes_of_string(row->pump));
    error->row.message = arena_copy(arena, row->message);
    error->row.data = row->data.data ? arena_copy(arena, row->data) : row->data;
}

static struct bytes persist_text(struct archive *archive, struct arena *arena, struct bytes text)
{
    bool is_null = text.data == NULL;
    archive_flag(archive, &is_null);
    if (is_null) {
        return bytes_of(NULL, 0);
    }
    archive_bytes(archive, &text);
    return archive_restores(archive) ? arena_copy(arena, text) : text;
}

static const char *persist_name(struct archive *archive, struct arena *arena, const char *name)
{
    struct bytes text = bytes_of_string(name ? name : "");
    archive_bytes(archive, &text);
    return archive_restores(archive) ? copy_name(arena, text) : name;
}

void deferred_persist(struct deferred_errors *list, struct archive *archive)
{
    struct arena *arena = &list->arena;
    struct deferred_error *error = NULL;
    uint64_t count = archive_count(archive, list->count, UINT32_MAX);
    for (uint64_t i = 0; i < count && archive_is_good(archive) && !arena->failed; i++) {
        error = archive_restores(archive) ? append(list) : error ? error->next : list->first;
        if (error) {
            error->copies = archive_count(archive, error->copies, UINT64_MAX);
            archive_integer(archive, &error->row.data_time);
            error->row.name = persist_name(archive, arena, error->row.name);
            error->row.pump = persist_name(archive, arena, error->row.pump);
            error->row.message = persist_text(archive, arena, error->row.message);
            error->row.data = persist_text(archive, arena, error->row.data);
        }
    }
    if (arena->failed) {
        archive_fail(archive, STATUS_NO_MEMORY);
    }
}
