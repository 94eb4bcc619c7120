#include "apps/delivery/database/copy.h"

#include <ctype.h>
#include <stdlib.h>
#include <strings.h>

#include "apps/delivery/database/connection.h"
#include "apps/delivery/record/reason.h"
#include "base/cleanup.h"
#include "lib/objects/credentials.h"

/* ---- options ---- */

const char *copy_option(const char *options, const char *keyword)
{
    size_t length = strlen(keyword);
    bool is_quoted = false;
    for (const char *at = options; *at != '\0'; at++) {
        is_quoted ^= *at == '\'';
        if (is_quoted) {
            at += *at == '\\' && at[1] != '\0';
        } else if ((at == options || isalpha((uint8_t)at[-1]) == 0) &&
                   strncasecmp(at, keyword, length) == 0 && isalpha((uint8_t)at[length]) == 0) {
            return at;
        }
    }
    return NULL;
}

bool copy_skips_errors(const char *options)
{
    return copy_option(options, "MAXERROR") != NULL ||
           copy_option(options, "IGNOREALLERRORS") != NULL;
}

/* The options with Redshift's largest MAXERROR in the place of their own. NULL: out of memory. */
static const char *with_max_errors(struct arena *arena, const char *options)
{
    if (copy_option(options, "IGNOREALLERRORS") != NULL) { /* they exclude each other */
        return options;
    }
    const char *own = copy_option(options, "MAXERROR");
    const char *from = own != NULL ? own : options, *to = from;
    if (own != NULL) {
        to += strcspn(to, "0123456789");
        to += strspn(to, "0123456789");
    }
    return (const char *)arena_format(arena, "%.*s%s MAXERROR 100000", (int)(from - options),
                                      options, to)
        .data;
}

/* ---- the log of load errors ---- */

/* Redshift's messages say which log it keeps: Serverless has no STL tables. The SYS view numbers
 * queries differently, so it is searched from SYSDATE, which is the start of the transaction. */
static const char *log_query_of(const char *message)
{
    if (strstr(message, "stl_load_errors") != NULL) {
        return "SELECT line_number, trim(colname), trim(err_reason) FROM stl_load_errors "
               "WHERE query = pg_last_copy_id() ORDER BY line_number";
    }
    if (strstr(message, "sys_load_error_detail") != NULL) {
        return "SELECT line_number, trim(column_name), trim(error_message) FROM sys_load_error_detail "
               "WHERE session_id = pg_backend_pid() AND start_time >= SYSDATE ORDER BY line_number";
    }
    return NULL;
}

/* False: the message is not about rows that could not be loaded. */
static bool note_log(struct sql *sql, const PGresult *result)
{
    const char *message = PQresultErrorField(result, PG_DIAG_MESSAGE_PRIMARY);
    const char *query = message == NULL ? NULL : log_query_of(message);
    sql->log_query = query != NULL ? query : sql->log_query;
    return query != NULL;
}

static void on_notice(void *context, const PGresult *notice)
{
    (void)note_log(context, notice);
}

static enum status read_log(struct sql *sql, const struct target *target, struct skipped_rows *out,
                            struct error *error)
{
    PGresult *result = NULL;
    enum status status = sql_query(sql, target, sql->log_query, &result, error);
    int count = status == STATUS_OK && PQnfields(result) == 3 ? PQntuples(result) : 0;
    out->rows = arena_take(&out->arena, ((size_t)count + 1) * sizeof(*out->rows));
    for (int i = 0; i < count && !out->arena.failed; i++) {
        const char *column = PQgetvalue(result, i, 1);
        struct bytes why =
            arena_format(&out->arena, "Redshift rejects the row%s%s" PRIVATELY "%s",
                         column[0] != '\0' ? ", in column " : "", column, PQgetvalue(result, i, 2));
        out->rows[out->count++] = (struct skipped_row){
            .line = strtoull(PQgetvalue(result, i, 0), NULL, 10), .why = (const char *)why.data};
    }
    PQclear(result);
    return out->arena.failed ? error_set(error, STATUS_NO_MEMORY, "out of memory") : status;
}

/* ---- the statement ---- */

/* Redshift reads the files itself, with the credentials of their store. */
enum status copy_files(struct sql *sql, const struct target *target, const struct parcel *parcel,
                       struct error *error)
{
    const struct spec *spec = parcel->spec;
    AUTO(credentials_wipe) struct store_credentials keys;
    if (credentials_get(parcel->stored, &keys, error) != STATUS_OK) {
        return error->status;
    }
    AUTO(arena_release) struct arena arena = {0};
    bool columns = spec->table_columns[0] != '\0', token = keys.session_token[0] != '\0';
    if (strpbrk(parcel->manifest, "'\\") != NULL || strpbrk(keys.secret, "';\\") != NULL) {
        return error_set(
            error, STATUS_INVALID,
            "COPY does not allow a quotation mark in %s or in the object store's secret key",
            parcel->manifest);
    }
    const char *options = parcel->is_trial && parcel->skipped != NULL
                              ? with_max_errors(&arena, spec->copy_options)
                              : spec->copy_options;
    struct bytes text =
        options == NULL
            ? (struct bytes){0}
            : arena_format(&arena,
                           "COPY %s%s%s%s FROM '%s' CREDENTIALS "
                           "'aws_access_key_id=%s;aws_secret_access_key=%s%s%s' MANIFEST %s",
                           spec->table, columns ? " (" : "", spec->table_columns,
                           columns ? ")" : "", parcel->manifest, keys.access_key, keys.secret,
                           token ? ";token=" : "", keys.session_token, options);
    if (text.data == NULL) {
        return error_set(error, STATUS_NO_MEMORY, "out of memory");
    }
    PGresult *result = NULL;
    PQnoticeReceiver usual = PQsetNoticeReceiver(sql->conn, on_notice, sql);
    sql->log_query = parcel->is_trial ? sql->log_query : NULL; /* a trial follows a failure */
    enum status status = sql_run(sql, target, "SET LOCAL statement_timeout TO 0", error);
    status = status == STATUS_OK ? sql_query(sql, target, (const char *)text.data, &result, error)
                                 : status;
    (void)PQsetNoticeReceiver(sql->conn, usual, NULL); /* the connection outlives `sql` */
    /* The code is XX000 both for a bad row and for a missing file. */
    if (status != STATUS_OK &&
        (note_log(sql, result) || sql->is_in_value || strncmp(sql->code, "23", 2) == 0)) {
        status = error->status = STATUS_VALIDATION;
    }
    PQclear(result);
    if (status != STATUS_OK || parcel->skipped == NULL || sql->log_query == NULL) {
        return status;
    }
    status = read_log(sql, target, parcel->skipped, error);
    bool is_unreadable = strncmp(sql->code, "42", 2) == 0; /* then halves are tried */
    return is_unreadable && parcel->is_trial ? STATUS_OK : status;
}
