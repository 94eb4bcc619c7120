#include "apps/delivery/iceberg/writer.h"

#include <stdlib.h>

#include "apps/delivery/iceberg/manifest.h"
#include "lib/record/change.h"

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

static enum status prepare_deletes(struct iceberg_writer *w, const struct iceberg_metadata *table,
                                   const struct iceberg_options *options, struct error *error)
{
    struct iceberg_layout *deletes = &w->of[ICEBERG_DELETES];
    enum status status =
        schema_find_keys(&w->of[ICEBERG_DATA].columns, options->unique_keys, &w->keys, error);
    if (status != STATUS_OK || w->keys.count == 0) {
        return status;
    }
    w->deletes = table->spec_count == 1 && key_determines_partition(w) ? DELETES_BY_PARTITION
                                                                       : DELETES_GLOBAL;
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
    deletes->spec = w->deletes == DELETES_BY_PARTITION
                        ? w->of[ICEBERG_DATA].spec
                        : (struct partition_spec){.id = table->unpartitioned_spec_id,
                                                  .text = bytes_of_string("[]")};
    status = schema_read(table->schema, (struct schema_choice){.only = &w->keys}, &options->columns,
                         &deletes->columns, error);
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
        arena_release(&w->arena);
        free(w);
    }
}

bool iceberg_writer_fits(const struct iceberg_writer *w, const struct iceberg_metadata *table)
{
    return strcmp(w->uuid, table->uuid) == 0 && strcmp(w->data_path, table->data_path) == 0 &&
           strcmp(w->metadata_path, table->metadata_path) == 0 &&
           w->schema_id == table->schema_id && w->of[ICEBERG_DATA].spec.id == table->spec_id &&
           (w->deletes != DELETES_BY_PARTITION || table->spec_count == 1) &&
           (w->deletes != DELETES_GLOBAL ||
            w->of[ICEBERG_DELETES].spec.id == table->unpartitioned_spec_id);
}

void iceberg_random_uuid(const struct iceberg_io *io, char out[UUID_TEXT_BYTES])
{
    uint8_t noise[UUID_BYTES];
    io->random(io->context, noise, sizeof(noise));
    uuid_write_random(noise, out);
}
