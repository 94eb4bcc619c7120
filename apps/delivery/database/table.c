#include "apps/delivery/database/table.h"

#include <stdlib.h>
#include <string.h>

#include "base/cleanup.h"
#include "base/text.h"

/* PostgreSQL cuts longer names, also those in a COPY. */
enum { IDENTIFIER_BYTES_MAX = 63 };

enum {
    FIELD_NAME,
    FIELD_IS_ARRAY,
    FIELD_TYPE,
    FIELD_MODIFIER,
    FIELD_TYPE_NAME,
    FIELD_DEFAULT,
    FIELD_COUNT
};

/* A default is the column's, its sequence if we may use that, or its domain's. */
#define CATALOG_QUERY                                                                             \
    "SAVEPOINT weir_catalog; "                                                                    \
    "SELECT a.attname, t.typcategory = 'A', "                                                     \
    "coalesce(nullif(t.typelem, 0), nullif(t.typbasetype, 0), t.oid), "                           \
    "greatest(a.atttypmod, t.typtypmod), format_type(a.atttypid, a.atttypmod), "                  \
    "'CAST((' || coalesce(pg_get_expr(d.adbin, d.adrelid), "                                      \
    "(SELECT 'nextval(' || quote_literal(s) || ')' "                                              \
    "FROM pg_get_serial_sequence(a.attrelid::regclass::text, a.attname) s "                       \
    "WHERE a.attidentity <> '' AND has_sequence_privilege(s, 'USAGE')), "                         \
    "pg_get_expr(t.typdefaultbin, 0)) || ') AS ' || format_type(a.atttypid, a.atttypmod) || ')' " \
    "FROM pg_attribute a JOIN pg_type t ON t.oid = a.atttypid "                                   \
    "LEFT JOIN pg_attrdef d ON d.adrelid = a.attrelid AND d.adnum = a.attnum "                    \
    "WHERE a.attrelid = to_regclass(E'%s') AND a.attnum > 0 AND NOT a.attisdropped "              \
    "AND a.attgenerated = ''"

/* The arrays have an entry for each column of the definition. */
struct table {
    struct sql *sql;
    const struct target *target;
    struct arena arena;
    struct rows_column *columns;
    const char **defaults; /* SQL expressions; NULL: there is none */
    const char **type_names;
};

static void table_release(struct table *table)
{
    arena_release(&table->arena);
}

static void clear_result(PGresult **result)
{
    PQclear(*result);
}

static enum status no_memory(struct error *error)
{
    return error_set(error, STATUS_NO_MEMORY, "out of memory");
}

/* NULL when out of memory. */
static const char *catalog_query(const char *name, struct arena *arena)
{
    AUTO(buf_release) struct buf quoted = {0};
    char *literal =
        rows_table(name, &quoted) == STATUS_OK ? arena_take(arena, 2 * quoted.size + 1) : NULL;
    if (literal == NULL) {
        return NULL;
    }
    for (size_t i = 0, size = 0; i < quoted.size; i++) {
        if (quoted.data[i] == '\'' || quoted.data[i] == '\\') {
            literal[size++] = (char)quoted.data[i];
        }
        literal[size++] = (char)quoted.data[i];
    }
    return (const char *)arena_format(arena, CATALOG_QUERY, literal).data;
}

static void take_column(struct table *table, const struct columns *columns, const PGresult *result,
                        int row)
{
    struct bytes name = bytes_of_string(PQgetvalue(result, row, FIELD_NAME));
    for (size_t i = 0; i < columns->count; i++) {
        struct bytes wanted = bytes_of_string(columns->column[i].database_name);
        if (bytes_equal(name, utf8_cut(wanted, IDENTIFIER_BYTES_MAX))) {
            struct bytes expression = bytes_of_string(PQgetvalue(result, row, FIELD_DEFAULT));
            unsigned long type = strtoul(PQgetvalue(result, row, FIELD_TYPE), NULL, 10);
            bool is_array = *PQgetvalue(result, row, FIELD_IS_ARRAY) == 't';
            table->columns[i] = (struct rows_column){
                .is_array = is_array,
                .is_integer = type == OID_INT2 || type == OID_INT4 || type == OID_INT8,
                .is_json = type == OID_JSON || type == OID_JSONB,
                .gets_json_text = columns->is_debezium,
                .is_time = type == OID_DATE || type == OID_TIMESTAMP || type == OID_TIMESTAMPTZ,
                .drops_zone = type == OID_TIMESTAMP,
                .has_default = expression.size > 0,
                .type = {(uint32_t)type,
                         (int32_t)strtol(PQgetvalue(result, row, FIELD_MODIFIER), NULL, 10)}};
            struct bytes type_name = bytes_of_string(PQgetvalue(result, row, FIELD_TYPE_NAME));
            table->type_names[i] = (const char *)arena_copy(&table->arena, type_name).data;
            table->defaults[i] = (const char *)arena_copy(&table->arena, expression).data;
        }
    }
}

/* A table that is not there has no columns here; the COPY reports it. */
static enum status read_catalog(struct table *table, const struct parcel *parcel,
                                struct error *error)
{
    AUTO(clear_result) PGresult *result = NULL;
    size_t count = parcel->columns->count;
    table->columns = arena_take(&table->arena, count * sizeof(*table->columns));
    table->defaults = arena_take(&table->arena, count * sizeof(*table->defaults));
    table->type_names = arena_take(&table->arena, count * sizeof(*table->type_names));
    const char *statement = catalog_query(parcel->spec->table, &table->arena);
    if (statement == NULL || table->arena.failed) {
        return no_memory(error);
    }
    enum status status = sql_query(table->sql, table->target, statement, &result, error);
    if (status == STATUS_INVALID || status == STATUS_NOT_FOUND || status == STATUS_DENIED) {
        return sql_run(table->sql, table->target, "ROLLBACK TO SAVEPOINT weir_catalog", error);
    }
    if (status != STATUS_OK) {
        return status;
    }
    for (int row = 0; PQnfields(result) == FIELD_COUNT && row < PQntuples(result); row++) {
        take_column(table, parcel->columns, result, row);
    }
    return table->arena.failed
               ? no_memory(error)
               : sql_run(table->sql, table->target, "RELEASE SAVEPOINT weir_catalog", error);
}

/* Evaluates a column's default once for each of its gaps: it may be a sequence, or random. */
static enum status evaluate_default(struct table *table, const struct rows *rows, size_t column,
                                    struct bytes *values, struct error *error)
{
    AUTO(clear_result) PGresult *result = NULL;
    size_t count = 0;
    for (size_t gap = 0; gap < rows->gap_count; gap++) {
        count += rows->gaps[gap].column == column;
    }
    if (count == 0) {
        return STATUS_OK;
    }
    struct bytes statement = arena_format(&table->arena, "SELECT %s FROM generate_series(1, %zu)",
                                          table->defaults[column], count);
    if (statement.data == NULL) {
        return no_memory(error);
    }
    enum status status =
        sql_query(table->sql, table->target, (const char *)statement.data, &result, error);
    int row = 0;
    for (size_t gap = 0; status == STATUS_OK && gap < rows->gap_count && row < PQntuples(result);
         gap++) {
        if (rows->gaps[gap].column == column && PQgetisnull(result, row++, 0) == 0) {
            values[gap] =
                arena_copy(&table->arena, bytes_of_string(PQgetvalue(result, row - 1, 0)));
        }
    }
    return table->arena.failed ? no_memory(error) : status;
}

static enum status fill_defaults(struct table *table, size_t column_count, struct rows *rows,
                                 struct error *error)
{
    struct bytes *values = arena_take(&table->arena, rows->gap_count * sizeof(*values));
    if (values == NULL) {
        return no_memory(error);
    }
    for (size_t i = 0; i < column_count; i++) {
        enum status status = table->columns[i].has_default
                                 ? evaluate_default(table, rows, i, values, error)
                                 : STATUS_OK;
        if (status != STATUS_OK) {
            return status;
        }
    }
    return rows_fill_gaps(rows, values) == STATUS_OK ? STATUS_OK : no_memory(error);
}

enum status table_make_rows(struct sql *sql, const struct target *target,
                            const struct parcel *parcel, struct rows *out, struct receipt *receipt,
                            struct error *error)
{
    AUTO(table_release) struct table table = {.sql = sql, .target = target};
    size_t count = parcel->columns->count;
    enum status status = count == 0 ? STATUS_OK : read_catalog(&table, parcel, error);
    if (status != STATUS_OK) {
        return status;
    }
    receipt->unmatched = (struct unmatched){0}; /* of an attempt that was rolled back */
    out->unmatched = &receipt->unmatched;
    out->table = table.columns;
    status = rows_make(parcel, out, receipt);
    receipt->rounded = out->rounded;
    out->table = NULL;
    if (status != STATUS_OK) {
        return no_memory(error);
    }
    return count == 0 || out->gap_count == 0 ? STATUS_OK : fill_defaults(&table, count, out, error);
}

enum status table_check_types(struct sql *sql, const struct target *target,
                              const struct parcel *parcel, struct error *error)
{
    AUTO(table_release) struct table table = {.sql = sql, .target = target};
    size_t count = parcel->columns->count;
    enum status status = count == 0 ? STATUS_OK : read_catalog(&table, parcel, error);
    for (size_t i = 0; i < count && status == STATUS_OK; i++) {
        const struct column *column = &parcel->columns->column[i];
        char type[COLUMN_TYPE_BYTES];
        if (!pg_type_accepts(table.columns[i].type, table.columns[i].is_array, column)) {
            status =
                error_set(error, STATUS_INVALID,
                          "column \"%s\" of %s has type %s, which cannot store the delivery's %s",
                          column->database_name, parcel->spec->table, table.type_names[i],
                          column_type_text(column, type));
        }
    }
    return status;
}
