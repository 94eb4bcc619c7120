#include "apps/delivery/record/convert.h"

#include <stdlib.h>

#include "apps/delivery/orc/orc.h"
#include "apps/delivery/parquet/parquet.h"
#include "apps/delivery/record/decoded.h"
#include "apps/delivery/record/evolving.h"
#include "apps/delivery/record/failure.h"
#include "base/cleanup.h"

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
        const struct parquet_options options = {.codec = codecs[spec->format],
                                                .has_milliseconds = spec->keeps_milliseconds};
        file->parquet = parquet_new(columns, options);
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

enum status convert_fail(struct bytes one, const struct item *item, enum status why,
                         const char *text, struct buf *failed)
{
    const struct failure failure = {.type = FAILED_CONVERSION,
                                    .code = why == STATUS_VALIDATION
                                                ? "DataFormatConversion.MalformedData"
                                                : "DataFormatConversion.ParseError",
                                    .text = text,
                                    .record = one,
                                    .attempts = 1,
                                    .item = *item,
                                    .ended_ms = item->arrival_ms};
    return failure_write(&failure, failed);
}

/* Any number of objects, one after another. */
static enum status add_record(struct row_reader *reader, struct bytes record,
                              const struct item *item, struct file *to, struct buf *failed)
{
    struct error error;
    struct row row;
    enum status status = STATUS_OK;
    while (status == STATUS_OK) {
        status = row_read(reader, &record, &row, &error);
        if (status == STATUS_OK) {
            status = file_add(to, row.cells);
        } else if (status == STATUS_INVALID || status == STATUS_VALIDATION) {
            status = convert_fail(row.source, item, status, error.text, failed);
        }
    }
    return status == STATUS_NOT_FOUND ? STATUS_OK : status;
}

static enum status add_encoded(struct decoder *decoder, struct row_reader *reader,
                               struct bytes record, const struct item *item, struct file *to,
                               struct buf *failed)
{
    struct error error;
    struct row row;
    enum status status = decoder_row(decoder, reader, item, record, &row, &error);
    return status == STATUS_OK ? file_add(to, row.cells)
           : status == STATUS_NO_MEMORY
               ? status
               : decoder_fail(decoder, item, record, status, error.text, failed);
}

static enum status convert_group(const struct spec *spec, const struct columns *columns,
                                 const struct group *group, struct buf *out, struct buf *failed,
                                 struct unmatched *unmatched)
{
    AUTO(file_release) struct file to = {0};
    AUTO(row_reader_release)
    struct row_reader reader = {.columns = columns, .unmatched = unmatched};
    AUTO(decoder_release) struct decoder decoder = {.group = group, .columns = columns};
    struct group_reader in = group_reader_at(group, 0);
    struct bytes record;
    const struct item *item;
    enum status status = file_new(spec, columns, out, &to) ? STATUS_OK : STATUS_NO_MEMORY;
    while (status == STATUS_OK && (item = group_next(&in, &record)) != NULL) {
        status = item->writer != 0 ? add_encoded(&decoder, &reader, record, item, &to, failed)
                                   : add_record(&reader, record, item, &to, failed);
    }
    return status == STATUS_OK ? file_finish(&to) : status;
}

/* A file depends only on its definition and its records, so a repeated window gives the same one. Most
 * need no other columns, and are read only once. */
static enum status convert_evolving(const struct spec *spec, const struct columns *columns,
                                    const struct group *group, struct buf *out, struct buf *failed,
                                    struct unmatched *unmatched, struct column_notices *notices)
{
    struct bytes keys[SPEC_UNIQUE_KEYS_MAX];
    AUTO(evolution_release)
    struct evolution e = {.rules = evolving_rules(spec, EVOLVE_FILES, keys), .columns = columns};
    struct unmatched strays = {0};
    size_t size = out->size, failed_size = failed->size;
    enum status status = evolving_follow_group(&e, group, NULL);
    status =
        status == STATUS_OK ? convert_group(spec, e.columns, group, out, failed, &strays) : status;
    unsigned changes = e.changes;
    if (status == STATUS_OK && (strays.count > 0 || failed->size > failed_size)) {
        status = evolving_see_group(&e, group);
    }
    if (status == STATUS_OK && e.changes > changes) {
        column_notices_merge(notices, &e.notices);
        out->size = size;
        failed->size = failed_size;
        return convert_group(spec, e.columns, group, out, failed, unmatched);
    }
    if (unmatched != NULL) {
        unmatched_merge(unmatched, &strays);
    }
    return status;
}

enum status convert_counting(const struct spec *spec, const struct columns *columns,
                             const struct group *group, struct buf *out, struct buf *failed,
                             struct unmatched *unmatched, struct column_notices *notices)
{
    return columns->evolves
               ? convert_evolving(spec, columns, group, out, failed, unmatched, notices)
               : convert_group(spec, columns, group, out, failed, unmatched);
}

enum status convert(const struct spec *spec, const struct columns *columns,
                    const struct group *group, struct buf *out, struct buf *failed)
{
    return convert_counting(spec, columns, group, out, failed, NULL, &(struct column_notices){0});
}
