#include "apps/delivery/database/sql.h"

#include <stdio.h>
#include <stdlib.h>

#include "apps/delivery/database/commits.h"
#include "apps/delivery/database/connection.h"
#include "apps/delivery/database/copy.h"
#include "apps/delivery/database/follow.h"
#include "apps/delivery/database/mark.h"
#include "apps/delivery/database/table.h"
#include "apps/delivery/database/upsert.h"
#include "apps/delivery/record/failure.h"
#include "apps/delivery/record/reason.h"
#include "base/array.h"
#include "base/cleanup.h"
#include "base/clock.h"

enum {
    UPSERT_BYTES = 4 * 1024 * 1024, /* of the rows of a statement, which the server has in memory */
    BACKLOG_BYTES = UPSERT_BYTES / 4,
    REDSHIFT_LOAD_WAIT_MS = 10 * 60 * 1000, /* for the loads of all other shards */
    POSTGRES_LOAD_WAIT_MS = 2 * 60 * 1000,  /* for a connection, while none is returned */
    TRY_WAIT_MS = 30 * 1000,
};

/* ---- the transaction ---- */

/* The timeouts keep a frozen worker from holding the mark's lock against the one that takes over.
 * They are LOCAL because behind a pooler the session is not ours. Deferred constraints are checked
 * by each COPY, where the row can be found. A checkpoint follows the commit, so that has to wait for
 * the server's disk. */
static enum status begin(struct sql *sql, const struct target *target, struct error *error)
{
    if (target->type == TARGET_REDSHIFT) {
        return sql_run(sql, target, "BEGIN", error);
    }
    static const char optional[] = "; SET CONSTRAINTS ALL IMMEDIATE; "
                                   "SELECT set_config('synchronous_commit', 'local', true) "
                                   "WHERE current_setting('synchronous_commit', true) = 'off'";
    char text[128 + sizeof(optional)];
    (void)snprintf(text, sizeof(text),
                   "BEGIN; SET LOCAL idle_in_transaction_session_timeout = '30s'; "
                   "SET LOCAL lock_timeout = '10s'%s",
                   sql->lacks_set_constraints ? "" : optional);
    enum status status = sql_run(sql, target, text, error);
    if (strcmp(sql->code, "42601") == 0 || strcmp(sql->code, "0A000") == 0) {
        sql->lacks_set_constraints = true; /* for the next attempt */
    }
    return status;
}

void sql_rollback(struct sql *sql)
{
    sql_disconnect(sql);
}

enum status sql_commit(struct sql *sql, const struct target *target, bool *out_is_rolled_back,
                       struct error *error)
{
    if (sql->conn == NULL || PQtransactionStatus(sql->conn) != PQTRANS_INTRANS) {
        sql_disconnect(sql);
        return error_set(error, STATUS_UNAVAILABLE, "%s: the connection was lost", target->url);
    }
    enum status status = sql_run(sql, target, "COMMIT", error);
    /* A proxy that has lost the server says 08, and 40003 means that the outcome is unknown. */
    *out_is_rolled_back = status != STATUS_OK && sql->code[0] != '\0' &&
                          PQtransactionStatus(sql->conn) == PQTRANS_IDLE &&
                          strncmp(sql->code, "08", 2) != 0 && strcmp(sql->code, "40003") != 0;
    commits_note_end(sql, status == STATUS_OK);
    if (status != STATUS_OK) {
        sql_disconnect(sql);
    }
    sql_release(sql);
    return status;
}

/* ---- PostgreSQL ---- */

/* The rows of a group on their way into a table. */
struct load {
    struct sql *sql;
    const struct target *target;
    const struct parcel *parcel;
    struct parcel followed; /* that, if the table states its columns */
    struct columns of_table;
    struct receipt *receipt;
    struct buf table, columns, statement; /* each with a zero behind it */
    struct rows rows;
    struct upsert upsert; /* of a keyed delivery */
    bool is_table_checked, is_catalog_checked;
    size_t *orphans; /* rows that a foreign key has refused */
    size_t orphan_count, orphan_capacity;
    bool is_last_try;
};

static void load_release(struct load *load)
{
    buf_release(&load->table);
    buf_release(&load->columns);
    buf_release(&load->statement);
    columns_release(&load->of_table);
    rows_release(&load->rows);
    upsert_release(&load->upsert);
    free(load->orphans);
}

static enum status write_statement(struct load *load)
{
    struct buf *out = &load->statement;
    enum status status = rows_table(load->parcel->spec->table, &load->table);
    status = status == STATUS_OK ? rows_columns(load->parcel->columns, &load->columns) : status;
    const struct bytes parts[] = {bytes_of_string("COPY "), buf_bytes(&load->table),
                                  buf_bytes(&load->columns), bytes_of(" FROM STDIN", 12)};
    for (size_t i = 0; i < sizeof(parts) / sizeof(parts[0]) && status == STATUS_OK; i++) {
        status = buf_append(out, parts[i].data, parts[i].size);
    }
    status = status == STATUS_OK ? buf_append(&load->table, "", 1) : status;
    return status == STATUS_OK ? buf_append(&load->columns, "", 1) : status;
}

static bool is_keyed(const struct load *load)
{
    return load->parcel->spec->unique_keys[0] != '\0';
}

static enum status load_open(struct load *load, struct error *error)
{
    struct receipt unused = {0};
    enum status status = table_follow(load->sql, load->target, load->parcel, &load->of_table,
                                      load->receipt != NULL ? load->receipt : &unused, error);
    if (status != STATUS_OK) {
        return status;
    }
    if (load->of_table.count > 0) {
        load->rows.decoder.documents = load->parcel->columns;
        load->followed = *load->parcel;
        load->followed.columns = &load->of_table;
        load->parcel = &load->followed;
    }
    if (write_statement(load) != STATUS_OK) {
        return error_set(error, STATUS_NO_MEMORY, "out of memory");
    }
    status = is_keyed(load) ? upsert_open(load->sql, load->target, load->parcel,
                                          (const char *)load->table.data, &load->upsert, error)
                            : STATUS_OK;
    load->rows.is_key = load->upsert.is_key;
    return status;
}

/* A column that must have a value and gets none, by the delivery, a default or a trigger. */
static enum status check_required(struct load *load, struct error *error)
{
    AUTO(arena_release) struct arena arena = {0};
    PGconn *conn = load->sql->conn;
    char *table = PQescapeLiteral(conn, (const char *)load->table.data, load->table.size - 1);
    char *columns = PQescapeLiteral(conn, (const char *)load->columns.data, load->columns.size - 1);
    struct bytes text =
        table == NULL || columns == NULL
            ? (struct bytes){0}
            : arena_format(
                  &arena,
                  "SELECT attname FROM pg_attribute JOIN pg_type t ON t.oid = atttypid "
                  "WHERE attrelid = %s::regclass AND attnum > 0 AND attnotnull "
                  "AND NOT atthasdef AND attidentity = '' AND typdefault IS NULL "
                  "AND strpos(%s, '\"' || replace(attname, '\"', '\"\"') || "
                  "CASE WHEN octet_length(attname) > 59 THEN '' ELSE '\"' END) = 0 " /* cut */
                  "AND NOT EXISTS (SELECT 1 FROM pg_trigger "
                  "WHERE tgrelid = attrelid AND tgtype & 7 = 7)", /* BEFORE INSERT, ROW */
                  table, columns);
    PQfreemem(table);
    PQfreemem(columns);
    if (text.data == NULL) {
        return error_set(error, STATUS_NO_MEMORY, "out of memory");
    }
    PGresult *result = NULL;
    enum status status =
        sql_query(load->sql, load->target, (const char *)text.data, &result, error);
    if (status == STATUS_OK && PQntuples(result) > 0) {
        status = error_set(error, STATUS_INVALID,
                           "%s: the column \"%s\" of %s is NOT NULL without a default, and the "
                           "delivery does not fill it",
                           load->target->url, PQgetvalue(result, 0, 0), load->parcel->spec->table);
    }
    PQclear(result);
    return status;
}

/* Fails for what would refuse every row: that is the table's trouble, and not a record's. The empty
 * COPY keeps its lock, so the table cannot be altered for the rest of the transaction. */
static enum status check_table(struct load *load, bool with_catalog, struct error *error)
{
    enum status status = STATUS_OK;
    if (!load->is_table_checked) {
        load->is_table_checked = true;
        bool may_delete = load->rows.deletion_count > 0 || load->rows.count == 0;
        status = is_keyed(load)
                     ? upsert_check(&load->upsert, may_delete, error)
                     : sql_copy(load->sql, load->target, (const char *)load->statement.data,
                                (struct bytes){0}, error);
        if (status != STATUS_OK) {
            reason_reveal(error->text); /* it has sent no row */
        }
    }
    if (status == STATUS_OK && with_catalog && !load->is_catalog_checked) {
        load->is_catalog_checked = true;
        status = check_required(load, error);
    }
    return status;
}

static enum status refuse(struct load *load, size_t at, const char *code, const char *text)
{
    struct failure failure = {.type = FAILED_DATABASE,
                              .code = code,
                              .text = text,
                              .record = load->rows.records[at],
                              .attempts = load->parcel->attempts,
                              .item = *load->rows.items[at],
                              .ended_ms = clock_unix_ms()};
    if (decoder_json(&load->rows.decoder, &failure.item, &failure.record, &(struct error){0}) ==
        STATUS_NO_MEMORY) {
        return STATUS_NO_MEMORY;
    }
    if (record_is_blank(failure.record)) {
        return STATUS_OK;
    }
    if (strcmp(code, "23503") == 0 && !load->is_last_try) {
        if (!ARRAY_ROOM(load->orphans, load->orphan_count, load->orphan_capacity)) {
            return STATUS_NO_MEMORY;
        }
        load->orphans[load->orphan_count++] = at;
        return STATUS_OK;
    }
    load->receipt->refused++;
    return failure_write(&failure, &load->receipt->failed);
}

/* When a row may be the cause of a failure, halves are tried, down to the rows that fail alone. */
/* NOLINTNEXTLINE(misc-no-recursion): as deep as the logarithm of the rows */
static enum status copy_range(struct load *load, size_t first, size_t count, struct error *error)
{
    struct sql *sql = load->sql;
    const struct target *target = load->target;
    enum status status = sql_run(sql, target, "SAVEPOINT weir", error);
    if (status != STATUS_OK) {
        return status;
    }
    status = is_keyed(load) ? upsert_apply(&load->upsert, &load->rows, first, count, error)
                            : sql_copy(sql, target, (const char *)load->statement.data,
                                       rows_text(&load->rows, first, count), error);
    if (status == STATUS_OK) {
        return sql_run(sql, target, "RELEASE SAVEPOINT weir", error);
    }
    if (!sql_may_be_row_error(sql->code, sql->is_in_value)) {
        return status;
    }
    struct error why = *error;
    char code[SQL_CODE_BYTES];
    memcpy(code, sql->code, sizeof(code));
    status = sql_run(sql, target, "ROLLBACK TO SAVEPOINT weir; RELEASE SAVEPOINT weir", error);
    bool was_locked = load->is_table_checked;
    status = status == STATUS_OK ? check_table(load, strcmp(code, "23502") == 0, error) : status;
    if (status == STATUS_OK && count == 1 && !was_locked) {
        return copy_range(load, first, 1, error); /* the table may have been altered in between */
    }
    if (status == STATUS_OK && count == 1) {
        status = refuse(load, first, code, why.text);
        return status == STATUS_OK ? status : error_set(error, status, "out of memory");
    }
    status = status == STATUS_OK ? copy_range(load, first, count / 2, error) : status;
    return status == STATUS_OK ? copy_range(load, first + count / 2, count - count / 2, error)
                               : status;
}

/* A first load has only new keys, which COPY stores in less than half the time. After a failure, which
 * the server logs, that is tried ever more rarely. */
static enum status apply_range(struct load *load, size_t first, size_t count, struct error *error)
{
    struct sql *sql = load->sql;
    struct bytes text = rows_text(&load->rows, first, count);
    if (text.size < BACKLOG_BYTES || load->rows.deletion_count > 0) {
        return copy_range(load, first, count, error);
    }
    uint64_t misses = sql->uncopied_ranges++;
    if ((misses & (misses - 1)) != 0) {
        return copy_range(load, first, count, error);
    }
    enum status status = check_table(load, false, error); /* the key has a unique index */
    status = status == STATUS_OK ? sql_run(sql, load->target, "SAVEPOINT weir", error) : status;
    if (status != STATUS_OK) {
        return status;
    }
    if (sql_copy(sql, load->target, (const char *)load->statement.data, text, error) == STATUS_OK) {
        sql->uncopied_ranges = 0;
        return sql_run(sql, load->target, "RELEASE SAVEPOINT weir", error);
    }
    status =
        sql_run(sql, load->target, "ROLLBACK TO SAVEPOINT weir; RELEASE SAVEPOINT weir", error);
    return status == STATUS_OK ? copy_range(load, first, count, error) : status;
}

static enum status apply_changes(struct load *load, struct error *error)
{
    enum status status = STATUS_OK;
    load->is_last_try = true; /* a second try would come after later changes of its key */
    for (size_t first = 0, count = 1; first < load->rows.count && status == STATUS_OK; count++) {
        if (first + count == load->rows.count ||
            rows_text(&load->rows, first, count).size >= UPSERT_BYTES) {
            status = apply_range(load, first, count, error);
            first += count;
            count = 0;
        }
    }
    /* After a rewind, no mark keeps a frozen worker from overwriting newer rows. */
    return status == STATUS_OK ? parcel_check_lease(load->parcel, error) : status;
}

static enum status insert(struct sql *sql, const struct target *target, const struct parcel *parcel,
                          struct receipt *receipt, struct error *error)
{
    AUTO(load_release)
    struct load load = {.sql = sql, .target = target, .parcel = parcel, .receipt = receipt};
    enum status status = load_open(&load, error);
    status = status == STATUS_OK
                 ? table_make_rows(sql, target, load.parcel, &load.rows, receipt, error)
                 : status;
    if (status != STATUS_OK) {
        return status;
    }
    if (is_keyed(&load)) {
        return apply_changes(&load, error);
    }
    status = load.rows.count == 0 ? STATUS_OK : copy_range(&load, 0, load.rows.count, error);
    /* Halving may have parted a row from a later one that it refers to. */
    load.is_last_try = true;
    while (status == STATUS_OK && load.orphan_count > 0) {
        status = copy_range(&load, load.orphans[--load.orphan_count], 1, error);
    }
    return status;
}

/* ---- Redshift ---- */

/* The table and its columns are there. Whoever may only insert cannot find that out. */
static enum status check_redshift_table(struct sql *sql, const struct target *target,
                                        const struct spec *spec, struct error *error)
{
    AUTO(arena_release) struct arena arena = {0};
    struct bytes text =
        arena_format(&arena, "SELECT %s FROM %s LIMIT 0",
                     spec->table_columns[0] != '\0' ? spec->table_columns : "1", spec->table);
    enum status status = text.data == NULL ? error_set(error, STATUS_NO_MEMORY, "out of memory")
                                           : sql_run(sql, target, (const char *)text.data, error);
    return status == STATUS_DENIED ? STATUS_OK : status;
}

/* ---- both ---- */

static enum status open_transaction(struct sql *sql, const struct target *target, uint64_t delivery,
                                    uint32_t wait_ms, struct error *error)
{
    enum status status = sql_connect(sql, target, delivery, wait_ms, error);
    if (status == STATUS_OK && target->type == TARGET_REDSHIFT) { /* it has no lock_timeout */
        char text[64];
        (void)snprintf(text, sizeof(text), "SET statement_timeout TO %u", wait_ms);
        status = sql_run(sql, target, text, error);
    }
    status = status == STATUS_OK ? mark_create_table(sql, target, error) : status;
    status = status == STATUS_OK ? begin(sql, target, error) : status;
    return status == STATUS_OK ? commits_check(sql, target, error) : status;
}

bool sql_check_commit(struct sql *sql, const struct target *target)
{
    struct error ignored;
    if (sql->committed.id[0] == '\0' || target->type != TARGET_POSTGRES ||
        (open_transaction(sql, target, 0, TRY_WAIT_MS, &ignored) == STATUS_OK &&
         sql_run(sql, target, "ROLLBACK", &ignored) == STATUS_OK)) {
        sql_release(sql);
        return true;
    }
    sql_disconnect(sql);
    return false;
}

enum status sql_send(struct sql *sql, const struct target *target, const struct parcel *parcel,
                     struct receipt *receipt, struct error *error)
{
    uint32_t wait_ms =
        target->type == TARGET_REDSHIFT ? REDSHIFT_LOAD_WAIT_MS : POSTGRES_LOAD_WAIT_MS;
    enum status status = open_transaction(sql, target, parcel->origin.delivery, wait_ms, error);
    if (status == STATUS_OK && !parcel->is_trial) {
        status = mark_set(sql, target, parcel, receipt, error);
    }
    bool is_due = status == STATUS_OK && (parcel->is_trial || receipt->is_absent);
    if (is_due && target->type == TARGET_POSTGRES) {
        status = insert(sql, target, parcel, receipt, error);
    } else if (is_due && parcel->manifest[0] != '\0') {
        status = copy_files(sql, target, parcel, error);
    }
    struct error ignored;
    if (status == STATUS_OK && !parcel->is_trial) {
        receipt_settle(receipt, 0, parcel->group->records, RECORD_DELIVERED);
        receipt->is_open = true;
    } else if ((status != STATUS_OK && status != STATUS_VALIDATION) ||
               sql_run(sql, target, "ROLLBACK", &ignored) != STATUS_OK) {
        sql_disconnect(sql); /* which rolls back, whatever it was */
    } else {
        sql_release(sql);
    }
    return status;
}

enum status sql_try(struct sql *sql, const struct target *target, const struct spec *spec,
                    const struct columns *columns, struct error *error)
{
    const struct parcel parcel = {.spec = spec, .columns = columns};
    AUTO(load_release) struct load load = {.sql = sql, .target = target, .parcel = &parcel};
    enum status status = open_transaction(sql, target, 0, TRY_WAIT_MS, error);
    status =
        status == STATUS_OK ? mark_set(sql, target, &parcel, &(struct receipt){0}, error) : status;
    if (status == STATUS_OK && target->type == TARGET_REDSHIFT) {
        status = check_redshift_table(sql, target, spec, error);
    } else if (status == STATUS_OK) {
        status = load_open(&load, error);
        status = status == STATUS_OK ? check_table(&load, true, error) : status;
        status = status == STATUS_OK ? table_check_types(sql, target, load.parcel, error) : status;
    }
    sql_disconnect(sql);
    return status;
}
