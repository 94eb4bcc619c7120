#include "apps/delivery/iceberg/list.h"

#include <inttypes.h>

#include "apps/delivery/iceberg/manifest.h"
#include "apps/delivery/iceberg/value.h"
#include "base/array.h"
#include "base/check.h"
#include "base/cleanup.h"

enum { LIST_MANIFESTS_MAX = 500000, LIST_BYTES_MAX = 256 * 1024 * 1024 };

/* clang-format off */
static const char list_schema[] = AVRO_RECORD_OF("manifest_file",
    AVRO_FIELD(500, "manifest_path", AVRO_TYPE(string)) ","
    AVRO_FIELD(501, "manifest_length", AVRO_TYPE(long)) ","
    AVRO_FIELD(502, "partition_spec_id", AVRO_TYPE(int)) ","
    AVRO_FIELD(517, "content", AVRO_TYPE(int)) ","
    AVRO_FIELD(515, "sequence_number", AVRO_TYPE(long)) ","
    AVRO_FIELD(516, "min_sequence_number", AVRO_TYPE(long)) ","
    AVRO_FIELD(503, "added_snapshot_id", AVRO_TYPE(long)) ","
    AVRO_FIELD(504, "added_files_count", AVRO_TYPE(int)) ","
    AVRO_FIELD(505, "existing_files_count", AVRO_TYPE(int)) ","
    AVRO_FIELD(506, "deleted_files_count", AVRO_TYPE(int)) ","
    AVRO_FIELD(512, "added_rows_count", AVRO_TYPE(long)) ","
    AVRO_FIELD(513, "existing_rows_count", AVRO_TYPE(long)) ","
    AVRO_FIELD(514, "deleted_rows_count", AVRO_TYPE(long)) ","
    AVRO_OPTIONAL(507, "partitions", AVRO_LIST_OF(508, AVRO_RECORD_OF("r508",
        AVRO_FIELD(509, "contains_null", AVRO_TYPE(boolean)) ","
        AVRO_OPTIONAL(518, "contains_nan", AVRO_TYPE(boolean)) ","
        AVRO_OPTIONAL(510, "lower_bound", AVRO_TYPE(bytes)) ","
        AVRO_OPTIONAL(511, "upper_bound", AVRO_TYPE(bytes))))) ","
    AVRO_OPTIONAL(519, "key_metadata", AVRO_TYPE(bytes)));
/* clang-format on */

/* The order of the counts in that schema. */
static const enum iceberg_entry_status counted[ICEBERG_STATUSES] = {ICEBERG_ADDED, ICEBERG_EXISTING,
                                                                    ICEBERG_DELETED};

void iceberg_list_release(struct iceberg_list *list)
{
    free(list->manifests);
    arena_release(&list->arena);
    *list = (struct iceberg_list){0};
}

/* ---- reading, by the field IDs above ---- */

static struct bytes copy_field(struct arena *arena, const struct avro_value *record, int64_t id)
{
    const struct avro_value *field = avro_field(record, id);
    return field == NULL ? (struct bytes){0} : arena_copy(arena, field->bytes);
}

static void read_ranges(struct arena *arena, const struct avro_value *ranges,
                        struct iceberg_manifest *out)
{
    out->ranges = arena_take(arena, ranges->count * sizeof(*out->ranges));
    for (const struct avro_value *one = ranges->first; out->ranges != NULL && one != NULL;
         one = one->next) {
        struct iceberg_range *range = &out->ranges[out->range_count++];
        range->has_null = avro_number(one, 509, 1) != 0;
        range->knows_nan = avro_field(one, 518) != NULL;
        range->has_nan = avro_number(one, 518, 1) != 0;
        range->lower = copy_field(arena, one, 510);
        range->upper = copy_field(arena, one, 511);
    }
}

/* A list from before an upgrade of the table has neither content nor sequence numbers. */
static enum status read_listed(struct iceberg_list *list, const struct avro_value *record)
{
    struct iceberg_manifest m = {.uri = (const char *)copy_field(&list->arena, record, 500).data,
                                 .bytes = avro_number(record, 501, -1),
                                 .spec_id = avro_number(record, 502, -1),
                                 .content = avro_number(record, 517, ICEBERG_DATA),
                                 .sequence_number = avro_number(record, 515, 0),
                                 .min_sequence_number = avro_number(record, 516, 0),
                                 .snapshot_id = avro_number(record, 503, ICEBERG_NONE)};
    bool is_whole = m.uri != NULL && m.bytes >= 0 && m.spec_id >= 0 &&
                    m.snapshot_id != ICEBERG_NONE && m.content >= 0 && m.content < ICEBERG_CONTENTS;
    for (int i = 0; i < ICEBERG_STATUSES; i++) {
        int64_t files = avro_number(record, 504 + i, -1), rows = avro_number(record, 512 + i, -1);
        is_whole = is_whole && files >= 0 && files <= INT32_MAX && rows >= 0;
        m.files[counted[i]] = files;
        m.rows[counted[i]] = rows;
    }
    const struct avro_value *ranges = avro_field(record, 507);
    if (ranges != NULL) {
        read_ranges(&list->arena, ranges, &m);
    }
    m.key_metadata = copy_field(&list->arena, record, 519);
    if (list->arena.failed || !ARRAY_ROOM(list->manifests, list->count, list->capacity)) {
        return STATUS_NO_MEMORY;
    }
    list->manifests[list->count++] = m;
    return is_whole ? STATUS_OK : STATUS_CORRUPT;
}

enum status iceberg_list_read(struct iceberg_list *list, const char *uri,
                              const struct iceberg_io *io, struct error *error)
{
    AUTO(buf_release) struct buf file = {0};
    AUTO(avro_reader_release) struct avro_reader reader = {0};
    struct avro_value record;
    if (uri[0] == '\0') {
        return error_set(error, STATUS_UNSUPPORTED,
                         "the table's snapshot has no manifest list; rewrite its manifests");
    }
    enum status status = io->get(io->context, uri, &file, error);
    if (status != STATUS_OK) {
        return status;
    }
    status = avro_reader_open(&reader, buf_bytes(&file));
    while (status == STATUS_OK && (status = avro_reader_next(&reader, &record)) == STATUS_OK) {
        if (list->count == LIST_MANIFESTS_MAX || list->arena.taken > LIST_BYTES_MAX) {
            return error_set(error, STATUS_UNSUPPORTED,
                             "the table has more than %zu manifests; rewrite them into fewer",
                             list->count);
        }
        status = read_listed(list, &record);
    }
    return status == STATUS_NOT_FOUND ? STATUS_OK
                                      : manifest_unreadable(status, uri, &reader, error);
}

enum status iceberg_manifest_files(const char *uri, bool only_own, const struct iceberg_io *io,
                                   enum status (*each)(void *context, struct bytes uri),
                                   void *context, struct error *error)
{
    AUTO(buf_release) struct buf file = {0};
    AUTO(avro_reader_release) struct avro_reader reader = {0};
    struct avro_value entry;
    enum status status = io->get(io->context, uri, &file, error);
    if (status != STATUS_OK) {
        return status;
    }
    status = avro_reader_open(&reader, buf_bytes(&file));
    if (status == STATUS_OK && only_own && !manifest_is_own(uri, reader.schema)) {
        return STATUS_OK;
    }
    while (status == STATUS_OK && (status = avro_reader_next(&reader, &entry)) == STATUS_OK) {
        const struct avro_value *about = avro_field(&entry, ENTRY_FILE),
                                *name = about == NULL ? NULL : avro_field(about, FILE_URI);
        status = name == NULL ? STATUS_CORRUPT
                 : avro_number(&entry, ENTRY_STATUS, -1) == ICEBERG_DELETED
                     ? STATUS_OK
                     : each(context, name->bytes);
    }
    return status == STATUS_NOT_FOUND ? STATUS_OK
                                      : manifest_unreadable(status, uri, &reader, error);
}

/* ---- adding ---- */

void manifest_add_entries(struct manifest_draft *draft, const struct iceberg_entries *entries)
{
    const struct partition_spec *spec = &draft->layout->spec;
    struct reader tuples = reader_of(buf_bytes(&entries->partitions));
    avro_put_raw(&draft->avro.records, buf_bytes(&entries->encoded));
    avro_writer_count(&draft->avro, entries->files);
    draft->listed.files[ICEBERG_ADDED] += (int64_t)entries->files;
    draft->listed.rows[ICEBERG_ADDED] += (int64_t)entries->rows;
    draft->added_bytes += entries->bytes;
    for (uint64_t file = 0; file < entries->files; file++) {
        for (size_t i = 0; i < spec->count; i++) {
            value_widen(&spec->fields[i].result, value_take(&tuples), &draft->ranges[i]);
        }
    }
    CHECK(!tuples.failed && tuples.rest.size == 0);
}

enum status iceberg_list_add(struct iceberg_list *list, const struct iceberg_writer *writer,
                             const struct iceberg_snapshot *snapshot,
                             const struct iceberg_files *const *files, size_t count,
                             const struct iceberg_io *io, struct error *error)
{
    CHECK(writer->deletes <= DELETES_BY_POSITION || count <= 1);
    enum status status = STATUS_OK;
    for (enum iceberg_content content = 0; content < ICEBERG_CONTENTS && status == STATUS_OK;
         content++) {
        AUTO(manifest_draft_release)
        struct manifest_draft draft = {.writer = writer, .layout = &writer->of[content], .io = io};
        uint64_t added = 0;
        for (size_t i = 0; i < count; i++) {
            added += files[i]->of[content].files;
        }
        if (added == 0) {
            continue;
        }
        CHECK(draft.layout->content == content);
        manifest_begin(&draft, snapshot);
        for (size_t i = 0; i < count; i++) {
            manifest_add_entries(&draft, &files[i]->of[content]);
        }
        status = manifest_finish(&draft, list, error);
    }
    return iceberg_result(status, error);
}

/* ---- writing ---- */

static void put_optional_bytes(struct avro_encoder *to, struct bytes value)
{
    avro_put_long(to, value.data != NULL);
    if (value.data != NULL) {
        avro_put_bytes(to, value);
    }
}

static void put_ranges(struct avro_encoder *to, const struct iceberg_range *ranges, size_t count)
{
    if (count > 0) {
        avro_put_long(to, (int64_t)count);
    }
    for (size_t i = 0; i < count; i++) {
        avro_put_boolean(to, ranges[i].has_null);
        avro_put_long(to, ranges[i].knows_nan);
        if (ranges[i].knows_nan) {
            avro_put_boolean(to, ranges[i].has_nan);
        }
        put_optional_bytes(to, ranges[i].lower);
        put_optional_bytes(to, ranges[i].upper);
    }
    avro_put_long(to, 0);
}

static void put_listed(struct avro_encoder *to, const struct iceberg_manifest *m)
{
    avro_put_bytes(to, bytes_of_string(m->uri));
    avro_put_long(to, m->bytes);
    avro_put_long(to, m->spec_id);
    avro_put_long(to, m->content);
    avro_put_long(to, m->sequence_number);
    avro_put_long(to, m->min_sequence_number);
    avro_put_long(to, m->snapshot_id);
    for (size_t i = 0; i < ICEBERG_STATUSES; i++) {
        avro_put_long(to, m->files[counted[i]]);
    }
    for (size_t i = 0; i < ICEBERG_STATUSES; i++) {
        avro_put_long(to, m->rows[counted[i]]);
    }
    avro_put_long(to, m->ranges != NULL);
    if (m->ranges != NULL) {
        put_ranges(to, m->ranges, m->range_count);
    }
    put_optional_bytes(to, m->key_metadata);
}

enum status iceberg_list_write(struct iceberg_list *list, const struct iceberg_writer *writer,
                               struct iceberg_snapshot *snapshot, const struct iceberg_io *io,
                               struct error *error)
{
    AUTO(avro_writer_release) struct avro_writer avro = {0};
    struct arena *arena = &list->arena;
    char uuid[UUID_TEXT_BYTES];
    const struct avro_property properties[] = {
        {"snapshot-id", arena_format(arena, "%" PRId64, snapshot->id)},
        {"parent-snapshot-id", snapshot->parent_id == ICEBERG_NONE
                                   ? bytes_of_string("null")
                                   : arena_format(arena, "%" PRId64, snapshot->parent_id)},
        {"sequence-number", arena_format(arena, "%" PRId64, snapshot->sequence_number)},
        {"format-version", bytes_of_string("2")}};
    io->random(io->context, avro.marker, AVRO_MARKER_BYTES);
    avro_writer_begin(&avro, bytes_of_string(list_schema), properties,
                      sizeof(properties) / sizeof(properties[0]));
    for (size_t i = 0; i < list->count; i++) {
        put_listed(&avro.records, &list->manifests[i]);
        avro_writer_count(&avro, 1);
    }
    iceberg_random_uuid(io, uuid);
    snapshot->manifest_list = (const char *)arena_format(arena, "%s/snap-%" PRId64 "-1-%s.avro",
                                                         writer->metadata_path, snapshot->id, uuid)
                                  .data;
    if (arena->failed || avro_writer_finish(&avro) != STATUS_OK) {
        return iceberg_result(STATUS_NO_MEMORY, error);
    }
    return io->put(io->context, snapshot->manifest_list, buf_bytes(&avro.file), error);
}
