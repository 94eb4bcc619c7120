#include "apps/delivery/iceberg/writer.h"

#include <stdlib.h>

#include "apps/delivery/iceberg/manifest.h"
#include "lib/record/change.h"
#include "lib/record/names.h"

/* A commit may have to read all keys. Nobody has chosen that for a larger table that Weir finds. */
enum { FOUND_ROWS_MAX = 100 * 1000 * 1000 };

static enum status prepare_data(struct iceberg_writer *w, const struct iceberg_metadata *table,
                                const struct column_options *options, struct error *error)
{
    struct iceberg_layout *data = &w->of[ICEBERG_DATA];
    const struct columns *columns = &data->columns;
    enum status status =
        schema_read(table->schema, (struct schema_choice){0}, options, &data->columns, error);
    if (status != STATUS_OK) {
        return status;
    }
    for (size_t i = 1; i < columns->total; i++) {
        w->has_required |= columns->all[i]->is_required;
    }
    const struct column *deleted = column_find(columns->all[0], bytes_of_string(CHANGE_DELETED));
    const struct schema_choice input = {.extra = deleted == NULL ? CHANGE_DELETED : NULL};
    status = schema_read(table->schema, input, options, &w->input, error);
    status = status == STATUS_OK
                 ? partition_spec_read(table->spec, columns, &w->arena, &data->spec, error)
                 : status;
    return status == STATUS_OK ? manifest_prepare(data, &w->arena) : status;
}

static bool key_determines_partition(const struct iceberg_writer *w)
{
    const struct iceberg_layout *data = &w->of[ICEBERG_DATA];
    for (size_t i = 0; i < data->spec.count; i++) {
        const struct column *source = data->spec.fields[i].source;
        if (source == NULL || source->parent->number != 0 ||
            !schema_is_key(&w->keys, (size_t)(source - data->columns.column))) {
            return false;
        }
    }
    return true;
}

/* As ICEBERG_DELETES_PROPERTY says. */
static struct bytes kind_of_deletes(const struct iceberg_metadata *table)
{
    struct bytes chosen = iceberg_text(table->properties, ICEBERG_DELETES_PROPERTY),
                 format = iceberg_text(table->properties, "write.format.default");
    const struct node *summary =
        table->current == NULL ? NULL : node_get(table->current->node, "summary");
    bool by_position = (format.size == 0 || names_match(format, bytes_of_string("parquet"))) &&
                       iceberg_integer(summary, "total-records", 0) <= FOUND_ROWS_MAX;
    NODE_FOR_EACH(property, table->properties)
    {
        size_t size = strlen(ICEBERG_MARK_PREFIX);
        by_position &= property->name.size < size ||
                       memcmp(property->name.data, ICEBERG_MARK_PREFIX, size) != 0;
    }
    return chosen.size > 0 ? chosen : bytes_of_string(by_position ? "position" : "equality");
}

static bool wants_position_deletes(const struct iceberg_metadata *table)
{
    return names_match(kind_of_deletes(table), bytes_of_string("position"));
}

static enum status position_columns(struct columns *out, struct error *error)
{
    enum status status = columns_parse("file_path string, pos bigint", out, error);
    for (size_t i = 0; i < out->count; i++) {
        out->column[i].field_id = i == 0 ? POSITION_URI : POSITION_ROW;
        out->column[i].has_field_id = out->column[i].is_required = true;
    }
    return status;
}

static enum status prepare_deletes(struct iceberg_writer *w, const struct iceberg_metadata *table,
                                   const struct iceberg_options *options, struct error *error)
{
    struct iceberg_layout *deletes = &w->of[ICEBERG_DELETES];
    enum status status =
        schema_find_keys(&w->of[ICEBERG_DATA].columns, options->unique_keys, &w->keys, error);
    if (status != STATUS_OK || w->keys.count == 0) {
        return status;
    }
    w->deletes = wants_position_deletes(table)                           ? DELETES_BY_POSITION
                 : table->spec_count == 1 && key_determines_partition(w) ? DELETES_BY_PARTITION
                                                                         : DELETES_GLOBAL;
    if (w->deletes != DELETES_BY_POSITION &&
        !names_match(kind_of_deletes(table), bytes_of_string("equality"))) {
        return error_set(error, STATUS_INVALID,
                         "the table's property " ICEBERG_DELETES_PROPERTY
                         " must be position or equality");
    }
    if (w->deletes == DELETES_GLOBAL && table->unpartitioned_spec_id == ICEBERG_NONE) {
        return error_set(
            error, STATUS_NOT_FOUND,
            "the table has no partition spec without fields, which deletions by key need");
    }
    w->is_key = arena_take(&w->arena, w->input.count * sizeof(*w->is_key));
    if (w->is_key == NULL) {
        return STATUS_NO_MEMORY;
    }
    for (size_t i = 0; i < w->keys.count; i++) {
        w->is_key[w->keys.at[i]] = true;
    }
    deletes->content = ICEBERG_DELETES;
    deletes->spec = w->deletes != DELETES_GLOBAL
                        ? w->of[ICEBERG_DATA].spec
                        : (struct partition_spec){.id = table->unpartitioned_spec_id,
                                                  .text = bytes_of_string("[]")};
    const struct schema_choice keys = {.only = &w->keys};
    status = schema_read(table->schema, keys, &options->columns, &w->key_columns, error);
    if (status == STATUS_OK) {
        status =
            w->deletes == DELETES_BY_POSITION
                ? position_columns(&deletes->columns, error)
                : schema_read(table->schema, keys, &options->columns, &deletes->columns, error);
    }
    return status == STATUS_OK ? manifest_prepare(deletes, &w->arena) : status;
}

enum status iceberg_writer_new(const struct iceberg_metadata *table,
                               const struct iceberg_options *options, struct iceberg_writer **out,
                               struct error *error)
{
    struct iceberg_writer *w = calloc(1, sizeof(*w));
    if (w == NULL) {
        return iceberg_result(STATUS_NO_MEMORY, error);
    }
    w->uuid = (const char *)arena_copy(&w->arena, bytes_of_string(table->uuid)).data;
    w->data_path = (const char *)arena_copy(&w->arena, bytes_of_string(table->data_path)).data;
    w->metadata_path =
        (const char *)arena_copy(&w->arena, bytes_of_string(table->metadata_path)).data;
    w->schema = arena_copy(&w->arena, table->schema->source);
    w->schema_id = table->schema_id;
    w->codec = options->codec;
    enum status status =
        w->arena.failed ? STATUS_NO_MEMORY : prepare_data(w, table, &options->columns, error);
    status = status == STATUS_OK ? prepare_deletes(w, table, options, error) : status;
    if (status == STATUS_OK) {
        *out = w;
    } else {
        iceberg_writer_free(w);
    }
    return iceberg_result(status, error);
}

void iceberg_writer_free(struct iceberg_writer *w)
{
    if (w != NULL) {
        columns_release(&w->of[ICEBERG_DATA].columns);
        columns_release(&w->of[ICEBERG_DELETES].columns);
        columns_release(&w->input);
        columns_release(&w->key_columns);
        arena_release(&w->arena);
        free(w);
    }
}

bool iceberg_writer_fits(const struct iceberg_writer *w, const struct iceberg_metadata *table)
{
    return strcmp(w->uuid, table->uuid) == 0 && strcmp(w->data_path, table->data_path) == 0 &&
           strcmp(w->metadata_path, table->metadata_path) == 0 &&
           w->schema_id == table->schema_id && w->of[ICEBERG_DATA].spec.id == table->spec_id &&
           (w->deletes == DELETES_NONE ||
            (w->deletes == DELETES_BY_POSITION) == wants_position_deletes(table)) &&
           (w->deletes != DELETES_BY_PARTITION || table->spec_count == 1) &&
           (w->deletes != DELETES_GLOBAL ||
            w->of[ICEBERG_DELETES].spec.id == table->unpartitioned_spec_id);
}

bool iceberg_writer_has_position_deletes(const struct iceberg_writer *w)
{
    return w->deletes == DELETES_BY_POSITION;
}

void iceberg_random_uuid(const struct iceberg_io *io, char out[UUID_TEXT_BYTES])
{
    uint8_t noise[UUID_BYTES];
    io->random(io->context, noise, sizeof(noise));
    uuid_write_random(noise, out);
}
