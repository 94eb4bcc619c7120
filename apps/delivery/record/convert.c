#include "apps/delivery/record/convert.h"

#include <stdlib.h>

#include "apps/delivery/orc/orc.h"
#include "apps/delivery/parquet/parquet.h"
#include "apps/delivery/record/failure.h"
#include "base/cleanup.h"
#include "base/json_reader.h"

/* ---- a file of either kind ---- */

struct file {
    struct parquet *parquet;
    struct orc *orc; /* one of them */
    struct buf *out;
    size_t begin; /* in `out` */
};

static void file_release(struct file *file)
{
    parquet_free(file->parquet);
    orc_free(file->orc);
}

static struct orc *new_orc(const struct spec *spec, const struct columns *columns, struct buf *out)
{
    static const enum orc_codec codecs[FORMAT_COUNT] = {
        [FORMAT_GZIP] = ORC_ZLIB, [FORMAT_ZSTD] = ORC_ZSTD, [FORMAT_SNAPPY] = ORC_SNAPPY};
    const struct orc_options options = {
        .codec = codecs[spec->format],
        .stripe_bytes = spec->stripe_bytes == 0 ? ORC_STRIPE_DEFAULT : spec->stripe_bytes,
        .group_rows = spec->group_rows == 0 ? ORC_GROUP_DEFAULT : spec->group_rows,
        .dictionary_share = spec->no_dictionary ? 0
                            : spec->dictionary_permille == 0
                                ? ORC_DICTIONARY_DEFAULT
                                : (double)spec->dictionary_permille / 1000,
        .is_old = spec->orc_0_11};
    return orc_new(columns, &options, out);
}

/* False: out of memory. */
static bool file_new(const struct spec *spec, const struct columns *columns, struct buf *out,
                     struct file *file)
{
    static const enum parquet_codec codecs[FORMAT_COUNT] = {[FORMAT_GZIP] = PARQUET_GZIP,
                                                            [FORMAT_ZSTD] = PARQUET_ZSTD,
                                                            [FORMAT_SNAPPY] = PARQUET_SNAPPY};
    *file = (struct file){.out = out, .begin = out->size};
    if (spec->file == SPEC_ORC) {
        file->orc = new_orc(spec, columns, out);
    } else {
        file->parquet = parquet_new(columns, codecs[spec->format]);
    }
    return file->orc != NULL || file->parquet != NULL;
}

static enum status file_add(struct file *file, const struct cell *cells)
{
    return file->orc != NULL ? orc_add(file->orc, cells) : parquet_add(file->parquet, cells);
}

/* Nothing is written when there are no rows. */
static enum status file_finish(struct file *file)
{
    if ((file->orc != NULL ? orc_rows(file->orc) : parquet_rows(file->parquet)) == 0) {
        file->out->size = file->begin;
        return STATUS_OK;
    }
    return file->orc != NULL ? orc_finish(file->orc) : parquet_finish(file->parquet, file->out);
}

const char *convert_extension(const struct spec *spec)
{
    return spec->file == SPEC_ORC ? ".orc" : ".parquet";
}

/* ---- records ---- */

enum status convert_fail(struct bytes one, uint64_t arrival_ms, enum status why, const char *text,
                         struct buf *failed)
{
    const struct failure failure = {.type = FAILED_CONVERSION,
                                    .code = why == STATUS_VALIDATION
                                                ? "DataFormatConversion.MalformedData"
                                                : "DataFormatConversion.ParseError",
                                    .text = text,
                                    .record = one,
                                    .attempts = 1,
                                    .arrival_ms = arrival_ms,
                                    .ended_ms = arrival_ms};
    return failure_write(&failure, failed);
}

/* Where the JSON value at the beginning ends; 0: there is none. */
static size_t value_size(struct bytes text, struct arena *arena)
{
    struct json_reader json = {
        .at = text.data, .end = text.data + text.size, .arena = arena, .depth_max = JSON_DEPTH_MAX};
    (void)json_peek(&json);
    return json_skip(&json) == STATUS_OK ? (size_t)(json.at - text.data) : 0;
}

bool convert_has_more(struct bytes record)
{
    for (size_t i = 0; i < record.size; i++) {
        if (record.data[i] != ' ' && (record.data[i] < '\t' || record.data[i] > '\r')) {
            return true;
        }
    }
    return false;
}

enum status convert_next(const struct columns *columns, struct bytes *record, struct arena *arena,
                         struct cell *cells, struct bytes *out_one, struct error *error)
{
    size_t size = value_size(*record, arena);
    struct bytes one = bytes_of(record->data, size == 0 ? record->size : size);
    *out_one = one;
    *record = bytes_of(record->data + one.size, record->size - one.size);
    return columns_read(columns, one, arena, cells, error);
}

/* One or several objects, one after another. */
static enum status add_record(const struct columns *columns, struct bytes record,
                              uint64_t arrival_ms, struct cell *cells, struct file *to,
                              struct buf *failed)
{
    AUTO(arena_release) struct arena arena = {.limit = ARENA_REQUEST_LIMIT};
    enum status status = STATUS_OK;
    do {
        struct error error = {0};
        struct bytes one;
        enum status fits = convert_next(columns, &record, &arena, cells, &one, &error);
        status = fits == STATUS_OK ? file_add(to, cells)
                 : fits == STATUS_NO_MEMORY
                     ? fits
                     : convert_fail(one, arrival_ms, fits, error.text, failed);
    } while (status == STATUS_OK && convert_has_more(record));
    return status;
}

enum status convert(const struct spec *spec, const struct columns *columns,
                    const struct group *group, struct buf *out, struct buf *failed)
{
    AUTO(file_release) struct file to = {0};
    AUTO(free_pointer) struct cell *cells = calloc(columns->count, sizeof(*cells));
    struct group_reader in = group_reader_at(group, 0);
    struct bytes record;
    const struct item *item;
    enum status status =
        cells == NULL || !file_new(spec, columns, out, &to) ? STATUS_NO_MEMORY : STATUS_OK;
    while (status == STATUS_OK && (item = group_next(&in, &record)) != NULL) {
        status = add_record(columns, record, item->arrival_ms, cells, &to, failed);
    }
    return status == STATUS_OK ? file_finish(&to) : status;
}
