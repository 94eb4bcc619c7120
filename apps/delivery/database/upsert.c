#include "apps/delivery/database/upsert.h"

#include <string.h>

#include "apps/delivery/database/changes.h"
#include "base/cleanup.h"
#include "lib/delivery/spec/usable.h"

enum {
    PART_NAME,
    PART_ARRAY,
    PART_TYPE,
    PART_INTERVAL,
    PART_COLLATION,
    PART_REFERS_TO_ITSELF,
    PART_LACKS_DELETE_POLICY,
    PART_CHECKS_DELETIONS,
    PART_COUNT
};

/* For each name in $2, the parts of the expression that reads its values. They travel in an array of
 * their own type, or else as text. A cast rounds numbers and times as the table does, so that a
 * deletion finds its row. It has no length, since it would cut a string that is too long. */
static const char parts_query[] =
    "SELECT quote_ident(c.name), "
    "CASE WHEN typarray <> 0 AND typdelim = ',' THEN format_type(typarray, -1) ELSE 'text[]' END, "
    "coalesce(format_type(atttypid, "
    "CASE WHEN typcategory IN ('N', 'D', 'T') THEN atttypmod ELSE -1 END), 'text'), "
    "CASE WHEN atttypid = 'interval'::regtype THEN atttypmod END, "
    "(SELECT ' COLLATE ' || collnamespace::regnamespace || '.' || quote_ident(collname) "
    "FROM pg_collation o WHERE o.oid = attcollation), "
    "EXISTS (SELECT 1 FROM pg_constraint WHERE conrelid = $1::regclass AND confrelid = conrelid), "
    "row_security_active($1::regclass::oid) AND NOT EXISTS (SELECT 1 "
    "FROM pg_policy, unnest(polroles) r(id) WHERE polrelid = $1::regclass AND polpermissive "
    "AND polcmd IN ('d', '*') AND coalesce(pg_has_role(nullif(r.id, 0::oid), 'USAGE'), true)), "
    /* A rule or a trigger BEFORE DELETE may keep rows on purpose. */
    "row_security_active($1::regclass::oid) AND NOT EXISTS ("
    "SELECT 1 FROM pg_trigger WHERE tgrelid = $1::regclass AND tgtype & 11 = 11 UNION ALL "
    "SELECT 1 FROM pg_rewrite WHERE ev_class = $1::regclass AND ev_type = '4') "
    "FROM json_array_elements_text($2) WITH ORDINALITY c(name, n) "
    "LEFT JOIN pg_attribute ON attrelid = $1::regclass AND attname = c.name::name "
    "LEFT JOIN pg_type t ON t.oid = atttypid ORDER BY n";

/* ---- statements ---- */

/* Lists with commas. */
struct clauses {
    struct buf names, values, assignments;
    struct buf key_names, key_values, key_aliases;
};

static void clauses_release(struct clauses *clauses)
{
    buf_release(&clauses->names);
    buf_release(&clauses->values);
    buf_release(&clauses->assignments);
    buf_release(&clauses->key_names);
    buf_release(&clauses->key_values);
    buf_release(&clauses->key_aliases);
}

/* A failure is remembered in the arena. */
static void list_item(struct arena *arena, struct buf *list, struct bytes item)
{
    arena->failed = arena->failed || (list->size > 0 && buf_append(list, ",", 1) != STATUS_OK) ||
                    buf_append(list, item.data, item.size) != STATUS_OK;
}

static const char *list_text(struct arena *arena, const struct buf *list)
{
    const char *text =
        list->size > 0 ? (const char *)arena_copy(arena, buf_bytes(list)).data : NULL;
    return text != NULL ? text : "";
}

static struct bytes unnest(struct arena *arena, const PGresult *parts, int column, int parameter)
{
    if (PQgetisnull(parts, column, PART_INTERVAL) ==
        0) { /* in an `interval day`, 3 is three days */
        return arena_format(arena, "interval_in(textout(unnest($%d::text[])), 0, %s)", parameter,
                            PQgetvalue(parts, column, PART_INTERVAL));
    }
    return arena_format(arena, "unnest($%d::%s)::%s%s", parameter,
                        PQgetvalue(parts, column, PART_ARRAY), PQgetvalue(parts, column, PART_TYPE),
                        PQgetvalue(parts, column, PART_COLLATION));
}

/* The server groups the changes, since only it knows which keys are equal. `n` is changes.order. */
static const char *delete_statement(struct arena *arena, const char *table, const struct clauses *c,
                                    const char *condition)
{
    const char *aliases = list_text(arena, &c->key_aliases);
    struct bytes text = arena_format(
        arena,
        "DELETE FROM %s WHERE (%s) IN (SELECT %s FROM (SELECT unnest($1::bigint[]), %s) c(n, %s) "
        "GROUP BY %s HAVING %s)",
        table, list_text(arena, &c->key_names), aliases, list_text(arena, &c->key_values), aliases,
        aliases, condition);
    return (const char *)text.data;
}

static void write_statements(struct upsert *u, const char *table, const PGresult *parts)
{
    AUTO(clauses_release) struct clauses c = {0};
    struct arena *arena = &u->arena;
    for (int i = 0, keys = 0; i < PQntuples(parts) && (size_t)i < u->parcel->columns->count; i++) {
        const char *name = PQgetvalue(parts, i, PART_NAME);
        list_item(arena, &c.names, bytes_of_string(name));
        list_item(arena, &c.values, unnest(arena, parts, i, i + 1));
        if (u->is_key[i]) {
            keys++;
            list_item(arena, &c.key_names, bytes_of_string(name));
            list_item(arena, &c.key_values, unnest(arena, parts, i, keys + 1));
            list_item(arena, &c.key_aliases, arena_format(arena, "k%d", keys));
        } else {
            list_item(arena, &c.assignments, arena_format(arena, "%s = excluded.%s", name, name));
        }
    }
    struct bytes insert = arena_format(
        arena,
        "INSERT INTO %s AS t (%s) OVERRIDING SYSTEM VALUE SELECT %s ON CONFLICT (%s) DO %s %s",
        table, list_text(arena, &c.names), list_text(arena, &c.values),
        list_text(arena, &c.key_names), c.assignments.size > 0 ? "UPDATE SET" : "NOTHING",
        list_text(arena, &c.assignments));
    u->insert = (const char *)insert.data;
    u->delete_reinserted = delete_statement(arena, table, &c, "max(n % 2) > max(n) % 2");
    u->delete_others = delete_statement(arena, table, &c, "max(n) % 2 > 0");
}

enum status upsert_open(struct sql *sql, const struct target *target, const struct parcel *parcel,
                        const char *table, struct upsert *out, struct error *error)
{
    AUTO(json_release) struct json names = {.compact = true};
    const struct columns *columns = parcel->columns;
    *out = (struct upsert){.sql = sql, .target = target, .parcel = parcel};
    out->is_key = arena_take(&out->arena, (columns->count + 1) * sizeof(*out->is_key));
    out->parameters = arena_take(&out->arena, (columns->count + 1) * sizeof(*out->parameters));
    json_array_begin(&names, NULL);
    for (size_t i = 0; i < columns->count; i++) {
        json_string(&names, NULL, columns->column[i].database_name);
    }
    json_array_end(&names);
    const char *const parameters[] = {table, list_text(&out->arena, &names.out)};
    struct bytes lock = arena_format(&out->arena, "SELECT 1 FROM %s LIMIT 0", table);
    if (out->arena.failed || names.failed) {
        return error_set(error, STATUS_NO_MEMORY, "out of memory");
    }
    PGresult *parts = NULL;
    enum status status = spec_find_key_columns(parcel->spec, columns, out->is_key, error);
    status = status == STATUS_OK ? sql_run(sql, target, (const char *)lock.data, error) : status;
    if (status == STATUS_OK) {
        status = sql_query_with(sql, target, parts_query, parameters, 2, &parts, error);
    }
    if (status == STATUS_OK && (PQnfields(parts) < PART_COUNT || PQntuples(parts) == 0)) {
        status = error_set(error, STATUS_INVALID, "%s has no catalog of PostgreSQL", target->url);
    } else if (status == STATUS_OK) {
        out->refers_to_itself = *PQgetvalue(parts, 0, PART_REFERS_TO_ITSELF) == 't';
        out->lacks_delete_policy = *PQgetvalue(parts, 0, PART_LACKS_DELETE_POLICY) == 't';
        out->checks_deletions = *PQgetvalue(parts, 0, PART_CHECKS_DELETIONS) == 't';
        write_statements(out, table, parts);
    }
    PQclear(parts);
    return out->arena.failed ? error_set(error, STATUS_NO_MEMORY, "out of memory") : status;
}

void upsert_release(struct upsert *upsert)
{
    arena_release(&upsert->arena);
}

/* ---- running them ---- */

static enum status execute(const struct upsert *u, const char *statement, size_t parameter_count,
                           struct error *error)
{
    PGresult *result = NULL;
    enum status status = sql_query_with(u->sql, u->target, statement, u->parameters,
                                        parameter_count, &result, error);
    PQclear(result);
    return status;
}

static enum status run_insert(const struct upsert *u, const struct changes *changes,
                              struct error *error)
{
    for (size_t i = 0; i < changes->column_count; i++) {
        u->parameters[i] = (const char *)changes->values[i].data;
    }
    enum status status = execute(u, u->insert, changes->column_count, error);
    return strcmp(u->sql->code, "42P10") != 0
               ? status
               : error_set(error, status,
                           "%s: %s needs a primary key or unique index on exactly (%s)",
                           u->target->url, u->parcel->spec->table, u->parcel->spec->unique_keys);
}

static enum status deny_deletion(const struct upsert *u, struct error *error)
{
    memcpy(u->sql->code, "42501", SQL_CODE_BYTES); /* as for a missing privilege */
    return error_set(error, STATUS_DENIED,
                     "%s: %s has row-level security, and no policy lets the user DELETE these rows",
                     u->target->url, u->parcel->spec->table);
}

/* A DELETE skips the rows that its policies exclude, without an error. */
static enum status check_deleted(const struct upsert *u, const char *statement,
                                 size_t parameter_count, struct error *error)
{
    AUTO(arena_release) struct arena arena = {0};
    struct bytes query = arena_format(&arena, "SELECT 1%s", statement + strlen("DELETE"));
    if (query.data == NULL) {
        return error_set(error, STATUS_NO_MEMORY, "out of memory");
    }
    PGresult *kept = NULL;
    enum status status = sql_query_with(u->sql, u->target, (const char *)query.data, u->parameters,
                                        parameter_count, &kept, error);
    status = status == STATUS_OK && PQntuples(kept) > 0 ? deny_deletion(u, error) : status;
    PQclear(kept);
    return status;
}

static enum status run_delete(const struct upsert *u, const char *statement,
                              const struct changes *changes, struct error *error)
{
    if (u->lacks_delete_policy) {
        return deny_deletion(u, error);
    }
    size_t count = 0;
    u->parameters[count++] = (const char *)changes->order.data;
    for (size_t i = 0; i < changes->column_count; i++) {
        if (u->is_key[i]) {
            u->parameters[count++] = (const char *)changes->keys[i].data;
        }
    }
    enum status status = execute(u, statement, count, error);
    return status == STATUS_OK && u->checks_deletions ? check_deleted(u, statement, count, error)
                                                      : status;
}

static enum status apply_together(const struct upsert *upsert, const struct rows *rows,
                                  size_t first, size_t count, struct error *error)
{
    AUTO(changes_release) struct changes changes = {0};
    enum status status = changes_make(rows, upsert->parcel->columns->count, first, count, &changes);
    if (status == STATUS_INVALID) {
        memcpy(upsert->sql->code, "22021", SQL_CODE_BYTES); /* as the server rejects it in a COPY */
        return error_set(error, status, "PostgreSQL cannot store the character U+0000");
    }
    if (status != STATUS_OK) {
        return error_set(error, status, "out of memory");
    }
    if (changes.deletion_count > 0 && changes.upsert_count > 0) {
        status = run_delete(upsert, upsert->delete_reinserted, &changes, error);
    }
    if (status == STATUS_OK && changes.upsert_count > 0) {
        status = run_insert(upsert, &changes, error);
    }
    if (status == STATUS_OK && changes.deletion_count > 0) {
        status = run_delete(upsert, upsert->delete_others, &changes, error);
    }
    return status;
}

/* Where a deletion can cascade to other rows of the table, it keeps its place among the upserts. */
enum status upsert_apply(const struct upsert *upsert, const struct rows *rows, size_t first,
                         size_t count, struct error *error)
{
    enum status status = STATUS_OK;
    for (size_t at = first + 1, end = first + count; at <= end && status == STATUS_OK; at++) {
        if (at == end ||
            (upsert->refers_to_itself && rows->is_deletion[at] != rows->is_deletion[first])) {
            status = apply_together(upsert, rows, first, at - first, error);
            first = at;
        }
    }
    return status;
}

enum status upsert_check(const struct upsert *upsert, bool with_deletions, struct error *error)
{
    AUTO(changes_release) struct changes none = {0};
    if (changes_make(&(struct rows){0}, upsert->parcel->columns->count, 0, 0, &none) != STATUS_OK) {
        return error_set(error, STATUS_NO_MEMORY, "out of memory");
    }
    enum status status = run_insert(upsert, &none, error);
    return status == STATUS_OK && with_deletions
               ? run_delete(upsert, upsert->delete_others, &none, error)
               : status;
}
