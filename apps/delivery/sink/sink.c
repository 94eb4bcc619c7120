#include "apps/delivery/sink/sink.h"

#include <stdlib.h>

#include "apps/delivery/database/sql.h"
#include "base/check.h"

struct kept_state {
    struct kept_state *next;
    const struct sink_state_type *type;
    max_align_t data[];
};

struct sink {
    struct objects *objects;
    struct connector *http; /* that of `objects` */
    struct sql *sql;        /* made when it is needed */
    struct kept_state *states;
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
        while (sink->states != NULL) {
            struct kept_state *state = sink->states;
            sink->states = state->next;
            if (state->type->release != NULL) {
                state->type->release(state->data);
            }
            free(state);
        }
        free(sink);
    }
}

struct objects *sink_objects(const struct sink *sink)
{
    return sink->objects;
}

struct connector *sink_connector(const struct sink *sink)
{
    return sink->http;
}

struct sql *sink_sql(struct sink *sink)
{
    sink->sql = sink->sql != NULL ? sink->sql : sql_new(sink->http->guard, sink->http->stop);
    return sink->sql;
}

void *sink_state(struct sink *sink, const struct sink_state_type *type)
{
    struct kept_state *state = sink->states;
    while (state != NULL && state->type != type) {
        state = state->next;
    }
    if (state == NULL) {
        state = calloc(1, sizeof(*state) + type->size);
        CHECK(state != NULL); /* the worker's next life begins at the checkpoint again */
        state->next = sink->states;
        state->type = type;
        sink->states = state;
    }
    return state->data;
}

uint64_t sink_retry_after_ms(const struct sink *sink)
{
    return connector_retry_after_ms(sink->http);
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
    return memo.text[0] != '\0' && sink_sql(sink) != NULL &&
           sql_read_memo(sink->sql, run, memo, is_leased, lease);
}

uint32_t sink_http_status(const struct sink *sink)
{
    long status = 0;
    (void)curl_easy_getinfo(sink->http->curl, CURLINFO_RESPONSE_CODE, &status);
    return (uint32_t)status;
}
