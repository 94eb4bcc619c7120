/* Tries the file of a reference table before an application runs with it: a table that is misread
 * gives joins without partners, and no error. */
#include <stdio.h>

#include "base/check.h"
#include "base/text.h"
#include "lib/sql/plan/plan.h"

struct tally {             /* of a column */
    size_t values, padded; /* padded: text with a blank at an end */
    size_t cut;            /* text that was longer than the column */
    size_t unreachable;    /* text that is longer than the column it is joined with */
};

struct trial {
    const struct plan_table *table;
    struct batch *batch;
    struct tally *tallies;
    size_t rows, errors;
    struct record_error error; /* the first, or the one that ended the reading */
};

void plan_table_note_key(struct plan *plan, struct plan_table *table, size_t column,
                         struct type partner)
{
    CHECK(column < table->count);
    if (!table->partner_lengths) {
        table->partner_lengths = arena_take(&plan->arena, table->count * sizeof(uint32_t));
    }
    if (table->partner_lengths && type_is_text(partner)) {
        uint32_t *length = &table->partner_lengths[column];
        *length = *length == 0 || partner.length < *length ? partner.length : *length;
    }
}

static bool is_longer(struct bytes text, uint32_t characters)
{
    return text.size > characters && utf8_length(text) > characters;
}

static void on_row(void *context)
{
    struct trial *trial = context;
    trial->rows++;
    for (size_t i = 0; i < trial->table->count; i++) {
        const struct column *column = &trial->batch->columns[i];
        struct type type = trial->table->columns[i].type;
        struct tally *tally = &trial->tallies[i];
        tally->values += !column->nulls[0];
        if (!column->nulls[0] && type_is_text(type) && column->cells[0].text.size > 0) {
            struct bytes text = column->cells[0].text;
            tally->padded += text.data[0] == ' ' || text.data[text.size - 1] == ' ';
            tally->cut += is_longer(text, type.length);
            const uint32_t *partners = trial->table->partner_lengths;
            tally->unreachable += partners && partners[i] > 0 && is_longer(text, partners[i]);
        }
    }
}

static void on_error(void *context, const struct record_error *error)
{
    struct trial *trial = context;
    if (trial->errors++ == 0 || error->skips_rest) {
        trial->error = *error;
    }
}

static size_t line_of(struct bytes text, size_t offset)
{
    size_t line = 1;
    for (size_t at = 0; at < offset && at < text.size; at++) {
        bool is_lone = at + 1 == text.size || text.data[at + 1] != '\n';
        line += text.data[at] == '\n' || (text.data[at] == '\r' && is_lone);
    }
    return line;
}

/* With text columns of any length, so that it shows what the real ones cut. NULL: out of memory. */
static struct record_reader *new_reader(const struct plan_table *table, struct arena *arena)
{
    struct sql_errors none = {0}; /* the plan has such a reader already */
    struct record_column *columns = arena_take(arena, table->count * sizeof(*columns));
    for (size_t i = 0; columns && i < table->count; i++) {
        columns[i] = table->columns[i];
        columns[i].type.length =
            type_is_text(columns[i].type) ? UINT32_MAX : columns[i].type.length;
    }
    return columns ? record_reader_new(arena, &table->format, columns, table->count, table->place,
                                       &none)
                   : NULL;
}

static void warn_of_columns(struct plan *plan, const struct trial *trial)
{
    const struct plan_table *table = trial->table;
    for (size_t i = 0; i < table->count; i++) {
        const struct tally *tally = &trial->tallies[i];
        struct bytes name = table->columns[i].name;
        if (tally->values == 0) {
            plan_warn(plan, table->place,
                      table->format.kind == RECORD_CSV && table->is_standard
                          ? "if its lines have too few fields, check 'csv.field-delimiter'"
                      : table->format.kind == RECORD_CSV
                          ? "if its lines have too few fields, check the COLUMN DELIMITER"
                          : "quoted names and MAPPING paths are case-sensitive",
                      "no row of %.*s has a value for column \"%.*s\"", NAME_ARGUMENTS(table->file),
                      NAME_ARGUMENTS(name));
        } else if (tally->cut > 0) {
            plan_warn(plan, table->place, "write VARCHAR without a length",
                      "%zu values of %.*s are truncated to the length of column \"%.*s\"",
                      tally->cut, NAME_ARGUMENTS(table->file), NAME_ARGUMENTS(name));
        } else if (tally->padded > 0) {
            plan_warn(plan, table->place, "spaces are part of the value: compare it with TRIM(…)",
                      "%zu values of column \"%.*s\" in %.*s begin or end with a space",
                      tally->padded, NAME_ARGUMENTS(name), NAME_ARGUMENTS(table->file));
        } else if (tally->unreachable > 0) {
            plan_warn(
                plan, table->place,
                "the stream's values are truncated: increase its column's length",
                "%zu values of column \"%.*s\" in %.*s can never match: it is joined with a column of %u characters",
                tally->unreachable, NAME_ARGUMENTS(name), NAME_ARGUMENTS(table->file),
                table->partner_lengths[i]);
        }
    }
}

static bool judge(struct plan *plan, const struct trial *trial, struct bytes text,
                  struct sql_errors *errors)
{
    const struct plan_table *table = trial->table;
    size_t line = line_of(text, trial->error.offset), values = 0;
    for (size_t i = 0; i < table->count; i++) {
        values += trial->tallies[i].values;
    }
    if (trial->errors > 0 && (trial->rows == 0 || trial->error.skips_rest)) {
        sql_error_add(errors, table->place, trial->error.text, "%.*s cannot be read: line %zu",
                      NAME_ARGUMENTS(table->file), line);
        return false;
    }
    if (trial->rows > 0 && values == 0) {
        sql_error_add(
            errors, table->place,
            table->is_standard
                ? "name the columns after the JSON fields, or give each a MAPPING '$.name'"
                : "name the columns after the JSON fields, or give each a MAPPING '$.name'; for rows in an array within the file, write ROW PATH '$.name[0:]'",
            "no row of %.*s has a value for any column", NAME_ARGUMENTS(table->file));
        return false;
    }
    if (trial->errors > 0) {
        plan_warn(plan, table->place, trial->error.text,
                  "%zu of %zu rows of %.*s cannot be read and are skipped, first line %zu",
                  trial->errors, trial->errors + trial->rows, NAME_ARGUMENTS(table->file), line);
    }
    if (trial->rows == 0) {
        plan_warn(plan, table->place, NULL, "%.*s has no rows", NAME_ARGUMENTS(table->file));
    } else {
        warn_of_columns(plan, trial);
    }
    return true;
}

bool plan_check_table(struct plan *plan, size_t table_number, struct bytes file,
                      struct sql_errors *errors)
{
    CHECK(table_number < plan->table_count);
    const struct plan_table *table = &plan->tables[table_number];
    size_t offset;
    const char *encoding = record_encoding(file, &offset);
    if (encoding) {
        sql_error_add(errors, table->place, "save it as CSV or JSON in UTF-8",
                      "%.*s is %s: line %zu", NAME_ARGUMENTS(table->file), encoding,
                      line_of(file, offset));
        return false;
    }
    struct arena arena = {0};
    struct bytes text = utf8_unmarked(file);
    struct trial trial = {.table = table,
                          .batch = batch_new(&arena, table->count),
                          .tallies = arena_take(&arena, table->count * sizeof(struct tally))};
    struct record_reader *reader = new_reader(table, &arena);
    bool is_good = false;
    if (reader && !arena.failed) {
        struct record_sink sink = {trial.batch, 0, &arena, on_row, on_error, &trial, {0}, NULL};
        record_reader_read_table(reader);
        record_read(reader, text, &sink);
        is_good = !arena.failed && judge(plan, &trial, text, errors);
    }
    if (is_good && table->format.kind == RECORD_CSV && !table->format.has_header &&
        trial.errors == 0 && record_has_header(reader, text, &arena)) {
        plan_warn(plan, table->place,
                  table->format.has_options ? "add 'csv.header' = 'true'"
                                            : "write HEADER after FORMAT CSV",
                  "the first line of %.*s has the names of the columns, but is read as a row",
                  NAME_ARGUMENTS(table->file));
    }
    if (arena.failed) {
        sql_error_add(errors, table->place, NULL, "out of memory");
    }
    arena_release(&arena);
    return is_good;
}
