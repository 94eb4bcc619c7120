/* A function as the destination: each batch is a POST of its Lambda event. */
#include <stdio.h>
#include <string.h>

#include "apps/delivery/function/invoke.h"
#include "apps/delivery/record/reason.h"
#include "base/cleanup.h"
#include "base/url.h"
#include "lib/function/function.h"

enum status invoke_run(CURL *curl, const struct target *target, struct invocation *call,
                       const struct invoke_batch *batch, struct error *error)
{
    const struct invocation_request request = {.url = target->url,
                                               .user = target->access_key,
                                               .password = target->secret,
                                               .function_arn = batch->function_arn,
                                               .event = batch->event};
    struct error why = {0};
    if (invocation_begin(call, curl, &request) != STATUS_OK) {
        return error_set(error, STATUS_NO_MEMORY, "out of memory");
    }
    enum status status = invocation_end(call, curl, curl_easy_perform(curl), batch->ids,
                                        batch->count, batch->failed, &why);
    if (call->is_refused) {
        return exchange_refused(&call->http, target, error);
    }
    if (call->http.code == 0) {
        return error_set(error, status, "%s: %s", url_shown(target->url).text, why.text);
    }
    return status == STATUS_OK ? status : error_set(error, status, "%s", why.text);
}

void invoke_hide_response(struct error *error)
{
    reason_hide_after(error->text, RESPONSE_WORDS);
    reason_hide_after(error->text, "the function failed:");
}

static enum status invoke_post(CURL *curl, const struct target *target, struct function_call *call,
                               struct error *error)
{
    if (!target_traits(target)->is_function) {
        return error_set(error, STATUS_INVALID, "the target is not a function");
    }
    struct lambda_event *event = call->event;
    event_finish(event);
    const struct invoke_batch batch = {.function_arn = call->spec->function_arn,
                                       .event = buf_bytes(&event->json.out),
                                       .ids = call->ids,
                                       .count = call->spec->whole_batches ? 0 : event->count,
                                       .failed = call->failed};
    struct invocation invocation = {0};
    enum status status = event->json.failed ? error_set(error, STATUS_NO_MEMORY, "out of memory")
                                            : invoke_run(curl, target, &invocation, &batch, error);
    if (status != STATUS_OK && event->count > 0) {
        invoke_hide_response(error);
    }
    call->result = invocation.result;
    exchange_release(&invocation.http);
    return status;
}

enum status invoke_send(struct sink *sink, const struct target *target, const struct parcel *parcel,
                        struct receipt *receipt, struct error *error)
{
    AUTO(arena_release) struct arena arena = {.limit = ARENA_REQUEST_LIMIT};
    AUTO(event_release) struct lambda_event event = {.source_arn = parcel->spec->arn};
    size_t most = parcel_count(parcel, parcel->spec->batch, EVENT_BYTES_MAX);
    const char **ids = arena_take(&arena, most * sizeof(*ids));
    bool *failed = arena_take(&arena, most * sizeof(*failed));
    struct parcel_reader reader = parcel_reader_of(parcel);
    for (bool fits = true; fits && !arena.failed && event.count < most;) {
        struct event_record record;
        parcel_event_record(parcel, &reader, &record);
        ids[event.count] =
            (const char *)arena_copy(&arena, bytes_of_string(event_sequence_number(record.id)))
                .data;
        fits = event_add_record(&event, &record);
    }
    if (arena.failed) {
        return error_set(error, STATUS_NO_MEMORY, "out of memory");
    }
    receipt->tried = event.count;
    struct function_call call = {
        .spec = parcel->spec, .event = &event, .ids = ids, .failed = failed};
    enum status status = invoke_post(sink_connector(sink)->curl, target, &call, error);
    receipt->invocation = call.result;
    size_t done = 0;
    while (status == STATUS_OK && done < event.count && !failed[done]) {
        done++;
    }
    receipt_settle(receipt, parcel->first, done, RECORD_DELIVERED);
    return status != STATUS_OK || done == event.count
               ? status
               : error_set(error, STATUS_INVALID, "the function failed at sequence number %s",
                           ids[done]);
}

enum status sink_invoke(struct sink *sink, const struct target *target, struct function_call *call,
                        struct error *error)
{
    struct connector *http = sink_connector(sink);
    enum status status = connector_prepare(http, target, error);
    status = status == STATUS_OK ? invoke_post(http->curl, target, call, error) : status;
    return connector_explain(http, target, status, error);
}
