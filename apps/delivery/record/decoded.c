#include "apps/delivery/record/decoded.h"

#include "apps/delivery/record/convert.h"
#include "apps/delivery/record/origin.h"
#include "base/cleanup.h"

void decoder_release(struct decoder *d)
{
    serde_table_free(d->table);
    buf_release(&d->json);
    buf_release(&d->extended);
}

static enum status explain_undecoded(enum status status, const struct error *why,
                                     struct error *error)
{
    return status == STATUS_OK || status == STATUS_NO_MEMORY
               ? status
               : error_set(error, STATUS_CORRUPT, "The record's value cannot be read: %s",
                           why->text);
}

static enum status decode_record(struct decoder *d, const struct item *item, struct bytes record,
                                 struct error *error)
{
    struct error why;
    if (d->table == NULL) {
        d->table = serde_table_new(d->group->writers, d->columns, d->documents);
        status_ignore(metadata_parse(d->group->metadata, &d->metadata, NULL),
                      "spec_check() has parsed it");
    }
    return d->table == NULL
               ? STATUS_NO_MEMORY
               : explain_undecoded(serde_table_read(d->table, item->writer, record, &why), &why,
                                   error);
}

/* A redriven record may have no origin. */
static enum status add_metadata(const struct metadata_columns *columns, const struct group *group,
                                const struct item *item, struct bytes json, struct buf *out,
                                struct error *error)
{
    struct metadata_values values;
    if (columns->count == 0 || !origin_read(origin_of(group->origins, item), &values)) {
        return buf_append(out, json.data, json.size);
    }
    values.arrival_ms = item->arrival_ms;
    return metadata_add(columns, &values, json, out, error);
}

static enum status write_json(struct decoder *d, const struct item *item, struct bytes *out,
                              struct error *error)
{
    struct error why;
    d->json.size = d->extended.size = 0;
    enum status status = serde_table_json(d->table, &d->json, &why);
    if (status == STATUS_OK && d->json.size > RECORD_UNPACKED_MAX) {
        status = error_set(&why, STATUS_INVALID, "as JSON it is larger than 20 MiB");
    }
    if (status == STATUS_OK && d->metadata.count > 0) {
        status =
            add_metadata(&d->metadata, d->group, item, buf_bytes(&d->json), &d->extended, &why);
    }
    if (status == STATUS_OK) {
        *out = buf_bytes(d->metadata.count > 0 ? &d->extended : &d->json);
    }
    return explain_undecoded(status, &why, error);
}

enum status decoder_json(struct decoder *d, const struct item *item, struct bytes *record,
                         struct error *error)
{
    if (item->writer == 0) {
        return STATUS_OK;
    }
    enum status status = decode_record(d, item, *record, error);
    return status == STATUS_OK ? write_json(d, item, record, error) : status;
}

/* A metadata column replaces the field of its name. */
static void make_room_for_metadata(const struct decoder *d, struct cell *cells)
{
    for (size_t i = 0; i < d->metadata.count; i++) {
        const struct column *column = column_find(d->columns->all[0], d->metadata.column[i].name);
        if (column != NULL) {
            cells[column - d->columns->column] = (struct cell){0};
        }
    }
}

enum status decoder_row(struct decoder *d, struct row_reader *reader, const struct item *item,
                        struct bytes record, struct row *out, struct error *error)
{
    bool is_whole = false;
    enum status status = decode_record(d, item, record, error);
    struct cell *cells =
        status == STATUS_OK ? serde_table_cells(d->table, reader, &is_whole) : NULL;
    const bool has_metadata = d->metadata.count > 0 && origin_of(d->group->origins, item).size > 0;
    *out = (struct row){.cells = cells};
    if (status != STATUS_OK || (is_whole && !has_metadata)) {
        return status;
    }
    if (cells != NULL && has_metadata) {
        make_room_for_metadata(d, cells);
    }
    status = write_json(d, item, &record, error);
    return status == STATUS_OK ? row_read_rest(reader, cells, &record, out, error) : status;
}

void decoder_keep_origin(const struct group *group, struct failure *failure)
{
    if (failure->item.writer != 0) {
        failure->origin = origin_of(group->origins, &failure->item);
    }
}

enum status decoder_fail(struct decoder *d, const struct item *item, struct bytes record,
                         enum status why, const char *text, struct buf *failed)
{
    struct failure failure = {.type = FAILED_PROCESSING,
                              .code = DECODING_ERROR,
                              .text = text,
                              .record = record,
                              .attempts = 1,
                              .item = *item,
                              .ended_ms = item->arrival_ms};
    enum status status =
        why == STATUS_CORRUPT ? why : decoder_json(d, item, &record, &(struct error){0});
    decoder_keep_origin(d->group, &failure);
    return status == STATUS_OK        ? convert_fail(record, item, why, text, failed)
           : status == STATUS_CORRUPT ? failure_write(&failure, failed)
                                      : status;
}

enum status decoder_metadata(const struct group *group, const struct item *item, struct buf *out)
{
    struct metadata_columns columns;
    status_ignore(metadata_parse(group->metadata, &columns, NULL), "spec_check() has parsed it");
    enum status status = add_metadata(&columns, group, item, bytes_of_string("{}"), out, NULL);
    return status == STATUS_NO_MEMORY ? status : STATUS_OK;
}

enum status group_as_json(const struct group *group, struct group *out)
{
    AUTO(decoder_release) struct decoder d = {.group = group, .columns = &(struct columns){0}};
    struct group_reader in = group_reader_at(group, 0);
    struct bytes record;
    *out = *group;
    out->writers = NULL;
    out->data = (struct buf){0};
    out->items = calloc(group->records + 1, sizeof(*out->items));
    enum status status = out->items != NULL ? STATUS_OK : STATUS_NO_MEMORY;
    for (size_t i = 0; status == STATUS_OK && i < group->records; i++) {
        struct item item = *group_next(&in, &record);
        const struct bytes behind = bytes_of(record.data + record.size, item.behind);
        if (decoder_json(&d, &item, &record, &(struct error){0}) == STATUS_NO_MEMORY) {
            return STATUS_NO_MEMORY;
        }
        item.size = (uint32_t)record.size & ((1U << 26) - 1);
        item.writer = 0;
        out->items[i] = item;
        status = buf_append(&out->data, record.data, record.size);
        status = status == STATUS_OK ? buf_append(&out->data, behind.data, behind.size) : status;
    }
    return status;
}
