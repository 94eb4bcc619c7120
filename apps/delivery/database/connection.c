#include "apps/delivery/database/connection.h"

#include <netdb.h>
#include <poll.h>
#include <stdio.h>
#include <stdlib.h>
#include <sys/mman.h>

#include "apps/delivery/record/reason.h"
#include "base/cleanup.h"
#include "base/loopback.h"
#include "base/sha256.h"
#include "base/system_cas.h"

enum { HOST_BYTES = 256, ADDRESS_BYTES = 64, WORD_BYTES = 24, ADDRESSES_MAX = 32, STEP_MS = 100 };

struct sql *sql_new(const struct guard *guard, const atomic_bool *stop)
{
    struct sql *sql = calloc(1, sizeof(*sql));
    if (sql != NULL) {
        sql->guard = guard;
        sql->stop = stop;
    }
    return sql;
}

static void return_connection(struct sql *sql, bool may_reuse)
{
    if (sql->loan.pool != NULL) {
        pool_return(&sql->loan, sql->conn, may_reuse);
    }
    sql->conn = NULL;
}

void sql_release(struct sql *sql)
{
    return_connection(sql, true);
}

void sql_yield(struct sql *sql)
{
    if (pool_is_wanted(&sql->loan)) {
        sql_disconnect(sql);
    }
}

void sql_disconnect(struct sql *sql)
{
    return_connection(sql, false);
    sql->has_marks = false;
    sql->uncopied_ranges = 0;
}

void sql_free(struct sql *sql)
{
    if (sql != NULL) {
        sql_disconnect(sql);
        free(sql);
    }
}

/* ---- where to connect ---- */

/* What a URL says. Hosts and ports are lists with commas, as libpq has them. */
struct url {
    char hosts[TARGET_PATH_BYTES], ports[TARGET_PATH_BYTES], database[HOST_BYTES];
    char ssl[WORD_BYTES], session[WORD_BYTES], binding[WORD_BYTES];
    char options[TARGET_PATH_BYTES];
};

static enum status read_url(const struct target *target, struct url *out, struct error *error)
{
    const struct {
        const char *name;
        char *at;
        size_t size;
    } known[] = {{"host", out->hosts, sizeof(out->hosts)},
                 {"port", out->ports, sizeof(out->ports)},
                 {"dbname", out->database, sizeof(out->database)},
                 {"sslmode", out->ssl, sizeof(out->ssl)},
                 {"channel_binding", out->binding, sizeof(out->binding)},
                 {"options", out->options, sizeof(out->options)},
                 {"target_session_attrs", out->session, sizeof(out->session)}};
    PQconninfoOption *options = PQconninfoParse(target->url, NULL);
    bool good = options != NULL;
    for (PQconninfoOption *o = options; o != NULL && o->keyword != NULL; o++) {
        for (size_t i = 0; i < sizeof(known) / sizeof(known[0]) && o->val != NULL; i++) {
            if (strcmp(o->keyword, known[i].name) == 0) {
                (void)snprintf(known[i].at, known[i].size, "%s", o->val);
                o->val[0] = '\0';
            }
        }
        good = good && (o->val == NULL || o->val[0] == '\0');
    }
    PQconninfoFree(options);
    return good && out->hosts[0] != '\0' && strchr(out->hosts, '/') == NULL
               ? STATUS_OK
               : error_set(
                     error, STATUS_INVALID,
                     "%s is not a URL of the form postgresql://HOST:PORT/DATABASE, with only sslmode, channel_binding, options and target_session_attrs as parameters",
                     target->url);
}

/* Three lists of the same length for libpq, which then resolves no name itself. */
struct addresses {
    char hosts[ADDRESSES_MAX * HOST_BYTES], numbers[ADDRESSES_MAX * ADDRESS_BYTES];
    char ports[ADDRESSES_MAX * WORD_BYTES];
    size_t count;
    bool has_remote; /* one of them is not a loopback address */
};

static void add_item(char *list, size_t size, const char *item)
{
    size_t length = strlen(list);
    (void)snprintf(list + length, size - length, "%s%s", length == 0 ? "" : ",", item);
}

/* Adds the addresses of one host that the guard allows. */
static enum status resolve(const struct sql *sql, const struct target *target, const char *host,
                           const char *port, struct addresses *out, struct error *error)
{
    const struct addrinfo hints = {.ai_socktype = SOCK_STREAM};
    struct addrinfo *list = NULL;
    size_t before = out->count;
    int code = getaddrinfo(host, port, &hints, &list);
    if (code != 0) {
        return error_set(error, STATUS_UNAVAILABLE, "%s: %s", host, gai_strerror(code));
    }
    for (const struct addrinfo *at = list; at != NULL && out->count < ADDRESSES_MAX;
         at = at->ai_next) {
        char number[ADDRESS_BYTES];
        if (guard_allows(sql->guard, target->is_given ? host : NULL, at->ai_addr) &&
            getnameinfo(at->ai_addr, at->ai_addrlen, number, sizeof(number), NULL, 0,
                        NI_NUMERICHOST) == 0) {
            add_item(out->hosts, sizeof(out->hosts), host);
            add_item(out->numbers, sizeof(out->numbers), number);
            add_item(out->ports, sizeof(out->ports), port);
            out->count++;
            out->has_remote |= !host_is_loopback(number);
        }
    }
    freeaddrinfo(list);
    return out->count > before ? STATUS_OK
                               : error_set(error, STATUS_DENIED, GUARD_REFUSES, target->url);
}

/* Copies the first item of a list, and returns the rest. */
static const char *take_item(const char *list, char *out, size_t size)
{
    size_t length = strcspn(list, ",");
    (void)snprintf(out, size, "%.*s", (int)length, list);
    return list + length + (list[length] == ',');
}

/* OK: at least one host has an address. */
static enum status resolve_all(const struct sql *sql, const struct target *target,
                               const struct url *url, struct addresses *out, struct error *error)
{
    const char *usual = target->type == TARGET_REDSHIFT ? "5439" : "5432";
    bool is_one_port = strchr(url->ports, ',') == NULL;
    enum status status = STATUS_OK;
    for (const char *hosts = url->hosts, *ports = url->ports; *hosts != '\0';) {
        char host[HOST_BYTES], port[WORD_BYTES];
        hosts = take_item(hosts, host, sizeof(host));
        ports = take_item(is_one_port ? url->ports : ports, port, sizeof(port));
        status = resolve(sql, target, host, port[0] == '\0' ? usual : port, out, error);
    }
    return out->count > 0 ? STATUS_OK : status;
}

/* ---- to connect ---- */

static atomic_bool is_upgrading;

void sql_set_upgrading(bool is_so)
{
    atomic_store(&is_upgrading, is_so);
}

/* Without sslmode in the URL. */
static const char *default_ssl_mode(const struct target *target, const struct addresses *addresses)
{
    return target->authority[0] != '\0' || (addresses->has_remote && !atomic_load(&is_upgrading))
               ? "verify-full"
               : "prefer";
}

/* Finds in libpq's message why it does not trust a server. NULL: it has failed for another reason. */
static const char *explain_distrust(const char *message)
{
    static const char *const causes[][2] = {
        {"does not support SSL",
         "the server has no TLS. Switch it on there, or add ?sslmode=disable to the URL to send the password and the records in plaintext"},
        {"does not match host name",
         "the server's certificate is for another name. Put that name into the URL, or add ?sslmode=require to trust any server"},
        {"certificate",
         "the server's certificate cannot be verified. Give the target its CA with --ca-file, or add ?sslmode=require to the URL to trust any server"}};
    for (size_t i = 0; i < sizeof(causes) / sizeof(causes[0]); i++) {
        if (strstr(message, causes[i][0]) != NULL && strstr(message, "FATAL") == NULL) {
            return causes[i][1];
        }
    }
    return NULL;
}

/* libpq reads certificates from files only. Returns a descriptor to close afterwards, or -1. */
static int ca_file(const struct target *target, const struct url *url, char out[HOST_BYTES])
{
    size_t size = strlen(target->authority);
    if (size == 0) { /* with other modes libpq would begin to verify by the system's CAs */
        const char *file =
            system_cas_find().file; /* without one, libpq 16 can use OpenSSL's directory */
        bool verifies = strcmp(url->ssl, "verify-full") == 0;
        (void)snprintf(out, HOST_BYTES, "%s", !verifies ? "" : file != NULL ? file : "system");
        return -1;
    }
    int fd = memfd_create("authority", MFD_CLOEXEC);
    bool is_written = fd >= 0 && write(fd, target->authority, size) == (ssize_t)size;
    /* Else a file without a certificate, which fails the connection. */
    (void)snprintf(out, HOST_BYTES, is_written ? "/proc/self/fd/%d" : "/dev/null", fd);
    return fd;
}

static PGconn *open_connection(const struct target *target, const struct url *url,
                               const struct addresses *addresses)
{
    /* libpq skips these files only when they do not exist, and else looks in the home directory. */
    static const char no_file[] = "/dev/null/none";
    char ca[HOST_BYTES];
    AUTO(close_fd) int fd = ca_file(target, url, ca);
    const char *const words[][2] = {{"host", addresses->hosts},
                                    {"hostaddr", addresses->numbers},
                                    {"port", addresses->ports},
                                    {"dbname", url->database},
                                    {"target_session_attrs", url->session},
                                    {"channel_binding", url->binding},
                                    {"options", url->options},
                                    {"user", target->access_key},
                                    {"password", target->secret},
                                    {"passfile", no_file},
                                    {"sslmode", url->ssl},
                                    {"sslrootcert", ca},
                                    {"sslcert", no_file},
                                    {"gssencmode", "disable"},
                                    {"connect_timeout", "10"},
                                    {"tcp_user_timeout", "30000"},
                                    {"keepalives_idle", "10"},
                                    {"client_encoding", "UTF8"},
                                    {"application_name", "weir-delivery"}};
    enum { WORDS = sizeof(words) / sizeof(words[0]) };
    const char *names[WORDS + 1] = {NULL}, *values[WORDS + 1] = {NULL};
    for (size_t i = 0, count = 0; i < WORDS; i++) {
        if (words[i][1][0] != '\0') {
            names[count] = words[i][0];
            values[count++] = words[i][1];
        }
    }
    return PQconnectdbParams(names, values, 0);
}

static void identity_of(const struct target *target, uint8_t out[POOL_IDENTITY_BYTES])
{
    const char *const parts[] = {target->url, target->access_key, target->secret,
                                 target->authority};
    struct sha256 hash = sha256_begin();
    for (size_t i = 0; i < sizeof(parts) / sizeof(parts[0]); i++) {
        sha256_add(&hash, bytes_of(parts[i], strlen(parts[i]) + 1));
    }
    const uint64_t numbers[] = {target->type, target->is_given, target_max_connections(target),
                                atomic_load(&is_upgrading)};
    sha256_add(&hash, bytes_of(numbers, sizeof(numbers)));
    sha256_end(&hash, out);
}

static enum status connect_anew(struct sql *sql, const struct target *target, struct error *error)
{
    struct url url = {0};
    struct addresses addresses = {0};
    enum status status = read_url(target, &url, error);
    status = status == STATUS_OK ? resolve_all(sql, target, &url, &addresses, error) : status;
    if (status != STATUS_OK) {
        return status;
    }
    bool has_no_tls_options = url.ssl[0] == '\0' && target->authority[0] == '\0';
    if (url.ssl[0] == '\0') {
        (void)snprintf(url.ssl, sizeof(url.ssl), "%s", default_ssl_mode(target, &addresses));
    }
    sql->conn = open_connection(target, &url, &addresses);
    if (PQstatus(sql->conn) != CONNECTION_OK) {
        const char *text = sql->conn == NULL ? "out of memory" : PQerrorMessage(sql->conn);
        const char *distrust = has_no_tls_options ? explain_distrust(text) : NULL;
        status = distrust != NULL
                     ? error_set(error, STATUS_UNAVAILABLE, "%.100s: %s", target->url, distrust)
                     : error_set(error, STATUS_UNAVAILABLE, "%s: %.*s", target->url,
                                 (int)strcspn(text, "\n"), text);
    }
    return status;
}

enum status sql_connect(struct sql *sql, const struct target *target, uint64_t delivery,
                        uint32_t stall_ms, struct error *error)
{
    uint8_t identity[POOL_IDENTITY_BYTES];
    identity_of(target, identity);
    bool is_same = memcmp(identity, sql->identity, sizeof(identity)) == 0;
    if (!is_same || sql->conn != NULL) {
        sql_disconnect(sql);
    }
    sql->code[0] = '\0';
    sql->lacks_set_constraints = sql->lacks_set_constraints && is_same;
    memcpy(sql->identity, identity, sizeof(identity));
    const struct pool_request request = {.identity = identity,
                                         .limit = target_max_connections(target),
                                         .delivery = delivery,
                                         .stall_ms = stall_ms,
                                         .stop = sql->stop};
    enum status status = pool_borrow(&sql->loan, &request, &sql->conn);
    if (status == STATUS_TIMEOUT) {
        return error_set(
            error, STATUS_UNAVAILABLE,
            "%s: none of the worker's %u connections has become free in %u s: end what blocks them, or raise the target's --max-connections",
            target->url, request.limit, stall_ms / 1000);
    }
    if (status != STATUS_OK) {
        return error_set(error, status, "%s: %s", target->url, status_text(status));
    }
    status = sql->conn == NULL ? connect_anew(sql, target, error) : STATUS_OK;
    if (status != STATUS_OK) {
        sql_disconnect(sql);
    }
    return status;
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

/* Its context is then: COPY orders, line 3, column total: "abc", or it names a parameter. That of a
 * trigger begins with the trigger's function. */
static bool is_in_value(const PGresult *result)
{
    const char *context = PQresultErrorField(result, PG_DIAG_CONTEXT);
    return context != NULL &&
           ((strncmp(context, "COPY ", 5) == 0 && strstr(context, ", column ") != NULL) ||
            strstr(context, "unnamed portal parameter") == context);
}

/* A trigger can put any value into a message of any code. */
static bool may_quote_row(const struct sql *sql, const PGresult *result)
{
    const char *context = PQresultErrorField(result, PG_DIAG_CONTEXT);
    return sql_may_be_row_error(sql->code, sql->is_in_value) || strcmp(sql->code, "XX000") == 0 ||
           (context != NULL && strstr(context, "function") != NULL);
}

/* The context may also be: COPY orders, line 3: "a row, column and all". */
static struct bytes column_of(const PGresult *result)
{
    const char *name = PQresultErrorField(result, PG_DIAG_COLUMN_NAME);
    const char *context = PQresultErrorField(result, PG_DIAG_CONTEXT);
    if (name != NULL || context == NULL || strncmp(context, "COPY ", 5) != 0) {
        return bytes_of_string(name != NULL ? name : "");
    }
    const char *end = context + strcspn(context, ":"), *words = ", column ";
    name = memmem(context, (size_t)(end - context), words, strlen(words));
    name = name != NULL ? name + strlen(words) : end;
    return bytes_of(name, (size_t)(end - name));
}

static enum status check_result(struct sql *sql, const struct target *target, PGresult *result,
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
    sql->is_in_value = is_in_value(result);
    if (text == NULL) {
        return error_set(error, atomic_load(sql->stop) ? STATUS_CANCELLED : STATUS_UNAVAILABLE,
                         "%s: the connection was lost", target->url);
    }
    enum status status = strcmp(sql->code, "42501") == 0    ? STATUS_DENIED
                         : strcmp(sql->code, "42P01") == 0  ? STATUS_NOT_FOUND
                         : strncmp(sql->code, "42", 2) == 0 ? STATUS_INVALID
                                                            : STATUS_UNAVAILABLE;
    if (!may_quote_row(sql, result)) {
        return error_set(error, status, "%s: %s%s%s", target->url, text,
                         detail == NULL ? "" : PRIVATELY, detail == NULL ? "" : detail);
    }
    const char *constraint = PQresultErrorField(result, PG_DIAG_CONSTRAINT_NAME);
    struct bytes column = column_of(result);
    return error_set(error, status, "%s: SQLSTATE %s%s%.*s%s%s" PRIVATELY "%s%s%s", target->url,
                     sql->code, column.size > 0 ? " in column " : "", (int)column.size,
                     (const char *)column.data, constraint != NULL ? " of constraint " : "",
                     constraint != NULL ? constraint : "", text, detail == NULL ? "" : ": ",
                     detail == NULL ? "" : detail);
}

enum status sql_query(struct sql *sql, const struct target *target, const char *statement,
                      PGresult **out, struct error *error)
{
    sql->code[0] = '\0';
    *out = PQsendQuery(sql->conn, statement) == 1 ? wait_for_result(sql) : NULL;
    return check_result(sql, target, *out, error);
}

enum status sql_query_with(struct sql *sql, const struct target *target, const char *statement,
                           const char *const *parameters, size_t count, PGresult **out,
                           struct error *error)
{
    sql->code[0] = '\0';
    int is_sent =
        PQsendQueryParams(sql->conn, statement, (int)count, NULL, parameters, NULL, NULL, 0);
    *out = is_sent == 1 ? wait_for_result(sql) : NULL;
    return check_result(sql, target, *out, error);
}

enum status sql_run(struct sql *sql, const struct target *target, const char *statement,
                    struct error *error)
{
    PGresult *result = NULL;
    enum status status = sql_query(sql, target, statement, &result, error);
    PQclear(result);
    return status;
}

enum status sql_copy(struct sql *sql, const struct target *target, const char *statement,
                     struct bytes rows, struct error *error)
{
    enum { PIECE = 1024 * 1024 };
    enum status status = sql_run(sql, target, statement, error);
    while (status == STATUS_OK && rows.size > 0) {
        size_t size = rows.size < PIECE ? rows.size : PIECE;
        if (PQputCopyData(sql->conn, (const char *)rows.data, (int)size) != 1) {
            break; /* why, is said at its end */
        }
        rows = bytes_of(rows.data + size, rows.size - size);
    }
    if (status == STATUS_OK) {
        (void)PQputCopyEnd(sql->conn, NULL);
        PGresult *result = wait_for_result(sql);
        status = check_result(sql, target, result, error);
        PQclear(result);
    }
    return status;
}

static bool begins_with_any(const char *code, const char *const *beginnings)
{
    while (*beginnings != NULL && strncmp(code, *beginnings, strlen(*beginnings)) != 0) {
        beginnings++;
    }
    return *beginnings != NULL;
}

/* A trigger may raise any code, so it is the codes of the server's own state that are listed. */
bool sql_may_be_row_error(const char *code, bool is_in_value)
{
    static const char
        *const of_server[] = {"08",    "0L", "0P",    "25",    "26",    "28", "3D",
                              "3F",    "40", "53",    "55",    "57",    "58", "72",
                              "F0",    "HV", "XX001", "XX002", "2200H", /* a sequence is used up */
                              "42501",                                  /* a missing privilege */
                              NULL};
    /* Of the statement or a trigger's code; but types such as tsquery, ltree and geometry report a
     * bad value so, too. */
    static const char *const of_statement[] = {"0A", "42", "XX", NULL};
    return code[0] != '\0' && !begins_with_any(code, of_server) &&
           (is_in_value || !begins_with_any(code, of_statement));
}
