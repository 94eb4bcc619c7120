#include "apps/delivery/database/follow.h"

#include <stdlib.h>
#include <string.h>

#include "apps/delivery/database/rows.h"
#include "apps/delivery/record/evolving.h"
#include "base/cleanup.h"
#include "base/text.h"
#include "base/trace.h"
#include "lib/record/change.h"
#include "lib/record/debezium.h"
#include "lib/record/names.h"

/* The comments by which Weir knows its tables, and the columns that no definition lists. */
#define OWN_TABLE  "Created by Weir, which adds and widens its columns"
#define OWN_COLUMN "Filled by Weir"

#define LAYOUT_QUERY                                                                           \
    "SAVEPOINT weir_layout; "                                                                  \
    "SELECT a.attname, t.typcategory = 'A', "                                                  \
    "coalesce(nullif(t.typelem, 0), nullif(t.typbasetype, 0), t.oid), "                        \
    "greatest(a.atttypmod, t.typtypmod), col_description(a.attrelid, a.attnum) = '" OWN_COLUMN \
    "', obj_description(a.attrelid, 'pg_class') = '" OWN_TABLE "', "                           \
    "EXISTS (SELECT 1 FROM pg_depend WHERE refclassid = 'pg_class'::regclass "                 \
    "AND refobjid = a.attrelid AND refobjsubid = a.attnum AND classid IN "                     \
    "('pg_rewrite'::regclass, 'pg_trigger'::regclass, 'pg_policy'::regclass)) "                \
    "FROM pg_attribute a JOIN pg_type t ON t.oid = a.atttypid "                                \
    "WHERE a.attrelid = to_regclass(%s) AND a.attnum > 0 AND NOT a.attisdropped "              \
    "AND a.attgenerated = '' ORDER BY a.attnum"

enum { AT_NAME, AT_IS_ARRAY, AT_TYPE, AT_MODIFIER, AT_IS_FILLED, AT_IS_OWN, AT_IS_USED, AT_COUNT };
enum { PG_NAME_BYTES_MAX = 63, FOLLOW_ROUNDS_MAX = 8 };

/* The table as one look at the catalog shows it, and what the parcel wants of it. */
struct layout {
    const struct parcel *parcel;
    const char *table; /* in quotes */
    PGresult *catalog;
    bool is_own;
    struct columns columns;
    int *rows; /* of each of them in `catalog` */
    struct bytes keys[SPEC_UNIQUE_KEYS_MAX];
    struct evolution evolution;
    struct buf schemas;    /* that it has followed */
    struct buf statements; /* that change it */
    struct arena arena;    /* its `failed` stands for all memory */
};

static void layout_release(struct layout *l)
{
    PQclear(l->catalog);
    columns_release(&l->columns);
    evolution_release(&l->evolution);
    buf_release(&l->schemas);
    buf_release(&l->statements);
    arena_release(&l->arena);
}

static void layout_append(struct layout *l, struct buf *to, struct bytes text)
{
    l->arena.failed = l->arena.failed || buf_append(to, text.data, text.size) != STATUS_OK;
}

static const char *in_quotes(struct layout *l, struct bytes name)
{
    AUTO(buf_release) struct buf text = {0};
    l->arena.failed |= column_write_name(name, '"', &text) != STATUS_OK;
    const char *copy =
        l->arena.failed ? NULL : (const char *)arena_copy(&l->arena, buf_bytes(&text)).data;
    return copy != NULL ? copy : "";
}

/* ---- from the table to columns ---- */

static bool is_set_at(const struct layout *l, int row, int field)
{
    return *PQgetvalue(l->catalog, row, field) == 't';
}

static struct bytes name_at(const struct layout *l, int row)
{
    return bytes_of_string(PQgetvalue(l->catalog, row, AT_NAME));
}

static struct pg_type type_at(const struct layout *l, int row)
{
    return (struct pg_type){(uint32_t)strtoul(PQgetvalue(l->catalog, row, AT_TYPE), NULL, 10),
                            (int32_t)strtol(PQgetvalue(l->catalog, row, AT_MODIFIER), NULL, 10)};
}

/* The server cuts long names. NULL: the definition has no such column. */
static const struct column *defined_column(const struct layout *l, struct bytes name)
{
    const struct columns *defined = l->parcel->columns;
    const struct column *found = column_find(defined->all[0], name);
    for (size_t i = 0; found == NULL && name.size + 4 > PG_NAME_BYTES_MAX && i < defined->count;
         i++) {
        const struct column *one = &defined->column[i];
        found = names_match(utf8_cut(one->spelling, PG_NAME_BYTES_MAX), name) ? one : NULL;
    }
    return found;
}

static bool takes_any_number(struct pg_type type)
{
    return type.oid == OID_NUMERIC && type.modifier < 0;
}

/* The server parses what is read as a string. */
static const char *reading_type(struct layout *l, int row)
{
    static const struct {
        uint32_t oid;
        const char *type;
    } types[] = {{OID_BOOL, "boolean"},
                 {OID_INT2, "smallint"},
                 {OID_INT4, "int"},
                 {OID_INT8, "bigint"},
                 {OID_FLOAT4, "float"},
                 {OID_FLOAT8, "double"},
                 {OID_DATE, "date"},
                 {OID_TIMESTAMP, "timestamp"},
                 {OID_TIMESTAMPTZ, "timestamp"},
                 {OID_NUMERIC, "decimal(38,18)"}};
    struct pg_type type = type_at(l, row);
    bool is_array = is_set_at(l, row, AT_IS_ARRAY);
    int digits = type.modifier < 4 ? 0 : (type.modifier - 4) >> 16,
        scale = type.modifier < 4 ? 0 : (type.modifier - 4) & 0x7ff;
    if (type.oid == OID_BYTEA && l->parcel->spec->input == INPUT_DEBEZIUM) {
        return is_array ? "array<binary>" : "binary";
    }
    if (is_array) {
        return "string";
    }
    if (type.oid == OID_NUMERIC && digits > 0 && digits <= COLUMN_DECIMAL_DIGITS_MAX &&
        scale <= digits) {
        const char *text =
            (const char *)arena_format(&l->arena, "decimal(%d,%d)", digits, scale).data;
        return text != NULL ? text : "";
    }
    for (size_t i = 0; i < sizeof(types) / sizeof(types[0]); i++) {
        if (types[i].oid == type.oid) {
            return types[i].type;
        }
    }
    return "string";
}

/* Of "id" and "ID", fields fill the one that is spelled like them, or else the first. */
static bool has_better_twin(const struct layout *l, int row, const struct column *defined)
{
    struct bytes name = name_at(l, row);
    if (defined != NULL && bytes_equal(name, defined->spelling)) {
        return false;
    }
    for (int other = 0; other < PQntuples(l->catalog); other++) {
        struct bytes twin = name_at(l, other);
        if (other != row && twin.size == name.size && names_match(twin, name) &&
            (other < row || (defined != NULL && bytes_equal(twin, defined->spelling)))) {
            return true;
        }
    }
    return false;
}

static enum status read_columns(struct layout *l, struct error *error)
{
    AUTO(buf_release) struct buf text = {0};
    size_t count = 0;
    l->is_own = is_set_at(l, 0, AT_IS_OWN);
    l->rows = arena_take(&l->arena, (size_t)PQntuples(l->catalog) * sizeof(*l->rows));
    for (int row = 0; row < PQntuples(l->catalog) && !l->arena.failed; row++) {
        struct bytes name = name_at(l, row);
        const struct column *defined = defined_column(l, name);
        if (has_better_twin(l, row, defined)) {
            continue;
        }
        if (defined != NULL && defined->spelling.size > PG_NAME_BYTES_MAX) {
            name = arena_format(&l->arena, "%s%s", (const char *)name.data,
                                (const char *)defined->spelling.data + name.size);
        }
        layout_append(l, &text,
                      arena_format(&l->arena, "%s%s %s", count > 0 ? ", " : "", in_quotes(l, name),
                                   reading_type(l, row)));
        /* The server changes no type that a view, a trigger or a policy depends on. */
        if (l->is_own && l->parcel->spec->infers_columns && is_set_at(l, row, AT_IS_USED) &&
            !takes_any_number(type_at(l, row))) {
            l->evolution.facts[count] = EVOLVE_IS_FIXED;
        }
        l->rows[count++] = row;
    }
    layout_append(l, &text, bytes_of("", 1));
    return l->arena.failed ? STATUS_NO_MEMORY
                           : columns_parse_with((const char *)text.data,
                                                &l->evolution.rules.options, &l->columns, error);
}

/* ---- from columns to the table ---- */

static const char *scalar_sql_type(struct layout *l, const struct column *column)
{
    static const char *const names[COLUMN_TYPES] = {[COLUMN_BOOLEAN] = "boolean",
                                                    [COLUMN_TINYINT] = "smallint",
                                                    [COLUMN_SMALLINT] = "smallint",
                                                    [COLUMN_INT] = "integer",
                                                    [COLUMN_BIGINT] = "bigint",
                                                    [COLUMN_FLOAT] = "real",
                                                    [COLUMN_DOUBLE] = "double precision",
                                                    [COLUMN_STRING] = "text",
                                                    [COLUMN_BINARY] = "bytea",
                                                    [COLUMN_DATE] = "date",
                                                    [COLUMN_TIMESTAMP] = "timestamptz",
                                                    [COLUMN_DECIMAL] = "numeric",
                                                    [COLUMN_ARRAY] = "jsonb",
                                                    [COLUMN_MAP] = "jsonb",
                                                    [COLUMN_STRUCT] = "jsonb"};
    const char *exact =
        column->type == COLUMN_DECIMAL && column->precision < COLUMN_DECIMAL_DIGITS_MAX
            ? (const char *)arena_format(&l->arena, "numeric(%u,%u)", column->precision,
                                         column->scale)
                  .data
            : NULL;
    return exact != NULL                     ? exact
           : column->variant == COLUMN_LOCAL ? "timestamp"
                                             : names[column->type];
}

/* Lists are jsonb, which nothing outgrows, unless a database has stated their elements. */
static void add_column(struct layout *l, const struct column *column)
{
    const struct group *group = l->parcel->group;
    bool is_array = column->type == COLUMN_ARRAY && !column_is_nested(&column->children[0]) &&
                    (group == NULL || group_has_schemas(group) || !l->parcel->spec->infers_columns);
    const struct column *scalar = is_array ? &column->children[0] : column;
    const char *stated = group != NULL && scalar->type == COLUMN_STRING
                             ? debezium_sql_type(buf_bytes(&l->schemas), column->spelling)
                             : NULL;
    const char *name = in_quotes(l, bytes_of_string(column->database_name));
    layout_append(
        l, &l->statements,
        arena_format(&l->arena,
                     "ALTER TABLE %s ADD COLUMN %s %s%s; COMMENT ON COLUMN %s.%s IS '" OWN_COLUMN
                     "'; ",
                     l->table, name, stated != NULL ? stated : scalar_sql_type(l, scalar),
                     is_array ? "[]" : "", l->table, name));
}

/* Every table has these, and so cannot get another column of that name. */
static bool is_system_column(struct bytes name)
{
    static const char *const names[] = {"tableoid", "xmin", "cmin", "xmax", "cmax", "ctid"};
    bool is_found = false;
    for (size_t i = 0; i < sizeof(names) / sizeof(names[0]); i++) {
        is_found |= names_match(name, bytes_of_string(names[i]));
    }
    return is_found;
}

static void plan_creation(struct layout *l)
{
    const struct columns *columns = l->parcel->columns;
    const struct evolve_rules *rules = &l->evolution.rules;
    AUTO(evolution_release) struct evolution stated = {.rules = *rules, .columns = columns};
    l->arena.failed |= l->parcel->group != NULL &&
                       evolving_follow_group(&stated, l->parcel->group, &l->schemas) != STATUS_OK;
    layout_append(l, &l->statements,
                  arena_format(&l->arena,
                               "CREATE TABLE %s (); COMMENT ON TABLE %s IS '" OWN_TABLE "'; ",
                               l->table, l->table));
    for (size_t i = 0; i < columns->count; i++) {
        if (!is_system_column(columns->column[i].spelling)) {
            add_column(l, &columns->column[i]);
        }
    }
    for (size_t i = 0; i < rules->key_count; i++) {
        const struct column *key = column_find(columns->all[0], rules->keys[i]);
        const char *name =
            in_quotes(l, key != NULL ? bytes_of_string(key->database_name) : rules->keys[i]);
        layout_append(
            l, &l->statements,
            i == 0 ? arena_format(&l->arena, "ALTER TABLE %s ADD PRIMARY KEY (%s", l->table, name)
                   : arena_format(&l->arena, ", %s", name));
    }
    layout_append(l, &l->statements, bytes_of(")", rules->key_count > 0));
}

static void widen_column(struct layout *l, size_t at)
{
    const struct column *before = &l->columns.column[at],
                        *column = &l->evolution.columns->column[at];
    struct pg_type present = type_at(l, l->rows[at]);
    bool is_any_number = column->type == COLUMN_DOUBLE && before->type != COLUMN_FLOAT;
    const char *type = is_any_number ? "numeric" : scalar_sql_type(l, column),
               *name = in_quotes(l, bytes_of_string(column->database_name));
    if (takes_any_number(present) && column->type != COLUMN_STRING) {
        return;
    }
    /* A cast of a double to numeric keeps 15 digits, and that of a date depends on the session's zone. */
    const char *via = present.oid == OID_FLOAT8          ? "::text"
                      : strcmp(type, "timestamptz") == 0 ? "::timestamp AT TIME ZONE 'UTC'"
                                                         : "";
    layout_append(l, &l->statements,
                  arena_format(&l->arena,
                               "ALTER TABLE %s ALTER COLUMN %s TYPE %s USING (%s%s)::%s; ",
                               l->table, name, type, name, via, type));
}

static void plan_changes(struct layout *l)
{
    const struct evolution *e = &l->evolution;
    for (size_t i = 0; l->is_own && i < e->columns->count; i++) {
        if (i >= l->columns.count) {
            add_column(l, &e->columns->column[i]);
        } else if ((e->facts[i] & EVOLVE_IS_WIDENED) != 0 && l->parcel->group != NULL) {
            widen_column(l, i);
        }
    }
}

static bool is_refused_name(const void *context, struct bytes name)
{
    (void)context;
    return name.size > PG_NAME_BYTES_MAX || is_system_column(name);
}

/* Into l->statements. Stated types get a round of their own, so that values meet the table's new ones. */
static enum status layout_plan(struct layout *l, struct error *error)
{
    const struct parcel *parcel = l->parcel;
    struct evolution *e = &l->evolution;
    bool infers = parcel->spec->infers_columns;
    e->rules = evolving_rules(parcel->spec, EVOLVE_DATABASE, l->keys);
    e->rules.forbids = is_refused_name;
    e->columns = &l->columns;
    if (PQntuples(l->catalog) == 0) {
        if (infers && !parcel->spec->no_create) {
            plan_creation(l);
        }
        return STATUS_OK;
    }
    enum status status = read_columns(l, error);
    if (status == STATUS_OK && l->is_own) {
        status = !infers                 ? evolution_declare(e, parcel->columns)
                 : parcel->group != NULL ? evolving_follow_group(e, parcel->group, &l->schemas)
                                         : STATUS_OK;
        plan_changes(l);
    }
    if (status == STATUS_OK && infers && parcel->group != NULL && l->statements.size == 0) {
        status = evolving_see_group(e, parcel->group);
        plan_changes(l);
    }
    return status;
}

/* ---- what the delivery fills ---- */

/* A change replaces all columns that the delivery fills, so those must not depend on the window. Debezium's
 * events name them all. */
static bool fills_named_columns(const struct spec *spec)
{
    return spec->unique_keys[0] == '\0' || spec->input == INPUT_DEBEZIUM;
}

/* Without it, changes would become ordinary rows. */
static bool is_essential(const struct layout *l, const struct column *column)
{
    bool is_key = names_match(column->spelling, bytes_of_string(CHANGE_DELETED));
    for (size_t i = 0; i < l->evolution.rules.key_count; i++) {
        is_key |= names_match(column->spelling, l->keys[i]);
    }
    return is_key;
}

static enum status choose_columns(struct layout *l, struct columns *out, struct error *error)
{
    AUTO(buf_release) struct buf text = {0};
    const struct evolution *e = &l->evolution;
    const struct columns *defined = l->parcel->columns;
    for (size_t i = 0; i < l->columns.count; i++) {
        bool is_named =
            (e->facts[i] & EVOLVE_IS_NAMED) != 0 && fills_named_columns(l->parcel->spec);
        if (is_named || is_set_at(l, l->rows[i], AT_IS_FILLED) ||
            &l->columns.column[i] == l->columns.rest ||
            defined_column(l, name_at(l, l->rows[i])) != NULL) {
            l->arena.failed |= column_write(&e->columns->column[i], &text) != STATUS_OK;
        }
    }
    if (text.size == 0) {
        return STATUS_OK; /* the server names a column that it lacks */
    }
    for (size_t i = 0; i < defined->count; i++) {
        const struct column *column = &defined->column[i];
        if (is_essential(l, column) && column_find(l->columns.all[0], column->spelling) == NULL) {
            l->arena.failed |= column_write(column, &text) != STATUS_OK;
        }
    }
    layout_append(l, &text, bytes_of("", 1));
    return l->arena.failed
               ? STATUS_NO_MEMORY
               : columns_parse_with((const char *)text.data, &e->rules.options, out, error);
}

/* ---- the whole ---- */

/* UNSUPPORTED: the server lacks PostgreSQL's catalog. */
static enum status layout_look(struct sql *sql, const struct target *target, struct layout *l,
                               const char *literal, struct error *error)
{
    struct bytes query = arena_format(&l->arena, LAYOUT_QUERY, literal);
    enum status status = query.data == NULL
                             ? STATUS_NO_MEMORY
                             : sql_query(sql, target, (const char *)query.data, &l->catalog, error);
    if (status == STATUS_INVALID || status == STATUS_NOT_FOUND || status == STATUS_DENIED ||
        (status == STATUS_OK && PQnfields(l->catalog) != AT_COUNT)) {
        status = sql_run(sql, target, "ROLLBACK TO SAVEPOINT weir_layout", error);
        return status == STATUS_OK ? STATUS_UNSUPPORTED : status;
    }
    return status == STATUS_OK ? sql_run(sql, target, "RELEASE SAVEPOINT weir_layout", error)
                               : status;
}

/* Shards take turns at changing the table, and look at it again once it is their turn. */
static enum status follow_rounds(struct sql *sql, const struct target *target, struct layout base,
                                 const char *literal, struct columns *out, struct receipt *receipt,
                                 struct error *error)
{
    enum status status = STATUS_OK;
    for (int round = 0; status == STATUS_OK && round < FOLLOW_ROUNDS_MAX; round++) {
        AUTO(layout_release) struct layout l = base;
        status = layout_look(sql, target, &l, literal, error);
        status = status == STATUS_OK ? layout_plan(&l, error) : status;
        if (status == STATUS_OK && l.statements.size == 0 && !l.arena.failed) {
            bool infers = l.parcel->spec->infers_columns;
            receipt->remedy = !infers                               ? REMEDY_NONE
                              : l.is_own                            ? REMEDY_DECLARE
                              : fills_named_columns(l.parcel->spec) ? REMEDY_ALTER
                                                                    : REMEDY_ALTER_AND_DECLARE;
            return infers && l.columns.count > 0 ? choose_columns(&l, out, error) : STATUS_OK;
        }
        layout_append(&l, &l.statements, bytes_of("", 1));
        struct bytes text =
            round > 0
                ? buf_bytes(&l.statements)
                : arena_format(&l.arena, "SELECT pg_advisory_xact_lock(hashtext('weir ' || %s))",
                               literal);
        status = status == STATUS_OK && l.arena.failed ? STATUS_NO_MEMORY : status;
        status =
            status == STATUS_OK ? sql_run(sql, target, (const char *)text.data, error) : status;
        if (status == STATUS_OK && round > 0 && l.parcel->group != NULL) {
            column_notices_merge(&receipt->notices, &l.evolution.notices);
            trace(TRACE_INFO, "delivery", "%s: %.2000s", l.parcel->delivery,
                  (const char *)text.data);
        }
    }
    return status != STATUS_OK
               ? status
               : error_set(error, STATUS_BUSY, "the columns of %s keep changing", base.table);
}

enum status table_follow(struct sql *sql, const struct target *target, const struct parcel *parcel,
                         struct columns *out, struct receipt *receipt, struct error *error)
{
    AUTO(buf_release) struct buf table = {0};
    const struct spec *spec = parcel->spec;
    if (parcel->columns->count == 0 || !(spec->infers_columns || spec->alters_table)) {
        return STATUS_OK;
    }
    char *literal =
        rows_table(spec->table, &table) == STATUS_OK && buf_append(&table, "", 1) == STATUS_OK
            ? PQescapeLiteral(sql->conn, (const char *)table.data, table.size - 1)
            : NULL;
    const struct layout base = {.parcel = parcel, .table = (const char *)table.data};
    enum status status = literal == NULL
                             ? STATUS_NO_MEMORY
                             : follow_rounds(sql, target, base, literal, out, receipt, error);
    PQfreemem(literal);
    return status == STATUS_NO_MEMORY     ? error_set(error, status, "out of memory")
           : status == STATUS_UNSUPPORTED ? STATUS_OK
                                          : status;
}
