#include "apps/delivery/sink/sink.h"

#include <stdlib.h>
#include <string.h>

#include "apps/delivery/sink/exchange.h"
#include "apps/delivery/sink/folder.h"
#include "apps/delivery/sink/records.h"
#include "apps/delivery/sink/s3.h"
#include "apps/delivery/sink/sql.h"
#include "base/cleanup.h"

enum { HOST_BYTES = 256 };

struct sink {
    const struct guard *guard;
    const atomic_bool *stop;
    CURL *curl;      /* made when it is needed */
    struct sql *sql; /* ditto */
    char named[HOST_BYTES];
    bool in_clear; /* without encryption, where no administrator has said so: only to listed ones */
    bool refused;  /* the guard did, in this request */
    unsigned requests; /* that have reached the target, in this call */
    enum sink_failure failure;
};

struct sink *sink_new(const struct guard *guard, const atomic_bool *stop)
{
    struct sink *sink = calloc(1, sizeof(*sink));
    if (sink != NULL) {
        sink->guard = guard;
        sink->stop = stop;
    }
    return sink;
}

void sink_free(struct sink *sink)
{
    if (sink != NULL) {
        curl_easy_cleanup(sink->curl);
        sql_free(sink->sql);
        free(sink);
    }
}

static curl_socket_t open_socket(void *context, curlsocktype purpose, struct curl_sockaddr *address)
{
    struct sink *sink = context;
    (void)purpose;
    const char *named = sink->named[0] != '\0' ? sink->named : NULL;
    bool allowed = sink->in_clear ? guard_lists(sink->guard, &address->addr)
                                  : guard_allows(sink->guard, named, &address->addr);
    if (!allowed) {
        sink->refused = true;
        return CURL_SOCKET_BAD;
    }
    return socket(address->family, address->socktype | SOCK_CLOEXEC, address->protocol);
}

static int should_stop(void *context, curl_off_t a, curl_off_t b, curl_off_t c, curl_off_t d)
{
    const struct sink *sink = context;
    (void)a, (void)b, (void)c, (void)d;
    return atomic_load(sink->stop) ? 1 : 0;
}

/* NOLINTNEXTLINE(readability-non-const-parameter): libcurl's type */
static int on_request(void *context, char *address, char *own_address, int port, int own_port)
{
    struct sink *sink = context;
    (void)address, (void)own_address, (void)port, (void)own_port;
    sink->requests++;
    return CURL_PREREQFUNC_OK;
}

/* The host in an address, without its port. */
static void take_host(const char *url, char out[HOST_BYTES])
{
    const char *host = strstr(url, "://");
    host = host == NULL ? url : host + 3;
    size_t length = host[0] == '[' ? strcspn(host, "]") + 1 : strcspn(host, ":/");
    length = length >= HOST_BYTES ? 0 : length;
    memcpy(out, host, length);
    out[length] = '\0';
}

/* No redirects, no proxies of the environment, nothing but HTTP. */
static enum status prepare(struct sink *sink, const struct target *target, struct error *error)
{
    if (sink->curl == NULL && (sink->curl = curl_easy_init()) == NULL) {
        return error_set(error, STATUS_NO_MEMORY, "out of memory");
    }
    sink->named[0] = '\0';
    if (target->is_given) {
        take_host(target->url, sink->named);
    }
    sink->refused = false;
    sink->in_clear = !target->is_given && strncmp(target->url, "https://", 8) != 0;
    curl_easy_reset(sink->curl);
    (void)curl_easy_setopt(sink->curl, CURLOPT_NOSIGNAL, 1L);
    (void)curl_easy_setopt(sink->curl, CURLOPT_FOLLOWLOCATION, 0L);
    (void)curl_easy_setopt(sink->curl, CURLOPT_PROXY, "");
    (void)curl_easy_setopt(sink->curl, CURLOPT_PROTOCOLS_STR, "http,https");
    (void)curl_easy_setopt(sink->curl, CURLOPT_OPENSOCKETFUNCTION, open_socket);
    (void)curl_easy_setopt(sink->curl, CURLOPT_OPENSOCKETDATA, sink);
    (void)curl_easy_setopt(sink->curl, CURLOPT_XFERINFOFUNCTION, should_stop);
    (void)curl_easy_setopt(sink->curl, CURLOPT_XFERINFODATA, sink);
    (void)curl_easy_setopt(sink->curl, CURLOPT_NOPROGRESS, 0L);
    (void)curl_easy_setopt(sink->curl, CURLOPT_PREREQFUNCTION, on_request);
    (void)curl_easy_setopt(sink->curl, CURLOPT_PREREQDATA, sink);
    return STATUS_OK;
}

/* Why a request has failed, when it was the guard. */
static enum status explain(const struct sink *sink, const struct target *target, enum status status,
                           struct error *error)
{
    return status != STATUS_OK && sink->refused
               ? error_set(error, STATUS_DENIED, GUARD_REFUSES, target->url)
               : status;
}

uint64_t sink_retry_after_ms(const struct sink *sink)
{
    curl_off_t seconds = 0;
    if (sink->curl != NULL) {
        (void)curl_easy_getinfo(sink->curl, CURLINFO_RETRY_AFTER, &seconds);
    }
    return seconds > 0 ? (uint64_t)seconds * 1000 : 0;
}

/* ---- objects ---- */

static enum status ready_for_objects(struct sink *sink, const struct target *target,
                                     struct error *error)
{
    return target->type == TARGET_S3
               ? prepare(sink, target, error)
               : error_set(error, STATUS_INVALID, "%s is not an object store", target->url);
}

static enum sink_failure failure_of(enum status status, unsigned requests)
{
    if (status == STATUS_NOT_FOUND || status == STATUS_VALIDATION) {
        return SINK_IMPOSSIBLE;
    }
    if (requests == 0) {
        return SINK_NOT_SENT;
    }
    if (status == STATUS_DENIED || status == STATUS_INVALID) {
        return requests == 1 ? SINK_REJECTED : SINK_REJECTED_LAST;
    }
    return SINK_UNKNOWN;
}

enum sink_failure sink_last_failure(const struct sink *sink)
{
    return sink->failure;
}

enum status sink_put(struct sink *sink, const struct target *target, const struct object *object,
                     struct error *error)
{
    if (target->type == TARGET_FOLDER) {
        enum status written = folder_put(target, object, error);
        sink->failure = written == STATUS_UNCERTAIN ? SINK_UNKNOWN : SINK_REJECTED;
        return written;
    }
    sink->requests = 0;
    enum status status = ready_for_objects(sink, target, error);
    status = status == STATUS_OK ? s3_put(sink->curl, target, object, error) : status;
    sink->failure = failure_of(status, sink->requests);
    return explain(sink, target, status, error);
}

bool sink_lacks(struct sink *sink, const struct target *target, const struct object *object)
{
    struct error why;
    if (target->type == TARGET_FOLDER) {
        return folder_lacks(target, object);
    }
    return ready_for_objects(sink, target, &why) == STATUS_OK &&
           s3_lacks(sink->curl, target, object);
}

enum status sink_try_object(struct sink *sink, const struct target *target,
                            const struct object *object, struct error *error)
{
    if (target->type == TARGET_FOLDER) {
        return folder_try(target, object, error);
    }
    enum status status = sink_put(sink, target, object, error);
    return status == STATUS_OK ? sink_delete(sink, target, object, error) : status;
}

enum status sink_delete(struct sink *sink, const struct target *target, const struct object *object,
                        struct error *error)
{
    if (target->type == TARGET_FOLDER) {
        return folder_delete(target, object, error);
    }
    enum status status = ready_for_objects(sink, target, error);
    status = status == STATUS_OK ? s3_delete(sink->curl, target, object, error) : status;
    return explain(sink, target, status, error);
}

enum status sink_get(struct sink *sink, const struct target *target, const struct object *object,
                     struct buf *out, struct error *error)
{
    if (target->type == TARGET_FOLDER) {
        return folder_get(target, object, out, error);
    }
    enum status status = ready_for_objects(sink, target, error);
    status = status == STATUS_OK ? s3_get(sink->curl, target, object, out, error) : status;
    return explain(sink, target, status, error);
}

enum status sink_get_range(struct sink *sink, const struct target *target,
                           const struct object *object, struct sink_range range, struct buf *out,
                           struct error *error)
{
    if (target->type == TARGET_FOLDER) {
        return folder_get_range(target, object, range, out, error);
    }
    enum status status = ready_for_objects(sink, target, error);
    status =
        status == STATUS_OK ? s3_get_range(sink->curl, target, object, range, out, error) : status;
    return explain(sink, target, status, error);
}

enum status sink_each(struct sink *sink, const struct target *target,
                      const struct sink_listing *listing, struct error *error)
{
    if (target->type == TARGET_FOLDER) {
        return folder_each(target, listing, error);
    }
    struct s3_cursor cursor = {0};
    enum status status = STATUS_OK;
    do { /* the visitor may have used the handle */
        status = ready_for_objects(sink, target, error);
        status =
            status == STATUS_OK ? s3_list(sink->curl, target, listing, &cursor, error) : status;
    } while (status == STATUS_OK && cursor.token[0] != '\0');
    return explain(sink, target, status, error);
}

static enum status append_key(void *context, const char *key, uint64_t bytes)
{
    (void)bytes;
    return buf_append(context, key, strlen(key) + 1);
}

enum status sink_list(struct sink *sink, const struct target *target, const char *bucket,
                      const char *prefix, struct buf *out, struct error *error)
{
    const struct sink_listing listing = {
        .bucket = bucket, .prefix = prefix, .visit = append_key, .context = out};
    enum status status = sink_each(sink, target, &listing, error);
    return status == STATUS_NO_MEMORY ? error_set(error, status, "out of memory") : status;
}

/* ---- records ---- */

static enum status need_sql(struct sink *sink, struct error *error)
{
    sink->sql = sink->sql != NULL ? sink->sql : sql_new(sink->guard, sink->stop);
    return sink->sql != NULL ? STATUS_OK : error_set(error, STATUS_NO_MEMORY, "out of memory");
}

enum status sink_send(struct sink *sink, const struct target *target, const struct parcel *parcel,
                      struct receipt *receipt, struct error *error)
{
    if (target_is_database(target->type)) {
        enum status there = need_sql(sink, error);
        return there == STATUS_OK ? sql_send(sink->sql, target, parcel, receipt, error) : there;
    }
    enum status status = prepare(sink, target, error);
    if (status != STATUS_OK) {
        return status;
    }
    if (target->type == TARGET_FUNCTION && parcel->spec->invokes) {
        return explain(sink, target, invoke_send(sink->curl, target, parcel, receipt, error),
                       error);
    }
    switch (target->type) {
    case TARGET_HTTP:
        status = endpoint_send(sink->curl, target, parcel, receipt, error);
        break;
    case TARGET_SEARCH:
        status = search_send(sink->curl, target, parcel, receipt, error);
        break;
    case TARGET_SPLUNK:
        status = splunk_send(sink->curl, sink->stop, target, parcel, receipt, error);
        break;
    case TARGET_FOLDER:
    case TARGET_S3:
    case TARGET_POSTGRES:
    case TARGET_REDSHIFT:
    case TARGET_FUNCTION:
    default:
        return error_set(error, STATUS_INVALID, "%s does not accept records", target->url);
    }
    return explain(sink, target, status, error);
}

enum status sink_commit(struct sink *sink, const struct target *target, struct error *error)
{
    return sql_commit(sink->sql, target, error);
}

void sink_rollback(struct sink *sink)
{
    if (sink->sql != NULL) {
        sql_rollback(sink->sql);
    }
}

enum status sink_invoke(struct sink *sink, const struct target *target, struct lambda_event *event,
                        const char *const *ids, bool *failed, struct error *error)
{
    enum status status = prepare(sink, target, error);
    status =
        status == STATUS_OK ? invoke_post(sink->curl, target, event, ids, failed, error) : status;
    return explain(sink, target, status, error);
}

enum status sink_ask(struct sink *sink, const struct target *target, const struct parcel *parcel,
                     struct verdicts *out, struct error *error)
{
    enum status status = prepare(sink, target, error);
    status = status == STATUS_OK ? function_ask(sink->curl, target, parcel, out, error) : status;
    return explain(sink, target, status, error);
}

enum status sink_try(struct sink *sink, const struct target *target, const struct spec *spec,
                     const struct columns *columns, struct error *error)
{
    if (target_is_database(target->type)) {
        enum status there = need_sql(sink, error);
        return there == STATUS_OK ? sql_try(sink->sql, target, spec, columns, error) : there;
    }
    AUTO(exchange_release) struct exchange x = {.method = "GET", .url = target->url};
    enum status status = prepare(sink, target, error);
    if (status == STATUS_OK && target->type == TARGET_SPLUNK) {
        return explain(sink, target, splunk_try(sink->curl, target, error), error);
    }
    if (status != STATUS_OK) {
        return status;
    }
    status = target->type == TARGET_HTTP && target->secret[0] != '\0'
                 ? exchange_header(&x, "X-Amz-Firehose-Access-Key", target->secret)
                 : exchange_login(&x, target);
    if (status != STATUS_OK) {
        return exchange_not_made(status, target, error);
    }
    status = exchange_run(sink->curl, target, &x, error);
    /* They may take nothing but POST, and a function may fail at a request that has no event. */
    bool is_down = x.code >= 500 && x.code != 501 && target->type != TARGET_FUNCTION;
    if (status == STATUS_OK && (x.code == 401 || x.code == 403 || is_down)) {
        status = exchange_refused(&x, target, error);
    }
    return explain(sink, target, status, error);
}
