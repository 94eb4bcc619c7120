#include <stdio.h>
#include <string.h>

#include "apps/delivery/sink/exchange.h"
#include "apps/delivery/sink/records.h"
#include "base/cleanup.h"
#include "base/clock.h"
#include "base/json_reader.h"

enum {
    RECORDS_MAX = 10000,
    BYTES_MAX = 1024 * 1024,
    ANSWER_MS = 3 * 60 * 1000,
    ACK_MS = 3 * 60 * 1000,
    ASK_FIRST_MS = 50,
    ASK_MAX_MS = 2000,
    STEP_MS = 50,
    ID_TEXT_BYTES = 24,
};

/* The value of a member as it stands, anywhere in an object of objects: {"acks": {"7": true}}. */
static bool find(const struct buf *answer, const char *name, struct bytes *out)
{
    AUTO(arena_release) struct arena arena = {.limit = ARENA_REQUEST_LIMIT};
    struct json_reader json = {.at = answer->data,
                               .end = answer->data + answer->size,
                               .arena = &arena,
                               .depth_max = JSON_DEPTH_MAX};
    bool more = answer->size > 0 && json_take(&json, '{');
    while (more) {
        struct bytes member;
        if (json_read_name(&json, &member) != STATUS_OK) {
            return false;
        }
        uint8_t first = json_peek(&json);
        if (first == '{') {
            more = json_take(&json, '{');
            continue;
        }
        const uint8_t *from = json.at;
        if (json_skip(&json) != STATUS_OK) {
            return false;
        }
        if (bytes_equal(member, bytes_of_string(name))) {
            *out = bytes_of(from, (size_t)(json.at - from));
            return true;
        }
        more = json_take(&json, ',');
    }
    return false;
}

static enum status ask(CURL *curl, const struct target *target, const char *channel,
                       const char *path, struct bytes body, struct exchange *x, struct error *error)
{
    char url[TARGET_PATH_BYTES + 128], login[TARGET_SECRET_BYTES + 16];
    size_t length = strlen(target->url);
    length -= length > 0 && target->url[length - 1] == '/';
    (void)snprintf(url, sizeof(url), "%.*s/services/collector/%s?channel=%s", (int)length,
                   target->url, path, channel);
    (void)snprintf(login, sizeof(login), "Splunk %s", target->secret);
    x->method = "POST";
    x->url = url;
    x->body = body;
    x->limit_ms = ANSWER_MS;
    enum status status = exchange_header(x, "Authorization", login);
    status = status == STATUS_OK ? exchange_header(x, "X-Splunk-Request-Channel", channel) : status;
    if (status != STATUS_OK) {
        return error_set(error, status, "the request cannot be made: %s", status_text(status));
    }
    (void)curl_easy_setopt(curl, CURLOPT_COOKIEFILE, ""); /* the same node has to answer */
    status = exchange_run(curl, target, x, error);
    return status == STATUS_OK && x->code != 200 ? exchange_refused(x, target, error) : status;
}

static void pause_ms(const atomic_bool *stop, uint64_t ms)
{
    for (uint64_t past = 0; past < ms && !atomic_load(stop); past += STEP_MS) {
        clock_sleep_ms(STEP_MS);
    }
}

/* Until the indexers have them. UNAVAILABLE: not in time, so they are sent again. */
static enum status wait_for_ack(CURL *curl, const atomic_bool *stop, const struct target *target,
                                const char *channel, const char *id, uint64_t limit_ms,
                                struct error *error)
{
    char body[ID_TEXT_BYTES + 16];
    uint64_t until = clock_steady_ms() + limit_ms;
    int length = snprintf(body, sizeof(body), "{\"acks\":[%s]}", id);
    for (uint64_t ms = ASK_FIRST_MS; clock_steady_ms() < until;
         ms = 2 * ms > ASK_MAX_MS ? ASK_MAX_MS : 2 * ms) {
        AUTO(exchange_release) struct exchange x = {0};
        struct bytes value;
        enum status status =
            ask(curl, target, channel, "ack", bytes_of(body, (size_t)length), &x, error);
        if (status != STATUS_OK) {
            return status;
        }
        if (find(&x.answer, id, &value) && bytes_equal(value, bytes_of_string("true"))) {
            return STATUS_OK;
        }
        pause_ms(stop, ms);
        if (atomic_load(stop)) {
            return error_set(error, STATUS_CANCELLED, "the shard is somebody else's");
        }
    }
    return error_set(error, STATUS_UNAVAILABLE, "%s has not acknowledged events within %llu s",
                     target->url, (unsigned long long)limit_ms / 1000);
}

/* One after another as they lie in the window, with what stands between them. */
static struct bytes body_of(const struct parcel *parcel, size_t count)
{
    struct group_reader in = group_reader_at(parcel->group, parcel->first);
    size_t from = in.offset;
    struct bytes record;
    for (size_t i = 0; i < count && group_next(&in, &record) != NULL; i++) {
    }
    return bytes_of(parcel->group->data.data + from, in.offset - from);
}

enum status splunk_send(CURL *curl, const atomic_bool *stop, const struct target *target,
                        const struct parcel *parcel, struct receipt *receipt, struct error *error)
{
    AUTO(exchange_release) struct exchange x = {0};
    char channel[PARCEL_ID_BYTES], id[ID_TEXT_BYTES];
    struct bytes ack;
    size_t count = parcel_count(parcel, RECORDS_MAX, BYTES_MAX);
    struct bytes body = body_of(parcel, count);
    receipt->tried = count;
    parcel_channel(parcel, channel);
    if (body.size == 0) { /* empty records: the collector takes none */
        receipt->taken = count;
        return STATUS_OK;
    }
    enum status status =
        ask(curl, target, channel, parcel->spec->envelopes ? "event" : "raw", body, &x, error);
    if (status != STATUS_OK) {
        return status;
    }
    if (!find(&x.answer, "ackId", &ack) || ack.size >= sizeof(id)) {
        return error_set(error, STATUS_INVALID,
                         "%s does not acknowledge events: switch on indexer acknowledgement for "
                         "this token",
                         target->url);
    }
    memcpy(id, ack.data, ack.size);
    id[ack.size] = '\0';
    uint64_t limit_ms = parcel->spec->ack_ms != 0 ? parcel->spec->ack_ms : ACK_MS;
    status = wait_for_ack(curl, stop, target, channel, id, limit_ms, error);
    receipt->taken = status == STATUS_OK ? count : 0;
    return status;
}
