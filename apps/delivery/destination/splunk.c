/* Splunk's HTTP event collector, with indexer acknowledgement. All requests of a call are sent before
 * their acknowledgements are asked for, since those take seconds or minutes. An event that the
 * collector rejects is refused alone: it has taken the events before it, and dropped those behind.
 *
 * Each indexer counts a channel's acknowledgement IDs from 0, in memory. After a restart or a change
 * of indexer, an ID can therefore mean another request. So no two sinks share a channel, IDs that
 * are awaited must rise, and a channel with an abandoned ID is never used again. */
#include <ctype.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include "apps/delivery/destination/http.h"
#include "apps/delivery/record/failure.h"
#include "apps/delivery/record/reason.h"
#include "base/array.h"
#include "base/cleanup.h"
#include "base/clock.h"
#include "base/hex.h"
#include "base/json.h"
#include "base/json_tree.h"
#include "base/minmax.h"
#include "base/random.h"
#include "base/url.h"
#include "lib/aws/tree.h"
#include "lib/objects/exchange.h"

/* What one sink keeps between its calls to Splunk. A zeroed struct is new. */
struct splunk_channel {
    char id[PARCEL_ID_BYTES]; /* "": the next request opens a new one */
    uint64_t serial_until_ms; /* steady; until then each request waits for its acknowledgement */
};

static const struct sink_state_type channel_state = {.size = sizeof(struct splunk_channel)};

enum {
    REQUEST_EVENTS_MAX = 10000,
    REQUEST_BYTES_MAX = 1024 * 1024,
    CALL_EVENTS_MAX = 500000,
    ACKS_MAX = 10000, /* that one request asks for */
    ANSWER_MS = 3 * 60 * 1000,
    ACK_MS = 3 * 60 * 1000,
    ASK_FIRST_MS = 50,
    ASK_MAX_MS = 2000,
    ASK_FAILURES_MAX = 6, /* in a row */
    STEP_MS = 50,
    SERIAL_MS = 60 * 60 * 1000,
};

/* The collector's own codes. */
enum {
    HEC_NO_DATA = 5,
    HEC_INVALID_FORMAT = 6,
    HEC_INCORRECT_INDEX = 7,
    HEC_EVENT_REQUIRED = 12,
    HEC_EVENT_BLANK = 13,
    HEC_ACK_DISABLED = 14,
    HEC_INDEXED_FIELDS = 15,
};

#define COLLECTOR_PATH "/services/collector"
#define NO_ACK         "%s does not acknowledge events: enable indexer acknowledgement for this token"

/* A record, or one of the JSON objects in it. */
struct event {
    const uint8_t *data;
    uint32_t size, record;
    uint8_t behind; /* bytes of the delimiter that follows */
    uint8_t state;  /* enum record_state */
    bool is_alone;  /* it gets a request of its own */
    uint32_t why;   /* of a refused one: where its reason is in `reasons` */
};

/* A request that waits for its acknowledgement. */
struct ack {
    int64_t id;
    size_t first, count; /* events */
};

struct call {
    CURL *curl;
    const struct target *target;
    const struct parcel *parcel;
    struct splunk_channel *channel;
    bool has_started_over, has_lost_response;
    struct event *events;
    size_t count, capacity;
    size_t end; /* behind the last record that the call covers */
    size_t next, most;
    struct ack *acks;
    size_t ack_count, ack_capacity;
    struct buf reasons;
};

static void call_release(struct call *call)
{
    free(call->events);
    free(call->acks);
    buf_release(&call->reasons);
}

/* ---- events ---- */

static bool add_event(struct call *call, struct bytes data, size_t behind, bool is_alone)
{
    if (!ARRAY_ROOM(call->events, call->count, call->capacity)) {
        return false;
    }
    call->events[call->count++] = (struct event){.data = data.data,
                                                 .size = (uint32_t)data.size,
                                                 .record = (uint32_t)call->end,
                                                 .behind = (uint8_t)behind,
                                                 .is_alone = is_alone};
    return true;
}

/* At an unknown member the collector may stop reading a request, and still report success. */
static bool is_known_envelope(const struct node *object)
{
    static const char *const names[] = {"event",      "time",  "host",  "source",
                                        "sourcetype", "index", "fields"};
    uint32_t known = 0;
    for (size_t i = 0; i < sizeof(names) / sizeof(names[0]); i++) {
        known += node_get(object, names[i]) != NULL;
    }
    return known > 0 && known == object->count;
}

/* The collector counts objects. A line that is none would spoil that count and the events behind it,
 * so it is sent alone; the collector decides about it. */
static bool add_objects(struct call *call, struct bytes rest)
{
    AUTO(arena_release) struct arena arena = {.limit = ARENA_REQUEST_LIMIT};
    bool good = true;
    while (good && !record_is_blank(rest)) {
        struct json_reader json = {.at = rest.data,
                                   .end = rest.data + rest.size,
                                   .arena = &arena,
                                   .depth_max = JSON_DEPTH_MAX};
        uint8_t first = json_peek(&json);
        const uint8_t *from = json.at, *to = json.end;
        struct json_reader again = json;
        struct node value;
        bool is_value = (first == '{' || first == '[') && json_skip(&json) == STATUS_OK;
        bool is_envelope =
            is_value && node_read(&again, &arena, &value) == STATUS_OK && is_known_envelope(&value);
        const uint8_t *line = is_value ? NULL : memmem(from, (size_t)(to - from), "\n{", 2);
        to = is_value ? json.at : line != NULL ? line : to;
        good = add_event(call, bytes_of(from, (size_t)(to - from)), 0, !is_envelope);
        arena_reuse(&arena);
        rest = bytes_of(to, (size_t)(json.end - to));
    }
    return good;
}

static bool list_events(struct call *call)
{
    const struct parcel *parcel = call->parcel;
    struct group_reader in = group_reader_at(parcel->group, parcel->first);
    struct bytes record;
    const struct item *item;
    bool good = true;
    for (call->end = parcel->first;
         good && call->count < CALL_EVENTS_MAX && (item = group_next(&in, &record)) != NULL;
         call->end++) {
        if (parcel->states[call->end] == RECORD_PENDING && !record_is_blank(record)) {
            good = parcel->spec->envelopes ? add_objects(call, record)
                                           : add_event(call, record, item->behind, false);
        }
    }
    return good;
}

static void set_delivered(struct call *call, size_t first, size_t count)
{
    for (size_t i = first; i < first + count; i++) {
        call->events[i].state = RECORD_DELIVERED;
    }
}

static enum status keep_refused(const struct call *call, const struct event *event,
                                struct receipt *receipt)
{
    const struct failure failure = {.type = FAILED_SPLUNK,
                                    .code = "Splunk.InvalidDataFormat",
                                    .text = (const char *)call->reasons.data + event->why,
                                    .record = bytes_of(event->data, event->size),
                                    .attempts = call->parcel->attempts,
                                    .item = call->parcel->group->items[event->record],
                                    .ended_ms = clock_unix_ms()};
    receipt->refused++;
    return failure_write(&failure, &receipt->failed);
}

/* A record is settled when all of its events are. NO_MEMORY. */
static enum status settle(const struct call *call, struct receipt *receipt)
{
    enum status status = STATUS_OK;
    for (size_t record = call->parcel->first, at = 0; record < call->end && status == STATUS_OK;
         record++) {
        size_t first = at, pending = 0, refused = 0;
        for (; at < call->count && call->events[at].record == record; at++) {
            pending += call->events[at].state == RECORD_PENDING;
            refused += call->events[at].state == RECORD_REFUSED;
        }
        for (size_t i = first; pending == 0 && i < at && status == STATUS_OK; i++) {
            if (call->events[i].state == RECORD_REFUSED) {
                status = keep_refused(call, &call->events[i], receipt);
            }
        }
        if (pending == 0 && status == STATUS_OK) {
            receipt_settle(receipt, record, 1, refused > 0 ? RECORD_REFUSED : RECORD_DELIVERED);
        }
    }
    return status;
}

/* ---- requests ---- */

struct response {
    struct exchange x;
    struct arena arena;
    const struct value *json; /* NULL: the body is none */
};

static void response_release(struct response *response)
{
    exchange_release(&response->x);
    arena_release(&response->arena);
}

static void open_channel(struct splunk_channel *channel)
{
    uint8_t noise[UUID_BYTES];
    random_fill(noise, sizeof(noise));
    uuid_write(noise, channel->id);
}

/* The length of a URL without its query and the collector's own path, which it may have. */
static size_t base_length(const char *url)
{
    size_t length = strcspn(url, "?");
    const char *own = memmem(url, length, COLLECTOR_PATH, strlen(COLLECTOR_PATH));
    return own != NULL ? (size_t)(own - url) : length - (length > 0 && url[length - 1] == '/');
}

/* -1: it has none. Splunk's manual also spells it "ackID", and shows it as a string. */
static int64_t ack_id_of(struct response *response)
{
    const char *name = value_has(response->json, "ackID") ? "ackID" : "ackId";
    const char *text = value_text(&response->arena, response->json, name);
    return text != NULL && isdigit((uint8_t)text[0]) != 0 ? strtoll(text, NULL, 10)
                                                          : value_int(response->json, name, -1);
}

/* OK: the HTTP status is 200. */
static enum status post(const struct call *call, const char *path, struct bytes body,
                        struct response *out, struct error *error)
{
    const struct target *target = call->target;
    char url[TARGET_PATH_BYTES + 128], login[TARGET_SECRET_BYTES + 16];
    const char *query = strchr(target->url, '?');
    if (call->channel->id[0] == '\0') {
        open_channel(call->channel);
    }
    (void)snprintf(url, sizeof(url), "%.*s" COLLECTOR_PATH "/%s?channel=%s%s%s",
                   (int)base_length(target->url), target->url, path, call->channel->id,
                   query != NULL ? "&" : "", query != NULL ? query + 1 : "");
    (void)snprintf(login, sizeof(login), "Splunk %s", target->secret);
    struct exchange *x = &out->x;
    *x = (struct exchange){.method = "POST", .url = url, .body = body, .limit_ms = ANSWER_MS};
    enum status status = exchange_header(x, "Authorization", login);
    status = status == STATUS_OK ? exchange_header(x, "X-Splunk-Request-Channel", call->channel->id)
                                 : status;
    if (status != STATUS_OK) {
        return exchange_not_made(status, target, error);
    }
    (void)curl_easy_setopt(call->curl, CURLOPT_COOKIEFILE, ""); /* the same node has to answer */
    status = exchange_run(call->curl, target, x, error);
    out->arena.limit = ARENA_REQUEST_LIMIT;
    if (x->answer.size == 0 ||
        tree_read(&out->arena, buf_bytes(&x->answer), &out->json) != STATUS_OK) {
        out->json = NULL;
    }
    return status == STATUS_OK && x->code != 200 ? exchange_refused(x, target, error) : status;
}

/* The events of the next request. NO_MEMORY. */
static enum status write_body(const struct call *call, struct buf *out, size_t *out_count)
{
    enum status status = STATUS_OK;
    size_t count = 0;
    for (; status == STATUS_OK && call->next + count < call->count && count < call->most; count++) {
        const struct event *event = &call->events[call->next + count];
        if (count > 0 && (event->state != RECORD_PENDING || event->is_alone || event[-1].is_alone ||
                          out->size + event->size > REQUEST_BYTES_MAX)) {
            break;
        }
        status = buf_append(out, event->data, (size_t)event->size + event->behind);
        if (status == STATUS_OK && call->parcel->spec->envelopes) {
            status = buf_append(out, "\n", 1);
        }
    }
    *out_count = count;
    return status;
}

/* The collector has taken the next `count` events. NO_MEMORY. */
static enum status note_taken(struct call *call, struct response *response, size_t count)
{
    if (count == 0) {
        return STATUS_OK;
    }
    if (!ARRAY_ROOM(call->acks, call->ack_count, call->ack_capacity)) {
        return STATUS_NO_MEMORY;
    }
    call->acks[call->ack_count++] =
        (struct ack){.id = ack_id_of(response), .first = call->next, .count = count};
    call->next += count;
    return STATUS_OK;
}

static enum status refuse_next(struct call *call, const char *why)
{
    struct event *event = &call->events[call->next++];
    event->why = (uint32_t)call->reasons.size;
    enum status status = buf_append(&call->reasons, why, strlen(why) + 1);
    event->state = status == STATUS_OK ? RECORD_REFUSED : RECORD_PENDING;
    return status;
}

/* The index that an event names, in the arena; {NULL, 0}: none. */
static struct bytes index_of(const struct event *event, struct arena *arena)
{
    const struct value *json = NULL;
    return tree_read(arena, bytes_of(event->data, event->size), &json) == STATUS_OK
               ? value_bytes(json, "index")
               : (struct bytes){0};
}

/* For a wrong index collectors count from 1, and not from 0 as for other errors. So `number` or the
 * event before it is meant. The one before is good when it names no index, or one that was taken;
 * else it is sent once more, alone. */
static enum status on_incorrect_index(struct call *call, struct response *response, size_t number,
                                      size_t count)
{
    struct event *events = &call->events[call->next];
    struct bytes index =
        number == 0 ? (struct bytes){0} : index_of(&events[number - 1], &response->arena);
    bool is_good =
        number < count &&
        (index.size == 0 ||
         (number > 1 && bytes_equal(index, index_of(&events[number - 2], &response->arena))));
    number -= !is_good;
    events[number].is_alone = true;
    return note_taken(call, response, number);
}

/* Whether the response blames an event of the request, and not the token or the collector. */
static bool blames_event(const struct call *call, struct response *response, size_t count)
{
    int64_t code = response->x.code == 400 ? value_int(response->json, "code", -1) : -1;
    if (code == HEC_INCORRECT_INDEX) { /* without an index of its own it is the token's */
        return call->parcel->spec->envelopes &&
               (count > 1 || memmem(call->events[call->next].data, call->events[call->next].size,
                                    "\"index\"", 7) != NULL);
    }
    return response->x.code == 413 || code == HEC_NO_DATA || code == HEC_INVALID_FORMAT ||
           code == HEC_EVENT_REQUIRED || code == HEC_EVENT_BLANK || code == HEC_INDEXED_FIELDS;
}

/* Finds the event that is meant, at once or by smaller requests. NO_MEMORY. */
static enum status on_bad_event(struct call *call, struct response *response, size_t count,
                                const char *why)
{
    int64_t number = value_int(response->json, "invalid-event-number", -1);
    bool is_index = value_int(response->json, "code", -1) == HEC_INCORRECT_INDEX;
    if (count == 1) {
        return refuse_next(call, why);
    }
    if (!call->parcel->spec->envelopes || number < 0 || (size_t)number >= count + is_index) {
        call->most = count / 2;
        return STATUS_OK;
    }
    if (number > 0 && ack_id_of(response) < 0) { /* nothing could confirm the events before it */
        call->events[call->next + (size_t)number - is_index].is_alone = true;
        return STATUS_OK;
    }
    if (is_index) {
        return on_incorrect_index(call, response, (size_t)number, count);
    }
    enum status status = note_taken(call, response, (size_t)number);
    /* Else each of many bad events would have all that is behind it sent again. */
    call->most = max_u64((size_t)number, 1);
    return status == STATUS_OK ? refuse_next(call, why) : status;
}

/* An ID did not rise, so all that is not acknowledged is sent again. If that happens twice, a load
 * balancer spreads the channel over indexers, and only one request at a time is unambiguous. */
static void start_over(struct call *call)
{
    if (call->has_started_over) {
        call->channel->serial_until_ms = clock_steady_ms() + SERIAL_MS;
    }
    call->has_started_over = true;
    call->next = call->acks[0].first;
    call->ack_count = 0;
    call->channel->id[0] = '\0';
}

/* A request without a usable response may have reached a restarted indexer, and got ID 0 there. */
static void note_lost_response(struct call *call)
{
    call->has_lost_response = true;
    if (call->ack_count > 0 && call->acks[0].id == 0) {
        call->ack_count--;
        memmove(call->acks, call->acks + 1, call->ack_count * sizeof(*call->acks));
    }
}

static enum status send_next(struct call *call, struct error *error)
{
    AUTO(buf_release) struct buf body = {0};
    AUTO(response_release) struct response response = {0};
    size_t count = 0;
    if (write_body(call, &body, &count) != STATUS_OK) {
        return error_set(error, STATUS_NO_MEMORY, "out of memory");
    }
    const char *path = call->parcel->spec->envelopes ? "event" : "raw";
    enum status status = post(call, path, buf_bytes(&body), &response, error);
    if (status != STATUS_OK &&
        (!value_has(response.json, "code") || blames_event(call, &response, count))) {
        reason_hide_after(error->text, RESPONSE_WORDS);
    }
    int64_t id = ack_id_of(&response);
    if (id >= 0 && call->ack_count > 0 && id <= call->acks[call->ack_count - 1].id) {
        start_over(call);
        return STATUS_OK;
    }
    if (status == STATUS_OK && id < 0) {
        return error_set(error, STATUS_INVALID, NO_ACK, url_shown(call->target->url).text);
    }
    if (status == STATUS_OK) {
        call->most = min_u64(2 * call->most, REQUEST_EVENTS_MAX);
        status = note_taken(call, &response, count);
    } else if (blames_event(call, &response, count)) {
        status = on_bad_event(call, &response, count, error->text);
    } else {
        if (response.x.code == 0 || (response.x.code >= 500 && !value_has(response.json, "code"))) {
            note_lost_response(call);
        }
        return status;
    }
    return status == STATUS_OK ? status : error_set(error, status, "out of memory");
}

/* ---- acknowledgements ---- */

/* Asks once, and removes from call->acks what is acknowledged. */
static enum status ask_for_acks(struct call *call, struct error *error)
{
    AUTO(json_release) struct json json = {.compact = true};
    AUTO(response_release) struct response response = {0};
    size_t asked = min_u64(call->ack_count, ACKS_MAX), left = 0;
    json_object_begin(&json, NULL);
    json_array_begin(&json, "acks");
    for (size_t i = 0; i < asked; i++) {
        json_number(&json, NULL, (uint64_t)call->acks[i].id);
    }
    json_array_end(&json);
    json_object_end(&json);
    enum status status = json.failed ? error_set(error, STATUS_NO_MEMORY, "out of memory")
                                     : post(call, "ack", buf_bytes(&json.out), &response, error);
    if (status != STATUS_OK) {
        return status;
    }
    const struct value *acks = value_get(response.json, "acks");
    for (size_t i = 0; i < call->ack_count; i++) {
        char id[24];
        (void)snprintf(id, sizeof(id), "%lld", (long long)call->acks[i].id);
        if (i < asked && value_bool(acks, id, false)) {
            set_delivered(call, call->acks[i].first, call->acks[i].count);
        } else {
            call->acks[left++] = call->acks[i];
        }
    }
    call->ack_count = left;
    return STATUS_OK;
}

/* UNAVAILABLE: some were not acknowledged in time, so they are sent again. */
static enum status wait_for_acks(struct call *call, const atomic_bool *stop, struct error *error)
{
    uint64_t limit_ms = call->parcel->spec->ack_ms != 0 ? call->parcel->spec->ack_ms : ACK_MS;
    uint64_t until = clock_steady_ms() + limit_ms;
    unsigned failures = 0;
    for (uint64_t ms = 0; call->ack_count > 0; ms = min_u64(2 * ms + ASK_FIRST_MS, ASK_MAX_MS)) {
        for (uint64_t past = 0; past < ms && !atomic_load(stop); past += STEP_MS) {
            clock_sleep_ms(STEP_MS);
        }
        if (atomic_load(stop)) {
            return error_set(error, STATUS_CANCELLED, "another worker has taken over the shard");
        }
        if (clock_steady_ms() >= until) {
            return error_set(
                error, STATUS_UNAVAILABLE, "%s has not acknowledged events within %llu s",
                url_shown(call->target->url).text, (unsigned long long)limit_ms / 1000);
        }
        enum status status = ask_for_acks(call, error);
        failures = status == STATUS_OK ? 0 : failures + 1;
        if (status != STATUS_OK && (status != STATUS_UNAVAILABLE || failures == ASK_FAILURES_MAX)) {
            return status;
        }
    }
    return STATUS_OK;
}

static enum status send_all(struct call *call, const atomic_bool *stop, struct error *error)
{
    enum status status = STATUS_OK, acknowledged = STATUS_OK;
    while (status == STATUS_OK && acknowledged == STATUS_OK && call->next < call->count) {
        if (call->events[call->next].state != RECORD_PENDING) {
            call->next++;
        } else if (call->ack_count > 0 && clock_steady_ms() < call->channel->serial_until_ms) {
            acknowledged = wait_for_acks(call, stop, error);
        } else {
            status = send_next(call, error);
        }
    }
    struct error later; /* what was sent before a failure still counts */
    if (acknowledged == STATUS_OK) {
        acknowledged = wait_for_acks(call, stop, status == STATUS_OK ? error : &later);
    }
    return status == STATUS_OK ? acknowledged : status;
}

/* OK: Splunk has acknowledged them. */
static enum status splunk_send(struct sink *sink, const struct target *target,
                               const struct parcel *parcel, struct receipt *receipt,
                               struct error *error)
{
    const struct connector *http = sink_connector(sink);
    struct splunk_channel *channel = sink_state(sink, &channel_state);
    AUTO(call_release)
    struct call call = {.curl = http->curl,
                        .channel = channel,
                        .target = target,
                        .parcel = parcel,
                        .most = REQUEST_EVENTS_MAX};
    if (!list_events(&call)) {
        return error_set(error, STATUS_NO_MEMORY, "out of memory");
    }
    enum status status = send_all(&call, http->stop, error);
    if (call.ack_count > 0 || call.has_lost_response) {
        channel->id[0] = '\0';
    }
    return settle(&call, receipt) == STATUS_OK
               ? status
               : error_set(error, STATUS_NO_MEMORY, "out of memory");
}

/* Whether the collector accepts the token and acknowledges events. */
static enum status splunk_try(CURL *curl, const struct target *target, struct error *error)
{
    AUTO(response_release) struct response response = {0};
    struct splunk_channel channel = {0};
    struct call call = {.curl = curl, .target = target, .channel = &channel};
    enum status status = post(&call, "ack", bytes_of_string("{\"acks\":[0]}"), &response, error);
    if (response.x.code != 400) {
        return status;
    }
    return value_int(response.json, "code", -1) == HEC_ACK_DISABLED
               ? error_set(error, STATUS_INVALID, NO_ACK, url_shown(target->url).text)
               : STATUS_OK; /* it does not know the channel, which has had no events */
}

static enum status try_splunk(const struct destination_trial *trial, struct error *error)
{
    return http_try(trial, splunk_try, error);
}

static enum status send_to_splunk(const struct sending *s, const struct place *place,
                                  struct progress *progress, struct error *error)
{
    return http_send(s, place, progress, splunk_send, error);
}

const struct destination splunk_destination = {.failure_type = FAILED_SPLUNK,
                                               .metric = DESTINATION_METRIC(SPLUNK),
                                               .try = try_splunk,
                                               .send = send_to_splunk};
