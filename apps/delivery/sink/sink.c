#include "apps/delivery/sink/sink.h"

#include <stdlib.h>

#include "apps/delivery/catalog/catalog.h"
#include "apps/delivery/sink/records.h"
#include "apps/delivery/sink/sql.h"
#include "base/cleanup.h"
#include "base/url.h"
#include "lib/objects/connector.h"
#include "lib/objects/exchange.h"

struct sink {
    struct objects *objects;
    struct connector *http; /* that of `objects` */
    struct sql *sql;        /* made when it is needed */
    struct splunk_channel channel;
    struct catalog_session catalog;
};

struct sink *sink_new(const struct guard *guard, const atomic_bool *stop)
{
    struct sink *sink = calloc(1, sizeof(*sink));
    if (sink == NULL || (sink->objects = objects_new(guard, stop)) == NULL) {
        free(sink);
        return NULL;
    }
    sink->http = objects_connector(sink->objects);
    return sink;
}

void sink_free(struct sink *sink)
{
    if (sink != NULL) {
        objects_free(sink->objects);
        sql_free(sink->sql);
        catalog_session_release(&sink->catalog);
        free(sink);
    }
}

struct objects *sink_objects(const struct sink *sink)
{
    return sink->objects;
}

struct catalog_session *sink_catalog_session(struct sink *sink)
{
    return &sink->catalog;
}

uint64_t sink_retry_after_ms(const struct sink *sink)
{
    return connector_retry_after_ms(sink->http);
}

static enum status need_sql(struct sink *sink, struct error *error)
{
    sink->sql = sink->sql != NULL ? sink->sql : sql_new(sink->http->guard, sink->http->stop);
    return sink->sql != NULL ? STATUS_OK : error_set(error, STATUS_NO_MEMORY, "out of memory");
}

enum status sink_send(struct sink *sink, const struct target *target, const struct parcel *parcel,
                      struct receipt *receipt, struct error *error)
{
    if (target_is_database(target->type)) {
        enum status there = need_sql(sink, error);
        return there == STATUS_OK ? sql_send(sink->sql, target, parcel, receipt, error) : there;
    }
    enum status status = connector_prepare(sink->http, target, error);
    if (status != STATUS_OK) {
        return status;
    }
    if (target->type == TARGET_FUNCTION && parcel->spec->invokes) {
        return connector_explain(sink->http, target,
                                 invoke_send(sink->http->curl, target, parcel, receipt, error),
                                 error);
    }
    switch (target->type) {
    case TARGET_HTTP:
        status = endpoint_send(sink->http->curl, target, parcel, receipt, error);
        break;
    case TARGET_SEARCH:
        status = search_send(sink->http->curl, target, parcel, receipt, error);
        break;
    case TARGET_SPLUNK:
        status = splunk_send(sink->http, &sink->channel, target, parcel, receipt, error);
        break;
    case TARGET_FOLDER:
    case TARGET_S3:
    case TARGET_POSTGRES:
    case TARGET_REDSHIFT:
    case TARGET_FUNCTION:
    case TARGET_ICEBERG:
    default:
        return error_set(error, STATUS_INVALID, "%s does not accept records",
                         url_shown(target->url).text);
    }
    return connector_explain(sink->http, target, status, error);
}

enum status sink_commit(struct sink *sink, const struct target *target, const struct parcel *parcel,
                        uint64_t rejected, bool *out_is_rolled_back, struct error *error)
{
    *out_is_rolled_back = true; /* until COMMIT is sent */
    enum status status =
        rejected > 0 ? sql_store_rejected(sink->sql, target, parcel, rejected, error) : STATUS_OK;
    return status == STATUS_OK ? sql_commit(sink->sql, target, out_is_rolled_back, error) : status;
}

void sink_rollback(struct sink *sink)
{
    if (sink->sql != NULL) {
        sql_rollback(sink->sql);
    }
}

void sink_yield(const struct sink *sink)
{
    if (sink->sql != NULL) {
        sql_yield(sink->sql);
    }
}

bool sink_check_commit(struct sink *sink, const struct target *target)
{
    return sink->sql == NULL || sql_check_commit(sink->sql, target);
}

bool sink_take_loss(struct sink *sink)
{
    return sink->sql != NULL && sql_take_loss(sink->sql);
}

bool sink_write_memo(const struct sink *sink, uint32_t run, struct lease_memo *out)
{
    return sink->sql != NULL && sql_write_memo(sink->sql, run, out);
}

bool sink_read_memo(struct sink *sink, uint32_t run, struct lease_memo memo,
                    bool (*is_leased)(const void *lease), const void *lease)
{
    struct error ignored;
    return memo.text[0] != '\0' && need_sql(sink, &ignored) == STATUS_OK &&
           sql_read_memo(sink->sql, run, memo, is_leased, lease);
}

enum status sink_invoke(struct sink *sink, const struct target *target, struct function_call *call,
                        struct error *error)
{
    enum status status = connector_prepare(sink->http, target, error);
    status = status == STATUS_OK ? invoke_post(sink->http->curl, target, call, error) : status;
    return connector_explain(sink->http, target, status, error);
}

enum status sink_ask(struct sink *sink, const struct target *target, const struct parcel *parcel,
                     struct verdicts *out, struct error *error)
{
    enum status status = connector_prepare(sink->http, target, error);
    status =
        status == STATUS_OK ? function_ask(sink->http->curl, target, parcel, out, error) : status;
    return connector_explain(sink->http, target, status, error);
}

enum status sink_try(struct sink *sink, const struct target *target, const struct spec *spec,
                     const struct columns *columns, struct error *error)
{
    if (target_is_database(target->type)) {
        enum status there = need_sql(sink, error);
        return there == STATUS_OK ? sql_try(sink->sql, target, spec, columns, error) : there;
    }
    AUTO(exchange_release) struct exchange x = {.method = "GET", .url = target->url};
    enum status status = connector_prepare(sink->http, target, error);
    if (status == STATUS_OK && target->type == TARGET_SPLUNK) {
        return connector_explain(sink->http, target, splunk_try(sink->http->curl, target, error),
                                 error);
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
    status = exchange_run(sink->http->curl, target, &x, error);
    /* They may take nothing but POST, and a function may fail at a request that has no event. */
    bool is_down = x.code >= 500 && x.code != 501 && target->type != TARGET_FUNCTION;
    if (status == STATUS_OK && (x.code == 401 || x.code == 403 || is_down)) {
        status = exchange_refused(&x, target, error);
    }
    return connector_explain(sink->http, target, status, error);
}

uint32_t sink_http_status(const struct sink *sink)
{
    long status = 0;
    (void)curl_easy_getinfo(sink->http->curl, CURLINFO_RESPONSE_CODE, &status);
    return (uint32_t)status;
}
