/* Records into data files and delete files. With unique keys the records are read from the last to
 * the first, so the first change that is seen of a key is the one that counts. */
#include "apps/delivery/iceberg/keys.h"
#include "apps/delivery/iceberg/manifest.h"
#include "apps/delivery/parquet/words.h"
#include "apps/delivery/record/decoded.h"
#include "apps/delivery/record/tombstone.h"
#include "base/array.h"
#include "base/check.h"
#include "base/cleanup.h"
#include "lib/record/change.h"
#include "lib/record/scan.h"

/* In all open files together; each takes about 2 KiB before it has values. */
enum { OPEN_COLUMNS_MAX = 8192 };

/* A row as its record has it: a JSON object, or all of an item with a writer. It is borrowed. */
struct row_source {
    struct bytes data;
    const struct item *item;
};

struct objects {
    struct row_source *at;
    size_t count, capacity;
};

/* The rows of one partition: in open files, or else to be read again at the end. */
struct partition_rows {
    struct parquet *files[ICEBERG_CONTENTS];
    struct objects deferred;
    struct buf keys; /* of the data file's rows, for position deletes */
};

struct filing {
    const struct iceberg_writer *writer;
    const struct iceberg_io *io;
    struct iceberg_files *out;
    struct row_reader reader, rereader; /* only the first counts unmatched members */
    struct decoder decoder;
    struct row_source source; /* of the current row */
    struct key_set keys;
    struct words partitions;     /* tuples */
    struct partition_rows *rows; /* by the number in `partitions` */
    size_t count, capacity;
    struct parquet *global_deletes;
    struct buf partition;   /* of the current row */
    struct row_key key;     /* ditto */
    struct objects earlier; /* in the current record */
    struct error why;       /* the current row is rejected */
};

static void filing_release(struct filing *f)
{
    for (size_t i = 0; i < f->count; i++) {
        parquet_free(f->rows[i].files[ICEBERG_DATA]);
        parquet_free(f->rows[i].files[ICEBERG_DELETES]);
        free(f->rows[i].deferred.at);
        buf_release(&f->rows[i].keys);
    }
    free(f->rows);
    free(f->earlier.at);
    parquet_free(f->global_deletes);
    row_reader_release(&f->reader);
    row_reader_release(&f->rereader);
    decoder_release(&f->decoder);
    words_release(&f->partitions);
    key_set_release(&f->keys);
    buf_release(&f->partition);
}

static enum status remember(struct objects *objects, struct row_source object)
{
    if (!ARRAY_ROOM(objects->at, objects->count, objects->capacity)) {
        return STATUS_NO_MEMORY;
    }
    objects->at[objects->count++] = object;
    return STATUS_OK;
}

enum status files_add_row(const struct iceberg_writer *w, enum iceberg_content content,
                          struct parquet **file, const struct cell *cells)
{
    if (*file == NULL) {
        *file = parquet_new(&w->of[content].columns, (struct parquet_options){.codec = w->codec});
    }
    return *file == NULL ? STATUS_NO_MEMORY : parquet_add(*file, cells);
}

static void pick_key(const struct iceberg_writer *w, const struct row *row, struct cell *out)
{
    for (size_t i = 0; i < w->keys.count; i++) {
        out[i] = row->cells[w->keys.at[i]];
    }
}

static enum status add_deletion(const struct iceberg_writer *w, struct parquet **file,
                                const struct row *row)
{
    struct cell key[SPEC_UNIQUE_KEYS_MAX];
    pick_key(w, row, key);
    return files_add_row(w, ICEBERG_DELETES, file, key);
}

static enum status add_to_files(const struct iceberg_writer *w, struct partition_rows *rows,
                                const struct row *row)
{
    enum status status = w->deletes == DELETES_BY_PARTITION
                             ? add_deletion(w, &rows->files[ICEBERG_DELETES], row)
                             : STATUS_OK;
    return status != STATUS_OK || row->is_deletion
               ? status
               : files_add_row(w, ICEBERG_DATA, &rows->files[ICEBERG_DATA], row->cells);
}

/* ---- one row: INVALID and VALIDATION reject it ---- */

/* NOLINTNEXTLINE(misc-no-recursion): at most COLUMN_DEPTH_MAX deep */
static enum status check_required(const struct column *column, const struct cell *cell,
                                  struct error *why)
{
    if (!cell->is_set && column->is_required) {
        return error_set(
            why, STATUS_VALIDATION, "Data does not match the schema. Column %.130s %s.",
            (const char *)column->path.data,
            column->parent->type == COLUMN_STRUCT ? "is required" : "cannot contain null");
    }
    enum status status = STATUS_OK;
    if (!cell->is_set || !column_is_nested(column)) {
        return status;
    }
    if (column->type == COLUMN_STRUCT) {
        for (size_t i = 0; i < column->child_count && status == STATUS_OK; i++) {
            status = check_required(&column->children[i], &cell->first[i], why);
        }
        return status;
    }
    size_t at = 0;
    for (const struct cell *part = cell->first; part != NULL && status == STATUS_OK;
         part = part->next) {
        status = check_required(&column->children[at++ % column->child_count], part, why);
    }
    return status;
}

enum status files_check_required(const struct iceberg_writer *w, const struct cell *cells,
                                 struct error *why)
{
    const struct columns *columns = &w->of[ICEBERG_DATA].columns;
    enum status status = STATUS_OK;
    for (size_t i = 0; w->has_required && i < columns->count && status == STATUS_OK; i++) {
        status = check_required(&columns->column[i], &cells[i], why);
    }
    return status;
}

/* EXISTS: a later change has the key. */
static enum status claim_key(struct filing *f, const struct row *row)
{
    const struct iceberg_writer *w = f->writer;
    struct cell key[SPEC_UNIQUE_KEYS_MAX];
    pick_key(w, row, key);
    f->key = row_key_of(&w->key_columns, key);
    enum status status = key_set_put(&f->keys, f->key, 0);
    for (size_t i = 0;
         w->deletes == DELETES_BY_POSITION && i < w->keys.count && status == STATUS_OK; i++) {
        status = extremes_add(&f->out->key_bounds[i], w->key_columns.column[i].type, &key[i]);
    }
    return status;
}

static enum status add_to_partition(struct filing *f, const struct row *row)
{
    uint32_t number = 0;
    bool is_only_one = f->partition.size == 0 && f->count == 1;
    if (!is_only_one &&
        (words_add(&f->partitions, buf_bytes(&f->partition), &number) != STATUS_OK ||
         !ARRAY_ROOM(f->rows, f->count, f->capacity))) {
        return STATUS_NO_MEMORY;
    }
    if (number == f->count) {
        f->rows[f->count++] = (struct partition_rows){0};
    }
    struct partition_rows *rows = &f->rows[number];
    if (f->writer->deletes == DELETES_BY_POSITION &&
        buf_append(row->is_deletion ? &f->out->deleted_keys : &rows->keys, &f->key,
                   sizeof(f->key)) != STATUS_OK) {
        return STATUS_NO_MEMORY;
    }
    return number * f->writer->input.total < OPEN_COLUMNS_MAX
               ? add_to_files(f->writer, rows, row)
               : remember(&rows->deferred, f->source);
}

static enum status add_change(struct filing *f, const struct row *row)
{
    const struct iceberg_writer *w = f->writer;
    const struct iceberg_layout *data = &w->of[ICEBERG_DATA];
    enum status status = partition_of_row(&data->spec, row->cells, &f->partition, &f->why);
    if (status == STATUS_OK && !row->is_deletion) {
        status = files_check_required(w, row->cells, &f->why);
    }
    if (status == STATUS_OK && w->keys.count > 0) {
        status = claim_key(f, row);
    }
    if (status == STATUS_OK && w->deletes == DELETES_GLOBAL) {
        status = add_deletion(w, &f->global_deletes, row);
    }
    return status == STATUS_OK ? add_to_partition(f, row) : status;
}

/* Appending it would bring the row back, unless the table is a log with the column CHANGE_DELETED. */
static bool is_deletion_without_keys(const struct iceberg_writer *w, const struct row *row)
{
    size_t extra = w->of[ICEBERG_DATA].columns.count;
    return w->keys.count == 0 && extra < w->input.count && row->cells[extra].is_set &&
           change_is_deletion(row->source);
}

/* `status` is what row_read() said. */
static enum status apply_row(struct filing *f, const struct row *row, enum status status,
                             struct row_source source)
{
    f->source = source;
    if (status == STATUS_OK && is_deletion_without_keys(f->writer, row)) {
        status = error_set(&f->why, STATUS_VALIDATION,
                           "The record deletes a row, but the delivery has no unique keys.");
    } else if (status == STATUS_OK) {
        status = add_change(f, row);
    }
    if (status == STATUS_INVALID || status == STATUS_VALIDATION || status == STATUS_CORRUPT) {
        if (tombstone_is_verbatim(row->source)) {
            return STATUS_OK;
        }
        f->out->rejected++;
        return decoder_fail(&f->decoder, source.item, source.data, status, f->why.text,
                            &f->out->failed);
    }
    return status == STATUS_EXISTS ? STATUS_OK : status;
}

/* ---- records ---- */

static enum status read_source(struct filing *f, struct row_reader *reader,
                               struct row_source source, struct row *out)
{
    return source.item->writer != 0
               ? decoder_row(&f->decoder, reader, source.item, source.data, out, &f->why)
               : row_read(reader, &source.data, out, &f->why);
}

/* JSON has any number of objects. */
static enum status apply_record(struct filing *f, struct bytes record, const struct item *item)
{
    enum status status = STATUS_OK, read;
    struct row row;
    if (item->writer != 0) {
        const struct row_source source = {record, item};
        read = read_source(f, &f->reader, source, &row);
        return apply_row(f, &row, read, source);
    }
    while (status == STATUS_OK &&
           (read = row_read(&f->reader, &record, &row, &f->why)) != STATUS_NOT_FOUND) {
        const struct row_source source = {row.source, item};
        bool must_wait =
            f->writer->keys.count > 0 && read != STATUS_NO_MEMORY && scan_trimmed(record).size > 0;
        status = must_wait ? remember(&f->earlier, source) : apply_row(f, &row, read, source);
    }
    while (status == STATUS_OK && f->earlier.count > 0) {
        const struct row_source source = f->earlier.at[--f->earlier.count];
        read = read_source(f, &f->rereader, source, &row);
        row.source = source.data;
        status = apply_row(f, &row, read, source);
    }
    return status;
}

static enum status apply_forwards(struct filing *f, const struct group *group)
{
    struct group_reader in = group_reader_at(group, 0);
    struct bytes record;
    const struct item *item;
    enum status status = STATUS_OK;
    while (status == STATUS_OK && (item = group_next(&in, &record)) != NULL) {
        status = apply_record(f, record, item);
    }
    return status;
}

static enum status apply_backwards(struct filing *f, const struct group *group)
{
    size_t offset = group_reader_at(group, group->records).offset;
    enum status status = STATUS_OK;
    for (size_t i = group->records; i > 0 && status == STATUS_OK; i--) {
        const struct item *item = &group->items[i - 1];
        offset -= (size_t)item->size + item->behind;
        status = apply_record(f, bytes_of(group->data.data + offset, item->size), item);
    }
    return status;
}

/* Rejected changes are kept in their original order. */
static enum status reverse_lines(struct buf *lines)
{
    struct buf reversed = {0};
    enum status status = buf_reserve(&reversed, lines->size);
    for (size_t end = lines->size; end > 0 && status == STATUS_OK;) {
        const uint8_t *before = memrchr(lines->data, '\n', end - 1);
        size_t begin = before == NULL ? 0 : (size_t)(before + 1 - lines->data);
        status = buf_append(&reversed, lines->data + begin, end - begin);
        end = begin;
    }
    buf_release(lines);
    *lines = reversed;
    return status;
}

/* ---- files ---- */

enum status files_store(const struct iceberg_writer *writer, const struct iceberg_layout *layout,
                        struct manifest_file file, const struct iceberg_io *io,
                        struct iceberg_entries *to, struct error *error)
{
    AUTO(buf_release) struct buf body = {0};
    AUTO(arena_release) struct arena arena = {0};
    char uuid[UUID_TEXT_BYTES];
    iceberg_random_uuid(io, uuid);
    file.uri = arena_format(&arena, "%s/%s%s.parquet", writer->data_path, uuid,
                            layout->content == ICEBERG_DELETES ? "-deletes"
                            : file.suffix != NULL              ? file.suffix
                                                               : "");
    enum status status = arena.failed ? STATUS_NO_MEMORY : parquet_finish(file.parquet, &body);
    file.bytes = body.size;
    status = status == STATUS_OK ? manifest_add_entry(layout, &file, to) : status;
    return status == STATUS_OK
               ? io->put(io->context, (const char *)file.uri.data, buf_bytes(&body), error)
               : status;
}

static enum status store_file(struct filing *f, enum iceberg_content content,
                              struct parquet *parquet, struct bytes partition, struct error *error)
{
    const struct manifest_file file = {.partition = partition, .parquet = parquet};
    return files_store(f->writer, &f->writer->of[content], file, f->io, &f->out->of[content],
                       error);
}

static enum status store_partition(struct filing *f, uint32_t number, struct error *error)
{
    struct partition_rows *rows = &f->rows[number];
    enum status status = buf_append(&f->out->written_keys, rows->keys.data, rows->keys.size);
    buf_release(&rows->keys);
    for (size_t i = 0; i < rows->deferred.count && status == STATUS_OK; i++) {
        struct row row;
        status = read_source(f, &f->rereader, rows->deferred.at[i], &row);
        CHECK(status == STATUS_OK || status == STATUS_NO_MEMORY);
        status = status == STATUS_OK ? add_to_files(f->writer, rows, &row) : status;
    }
    for (enum iceberg_content content = 0; content < ICEBERG_CONTENTS; content++) {
        if (status == STATUS_OK && rows->files[content] != NULL) {
            status = store_file(f, content, rows->files[content], words_at(&f->partitions, number),
                                error);
        }
        parquet_free(rows->files[content]);
        rows->files[content] = NULL;
    }
    return status;
}

enum status iceberg_files_write(const struct iceberg_writer *writer,
                                const struct group *const *groups, size_t group_count,
                                const struct iceberg_io *io, struct iceberg_files *out,
                                struct error *error)
{
    AUTO(filing_release)
    struct filing f = {
        .writer = writer,
        .io = io,
        .out = out,
        .reader = {.columns = &writer->input,
                   .is_key = writer->is_key,
                   .unmatched = &out->unmatched},
        .decoder = {.group = group_count > 0 ? groups[0] : NULL, .columns = &writer->input},
        .rereader = {.columns = &writer->input, .is_key = writer->is_key}};
    bool has_keys = writer->keys.count > 0;
    enum status status = STATUS_OK;
    for (size_t i = 0; i < group_count && status == STATUS_OK; i++) {
        status = has_keys ? apply_backwards(&f, groups[group_count - 1 - i])
                          : apply_forwards(&f, groups[i]);
    }
    status = status == STATUS_OK && has_keys ? reverse_lines(&out->failed) : status;
    key_set_release(&f.keys);
    if (status == STATUS_OK && f.global_deletes != NULL) {
        status = store_file(&f, ICEBERG_DELETES, f.global_deletes, (struct bytes){0}, error);
    }
    for (uint32_t i = 0; i < f.count && status == STATUS_OK; i++) {
        status = store_partition(&f, i, error);
    }
    return iceberg_result(status, error);
}

bool iceberg_files_are_empty(const struct iceberg_files *files)
{
    return files->of[ICEBERG_DATA].files + files->of[ICEBERG_DELETES].files == 0 &&
           files->deleted_keys.size == 0;
}

void iceberg_files_release(struct iceberg_files *files)
{
    iceberg_entries_release(&files->of[ICEBERG_DATA]);
    iceberg_entries_release(&files->of[ICEBERG_DELETES]);
    for (size_t i = 0; i < SPEC_UNIQUE_KEYS_MAX; i++) {
        extremes_release(&files->key_bounds[i]);
    }
    buf_release(&files->written_keys);
    buf_release(&files->deleted_keys);
    buf_release(&files->failed);
    *files = (struct iceberg_files){0};
}
