#include "apps/delivery/sink/sql.h"

#include <netdb.h>
#include <poll.h>
#include <stdio.h>
#include <stdlib.h>
#include <sys/mman.h>

#include <libpq-fe.h>

#include "apps/delivery/record/failure.h"
#include "apps/delivery/sink/rows.h"
#include "base/cleanup.h"
#include "base/clock.h"

enum {
    HOST_BYTES = 256,
    ADDRESS_BYTES = 64,
    CODE_BYTES = 6,
    WORDS_MAX = 20,
    MARK_BYTES = 160,
    STEP_MS = 100,
    NUMBER_BYTES = 24,
};

struct sql {
    const struct guard *guard;
    const atomic_bool *stop;
    PGconn *conn;
    char url[TARGET_PATH_BYTES], user[TARGET_KEY_BYTES], secret[TARGET_SECRET_BYTES];
    bool has_marks;        /* the table of marks is there */
    char code[CODE_BYTES]; /* of the last failure: SQLSTATE */
};

struct sql *sql_new(const struct guard *guard, const atomic_bool *stop)
{
    struct sql *sql = calloc(1, sizeof(*sql));
    if (sql != NULL) {
        sql->guard = guard;
        sql->stop = stop;
    }
    return sql;
}

static void disconnect(struct sql *sql)
{
    PQfinish(sql->conn);
    sql->conn = NULL;
    sql->has_marks = false;
}

void sql_free(struct sql *sql)
{
    if (sql != NULL) {
        disconnect(sql);
        explicit_bzero(sql->secret, sizeof(sql->secret));
        free(sql);
    }
}

/* ---- to connect ---- */

/* What an address says. */
struct address {
    char host[HOST_BYTES], port[NUMBER_BYTES], database[HOST_BYTES], ssl[NUMBER_BYTES];
};

static enum status read_url(const struct target *target, struct address *out, struct error *error)
{
    static const char *const known[] = {"host", "port", "dbname", "sslmode"};
    char *const at[] = {out->host, out->port, out->database, out->ssl};
    const size_t sizes[] = {sizeof(out->host), sizeof(out->port), sizeof(out->database),
                            sizeof(out->ssl)};
    PQconninfoOption *options = PQconninfoParse(target->url, NULL);
    enum status status = options == NULL ? STATUS_INVALID : STATUS_OK;
    (void)snprintf(out->port, sizeof(out->port), target->type == TARGET_REDSHIFT ? "5439" : "5432");
    (void)snprintf(out->ssl, sizeof(out->ssl),
                   target->authority[0] != '\0' ? "verify-full" : "prefer");
    for (PQconninfoOption *o = options; o != NULL && o->keyword != NULL; o++) {
        for (size_t i = 0; i < 4 && o->val != NULL; i++) {
            if (strcmp(o->keyword, known[i]) == 0) {
                (void)snprintf(at[i], sizes[i], "%s", o->val);
                o->val[0] = '\0';
            }
        }
        status = o->val != NULL && o->val[0] != '\0' ? STATUS_INVALID : status;
    }
    PQconninfoFree(options);
    return status == STATUS_OK && out->host[0] != '\0' && out->host[0] != '/'
               ? STATUS_OK
               : error_set(error, STATUS_INVALID,
                           "%s is no address postgresql://HOST:PORT/DATABASE, with sslmode at most",
                           target->url);
}

/* The first address of the host that we may connect to: libpq uses that, and no other. */
static enum status resolve(const struct sql *sql, const struct target *target,
                           const struct address *address, char out[ADDRESS_BYTES],
                           struct error *error)
{
    const struct addrinfo hints = {.ai_socktype = SOCK_STREAM};
    struct addrinfo *list = NULL;
    int code = getaddrinfo(address->host, address->port, &hints, &list);
    if (code != 0) {
        return error_set(error, STATUS_UNAVAILABLE, "%s: %s", address->host, gai_strerror(code));
    }
    out[0] = '\0';
    for (const struct addrinfo *at = list; at != NULL && out[0] == '\0'; at = at->ai_next) {
        if (guard_allows(sql->guard, target->is_given ? address->host : NULL, at->ai_addr)) {
            (void)getnameinfo(at->ai_addr, at->ai_addrlen, out, ADDRESS_BYTES, NULL, 0,
                              NI_NUMERICHOST);
        }
    }
    freeaddrinfo(list);
    return out[0] != '\0' ? STATUS_OK : error_set(error, STATUS_DENIED, GUARD_REFUSES, target->url);
}

/* libpq reads certificates from files only. */
static int authority_file(const struct target *target, char out[ADDRESS_BYTES])
{
    size_t size = strlen(target->authority);
    int fd = size == 0 ? -1 : memfd_create("authority", MFD_CLOEXEC);
    out[0] = '\0';
    if (fd >= 0 && write(fd, target->authority, size) == (ssize_t)size) {
        (void)snprintf(out, ADDRESS_BYTES, "/proc/self/fd/%d", fd);
    }
    return fd;
}

static PGconn *open_connection(const struct target *target, const struct address *address,
                               const char *number)
{
    char authority[ADDRESS_BYTES];
    AUTO(close_fd) int fd = authority_file(target, authority);
    const char *const words[WORDS_MAX][2] = {
        {"host", address->host},       {"hostaddr", number},
        {"port", address->port},       {"dbname", address->database},
        {"user", target->access_key},  {"password", target->secret},
        {"passfile", "/dev/null"},     {"sslmode", address->ssl},
        {"sslrootcert", authority},    {"sslcert", "/dev/null"},
        {"gssencmode", "disable"},     {"connect_timeout", "10"},
        {"tcp_user_timeout", "30000"}, {"keepalives_idle", "10"},
        {"client_encoding", "UTF8"},   {"application_name", "weir-delivery"}};
    const char *names[WORDS_MAX + 1] = {NULL}, *values[WORDS_MAX + 1] = {NULL};
    for (size_t i = 0, count = 0; i < WORDS_MAX && words[i][0] != NULL; i++) {
        if (words[i][1][0] != '\0') {
            names[count] = words[i][0];
            values[count++] = words[i][1];
        }
    }
    return PQconnectdbParams(names, values, 0);
}

/* ---- statements ---- */

/* What a statement ends with; NULL: we are to stop. */
static PGresult *wait_for_result(struct sql *sql)
{
    PGresult *last = NULL;
    for (;;) {
        while (PQisBusy(sql->conn) != 0) {
            struct pollfd fd = {.fd = PQsocket(sql->conn), .events = POLLIN};
            if (atomic_load(sql->stop)) {
                PQclear(last);
                return NULL;
            }
            if (poll(&fd, 1, STEP_MS) > 0 && PQconsumeInput(sql->conn) == 0) {
                break;
            }
        }
        PGresult *next = PQgetResult(sql->conn);
        if (next == NULL) {
            return last;
        }
        if (last == NULL || PQresultStatus(last) != PGRES_FATAL_ERROR) {
            PQclear(last);
            last = next;
        } else {
            PQclear(next);
        }
        if (PQresultStatus(last) == PGRES_COPY_IN) {
            return last;
        }
    }
}

/* Without the statement, which may have secrets in it. */
static enum status judge(struct sql *sql, const struct target *target, PGresult *result,
                         struct error *error)
{
    ExecStatusType got = PQresultStatus(result);
    if (result != NULL &&
        (got == PGRES_COMMAND_OK || got == PGRES_TUPLES_OK || got == PGRES_COPY_IN)) {
        return STATUS_OK;
    }
    const char *code = PQresultErrorField(result, PG_DIAG_SQLSTATE);
    const char *text = PQresultErrorField(result, PG_DIAG_MESSAGE_PRIMARY);
    const char *detail = PQresultErrorField(result, PG_DIAG_MESSAGE_DETAIL);
    (void)snprintf(sql->code, sizeof(sql->code), "%s", code == NULL ? "" : code);
    if (text == NULL) {
        return error_set(error, atomic_load(sql->stop) ? STATUS_CANCELLED : STATUS_UNAVAILABLE,
                         "%s: the connection was lost", target->url);
    }
    enum status status = strcmp(sql->code, "42501") == 0    ? STATUS_DENIED
                         : strcmp(sql->code, "42P01") == 0  ? STATUS_NOT_FOUND
                         : strncmp(sql->code, "42", 2) == 0 ? STATUS_INVALID
                                                            : STATUS_UNAVAILABLE;
    return error_set(error, status, "%s: %s%s%s", target->url, text, detail == NULL ? "" : ": ",
                     detail == NULL ? "" : detail);
}

static enum status run(struct sql *sql, const struct target *target, const char *statement,
                       uint64_t *out_rows, struct error *error)
{
    sql->code[0] = '\0';
    PGresult *result = PQsendQuery(sql->conn, statement) == 1 ? wait_for_result(sql) : NULL;
    enum status status = judge(sql, target, result, error);
    if (out_rows != NULL) {
        *out_rows = strtoull(result == NULL ? "0" : PQcmdTuples(result), NULL, 10);
    }
    PQclear(result);
    return status;
}

static enum status connect_to(struct sql *sql, const struct target *target, struct error *error)
{
    struct address address = {0};
    char number[ADDRESS_BYTES];
    bool same = sql->conn != NULL && PQstatus(sql->conn) == CONNECTION_OK &&
                strcmp(sql->url, target->url) == 0 && strcmp(sql->user, target->access_key) == 0 &&
                strcmp(sql->secret, target->secret) == 0;
    if (same) {
        return STATUS_OK;
    }
    disconnect(sql);
    enum status status = read_url(target, &address, error);
    status = status == STATUS_OK ? resolve(sql, target, &address, number, error) : status;
    if (status != STATUS_OK) {
        return status;
    }
    sql->conn = open_connection(target, &address, number);
    if (PQstatus(sql->conn) != CONNECTION_OK) {
        const char *text = sql->conn == NULL ? "out of memory" : PQerrorMessage(sql->conn);
        status = error_set(error, STATUS_UNAVAILABLE, "%s: %.*s", target->url,
                           (int)strcspn(text, "\n"), text);
        disconnect(sql);
        return status;
    }
    (void)snprintf(sql->url, sizeof(sql->url), "%s", target->url);
    (void)snprintf(sql->user, sizeof(sql->user), "%s", target->access_key);
    (void)snprintf(sql->secret, sizeof(sql->secret), "%s", target->secret);
    /* A frozen worker must not keep the mark locked for the one that takes over. */
    return target->type == TARGET_REDSHIFT
               ? STATUS_OK
               : run(sql, target,
                     "SET idle_in_transaction_session_timeout = '30s'; SET lock_timeout = '10s'",
                     NULL, error);
}

enum status sql_try(struct sql *sql, const struct target *target, struct error *error)
{
    enum status status = connect_to(sql, target, error);
    return status == STATUS_OK ? run(sql, target, "SELECT 1", NULL, error) : status;
}

/* ---- the mark ---- */

/* CREATE TABLE IF NOT EXISTS needs the right to make tables also when this one is there. */
static enum status make_marks(struct sql *sql, const struct target *target, struct error *error)
{
    enum status status = sql->has_marks
                             ? STATUS_OK
                             : run(sql, target, "SELECT 1 FROM weir_delivery LIMIT 0", NULL, error);
    if (status == STATUS_NOT_FOUND) {
        status = run(sql, target,
                     "CREATE TABLE IF NOT EXISTS weir_delivery (id varchar(160) PRIMARY KEY, "
                     "next_offset bigint NOT NULL, next_part bigint NOT NULL)",
                     NULL, error);
    }
    if (status != STATUS_OK && strcmp(sql->code, "23505") == 0) {
        return error_set(error, STATUS_UNAVAILABLE, "another worker makes the table of marks");
    }
    sql->has_marks = status == STATUS_OK;
    return status;
}

/* Whether the window is still to be written; then the mark says that it is, once it is committed. */
static enum status set_mark(struct sql *sql, const struct target *target,
                            const struct parcel *parcel, bool *out_is_due, struct error *error)
{
    const struct name_origin *origin = &parcel->origin;
    char id[MARK_BYTES], text[4 * MARK_BYTES];
    uint64_t rows = 0;
    (void)snprintf(id, sizeof(id), "%llu/%u/%llu/%zu", (unsigned long long)origin->delivery,
                   origin->run, (unsigned long long)origin->shard, parcel->number);
    (void)snprintf(text, sizeof(text),
                   "INSERT INTO weir_delivery SELECT '%s', -1, 0 WHERE NOT EXISTS "
                   "(SELECT 1 FROM weir_delivery WHERE id = '%s')",
                   id, id);
    enum status status = run(sql, target, text, NULL, error);
    if (status != STATUS_OK) {
        return status;
    }
    unsigned long long from = origin->offset;
    (void)snprintf(text, sizeof(text),
                   "UPDATE weir_delivery SET next_offset = %llu, next_part = %u WHERE id = '%s' "
                   "AND (next_offset < %llu OR (next_offset = %llu AND next_part <= %u))",
                   (unsigned long long)parcel->to_offset, parcel->to_sub_sequence, id, from, from,
                   origin->sub_sequence);
    status = run(sql, target, text, &rows, error);
    *out_is_due = rows > 0;
    return status;
}

/* ---- the rows ---- */

static enum status copy_rows(struct sql *sql, const struct target *target, const char *statement,
                             struct bytes text, struct error *error)
{
    enum { PIECE = 1024 * 1024 };
    enum status status = run(sql, target, statement, NULL, error);
    while (status == STATUS_OK && text.size > 0) {
        size_t size = text.size < PIECE ? text.size : PIECE;
        if (PQputCopyData(sql->conn, (const char *)text.data, (int)size) != 1) {
            break; /* why, is said at its end */
        }
        text = bytes_of(text.data + size, text.size - size);
    }
    if (status == STATUS_OK) {
        (void)PQputCopyEnd(sql->conn, NULL);
        PGresult *result = wait_for_result(sql);
        status = judge(sql, target, result, error);
        PQclear(result);
    }
    return status;
}

static enum status refuse(const struct sql *sql, const struct parcel *parcel,
                          const struct rows *rows, size_t at, const char *text,
                          struct receipt *receipt)
{
    const struct failure failure = {.type = FAILED_DATABASE,
                                    .code = sql->code,
                                    .text = text,
                                    .record = rows->records[at],
                                    .attempts = parcel->attempts,
                                    .arrival_ms = rows->items[at]->arrival_ms,
                                    .ended_ms = clock_unix_ms()};
    receipt->refused++;
    return failure_write(&failure, &receipt->failed);
}

/* The database refuses a value (class 22) or what a constraint forbids (23): then halves are tried,
 * down to the rows that it means. */
/* NOLINTNEXTLINE(misc-no-recursion): as deep as the logarithm of the rows */
static enum status copy_range(struct sql *sql, const struct target *target,
                              const struct parcel *parcel, const char *statement,
                              const struct rows *rows, size_t first, size_t count,
                              struct receipt *receipt, struct error *error)
{
    enum status status = run(sql, target, "SAVEPOINT weir", NULL, error);
    if (status == STATUS_OK) {
        status = copy_rows(sql, target, statement, rows_text(rows, first, count), error);
    }
    if (status == STATUS_OK) {
        return run(sql, target, "RELEASE SAVEPOINT weir", NULL, error);
    }
    if (strncmp(sql->code, "22", 2) != 0 && strncmp(sql->code, "23", 2) != 0) {
        return status;
    }
    struct error why = *error;
    char code[CODE_BYTES];
    memcpy(code, sql->code, sizeof(code));
    status = run(sql, target, "ROLLBACK TO SAVEPOINT weir; RELEASE SAVEPOINT weir", NULL, error);
    if (status == STATUS_OK && count == 1) {
        memcpy(sql->code, code, sizeof(code));
        return refuse(sql, parcel, rows, first, why.text, receipt);
    }
    if (status == STATUS_OK) {
        status = copy_range(sql, target, parcel, statement, rows, first, count / 2, receipt, error);
    }
    return status == STATUS_OK ? copy_range(sql, target, parcel, statement, rows, first + count / 2,
                                            count - count / 2, receipt, error)
                               : status;
}

static enum status insert(struct sql *sql, const struct target *target, const struct parcel *parcel,
                          struct receipt *receipt, struct error *error)
{
    AUTO(rows_release) struct rows rows = {0};
    AUTO(buf_release) struct buf statement = {0};
    enum status status = buf_append(&statement, "COPY ", 5);
    status = status == STATUS_OK ? rows_table(parcel->spec->table, &statement) : status;
    status = status == STATUS_OK ? rows_columns(parcel->columns, &statement) : status;
    status = status == STATUS_OK ? buf_append(&statement, " FROM STDIN", 12) : status;
    status = status == STATUS_OK ? rows_make(parcel, &rows, receipt) : status;
    if (status != STATUS_OK) {
        return error_set(error, status, "out of memory");
    }
    return rows.count == 0 ? STATUS_OK
                           : copy_range(sql, target, parcel, (const char *)statement.data, &rows, 0,
                                        rows.count, receipt, error);
}

/* Redshift reads the files itself, with the credentials of their store. */
static enum status copy_files(struct sql *sql, const struct target *target,
                              const struct parcel *parcel, struct error *error)
{
    const struct spec *spec = parcel->spec;
    const struct target *stored = parcel->stored;
    AUTO(arena_release) struct arena arena = {0};
    bool columns = spec->table_columns[0] != '\0', token = stored->session_token[0] != '\0';
    if (strpbrk(parcel->manifest, "'\\") != NULL || strpbrk(stored->secret, "';\\") != NULL) {
        return error_set(error, STATUS_INVALID,
                         "a quotation mark in %s or in its store's secret cannot be in a COPY",
                         parcel->manifest);
    }
    struct bytes text =
        arena_format(&arena,
                     "COPY %s%s%s%s FROM '%s' CREDENTIALS "
                     "'aws_access_key_id=%s;aws_secret_access_key=%s%s%s' MANIFEST %s",
                     spec->table, columns ? " (" : "", spec->table_columns, columns ? ")" : "",
                     parcel->manifest, stored->access_key, stored->secret, token ? ";token=" : "",
                     stored->session_token, spec->copy_options);
    return text.data == NULL ? error_set(error, STATUS_NO_MEMORY, "out of memory")
                             : run(sql, target, (const char *)text.data, NULL, error);
}

enum status sql_send(struct sql *sql, const struct target *target, const struct parcel *parcel,
                     struct receipt *receipt, struct error *error)
{
    bool is_due = false;
    enum status status = connect_to(sql, target, error);
    status = status == STATUS_OK ? make_marks(sql, target, error) : status;
    bool no_locks = target->type == TARGET_REDSHIFT; /* it has no lock_timeout */
    status = status == STATUS_OK ? run(sql, target, "BEGIN", NULL, error) : status;
    if (status == STATUS_OK && no_locks) {
        status = run(sql, target, "SET statement_timeout TO 30000", NULL, error);
    }
    status = status == STATUS_OK ? set_mark(sql, target, parcel, &is_due, error) : status;
    if (status == STATUS_OK && no_locks) {
        status = run(sql, target, "SET statement_timeout TO 0", NULL, error);
    }
    if (status == STATUS_OK && is_due) {
        status = target->type == TARGET_REDSHIFT ? copy_files(sql, target, parcel, error)
                                                 : insert(sql, target, parcel, receipt, error);
    }
    if (status != STATUS_OK) {
        disconnect(sql); /* which rolls back, whatever it was */
        return status;
    }
    receipt->taken = parcel->group->records;
    receipt->is_open = true;
    return STATUS_OK;
}

enum status sql_commit(struct sql *sql, const struct target *target, struct error *error)
{
    if (sql->conn == NULL || PQtransactionStatus(sql->conn) != PQTRANS_INTRANS) {
        disconnect(sql);
        return error_set(error, STATUS_UNAVAILABLE, "%s: the connection was lost", target->url);
    }
    enum status status = run(sql, target, "COMMIT", NULL, error);
    if (status != STATUS_OK) {
        disconnect(sql);
    }
    return status;
}
