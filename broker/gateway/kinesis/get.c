/* GetRecords. */
#include <stdio.h>

#include "broker/gateway/kinesis/internal.h"
#include "broker/gateway/kinesis/shard_read.h"

enum {
    READS_MAX = 10,               /* of the leader, for one answer */
    READ_BYTES_FEW = 1024 * 1024, /* when few records are wanted */
    FEW_RECORDS = 100,
    ANSWER_BYTES = 10 * 1024 * 1024,
    ENOUGH_BYTES = 9 * 1024 * 1024, /* not worth another read */
    RECORDS_DEFAULT = 10000,
    DECISION_MS = 250, /* an older decision is made again */
    SEEK_MS = 1000,    /* then it goes on without */
    MORE_MS = 1000,    /* of an archived stream: records that were read wait so long for more */
};

struct get {
    struct records records;
    struct record_page page;
    struct shard_read read;
    struct value *output; /* the members that follow the records */
    uint32_t stream, reads;
    uint64_t last_ms; /* append time of the last batch that was read */
    bool is_archived;
    bool is_seeking; /* the question under way is the one of `sought` */
    bool resolved;   /* where the shard begins has been asked for */
    bool sought;     /* where the first record within retention is, ditto */
    bool asked_tip;  /* whether what was read is all there is, ditto */
};

static void read_more(struct gateway_request *r, struct get *get);
static void seek(struct gateway_request *r, struct get *get);

/* ---- the answer ---- */

static bool is_still_allowed(struct gateway_request *r, const struct route_stream *stream)
{
    if (stream == NULL) {
        return false;
    }
    const struct access_resource resource = access_stream(stream->name, stream->attributes);
    return gateway_still_allows(r, &resource);
}

static void finish(struct gateway_request *r, struct get *get, uint64_t behind_ms, bool ended)
{
    if (request_age_ms(r) > DECISION_MS &&
        !is_still_allowed(r, route_stream(r->options->route, get->stream))) {
        gateway_reject(r, EXCEPTION_SERVICE_UNAVAILABLE, PERMISSIONS_CHANGED);
        return;
    }
    const struct token_keys *keys = r->options->token_keys(r->options->context);
    const struct iterator next = {.stream = get->stream,
                                  .shard = (uint32_t)get->records.shard,
                                  .position = ITERATOR_OFFSET,
                                  .at = get->records.offset,
                                  .newest_s = get->records.newest_s,
                                  .issued_ms = gateway_wall_ms(r->gateway)};
    if (!ended || !add_children(r, get->output, get->records.shard)) {
        char text[ITERATOR_TEXT_BYTES];
        enum status status = keys == NULL ? STATUS_UNAVAILABLE : iterator_seal(keys, &next, text);
        if (status != STATUS_OK) {
            gateway_reject_status(r, status, NULL);
            return;
        }
        value_add_text(&r->arena, get->output, "NextShardIterator", text);
    }
    value_add_int(&r->arena, get->output, "MillisBehindLatest", (int64_t)behind_ms);
    if (r->arena.failed || record_page_end(&get->page, get->output) != STATUS_OK) {
        gateway_reject_status(r, STATUS_NO_MEMORY, NULL);
        return;
    }
    struct stream_stats *stats = stats_stream(&kinesis_of(r)->stats, get->stream);
    stats->get_bytes += get->records.bytes;
    stats->get_records += get->records.count;
    stats->get_success++;
    stats->get_ms += request_age_ms(r);
    stats->get_age_ms = behind_ms;
    struct history *history = api_history(r->options->api);
    const struct history_subject subject = {.resource = get->stream};
    history_record(history, subject, HISTORY_GET_BYTES, get->records.bytes);
    history_record(history, subject, HISTORY_GET_RECORDS, get->records.count);
    history_record(history, subject, HISTORY_GET_ITERATOR_AGE, behind_ms);
    history_record(history, subject, HISTORY_GET_LATENCY, request_age_ms(r));
    history_record(history, subject, HISTORY_GET_SUCCESS, 1);
    gateway_respond(r, 200, &get->page.out);
}

/* Only the broker's sentence says what is wrong with the archive. */
static void reject_failed(struct gateway_request *r, const struct get *get, enum status status,
                          const struct leader_reply *reply)
{
    bool has_cause = get->is_archived && reply->status == STATUS_UNAVAILABLE;
    gateway_reject_status(r, status, has_cause ? reply->text : NULL);
}

/* ---- reading ---- */

/* A store that is slow or fails further on must not withhold the records before. */
static bool holds_archived(const struct get *get)
{
    return get->is_archived && get->records.count > 0;
}

static bool is_enough(const struct get *get)
{
    return get->records.count >= get->records.count_max || get->records.bytes >= ENOUGH_BYTES ||
           get->reads >= READS_MAX;
}

static void take(struct gateway_request *r, struct get *get, const Weir__ReadReply *reply,
                 const struct leader_reply *raw)
{
    uint64_t last_ms = 0;
    struct error error;
    if (records_take(r, &get->records, raw, reply->next_offset, &last_ms, &error) != STATUS_OK) {
        gateway_reject_status(r, error.status, error.text);
        return;
    }
    if (last_ms != 0 && last_ms < get->records.oldest_ms && !get->sought) {
        seek(r, get); /* there may be millions like these, and few are read at a time */
        return;
    }
    uint64_t waited_ms = records_waited_ms(&get->records, last_ms, gateway_wall_ms(r->gateway));
    get->last_ms = last_ms != 0 ? last_ms : get->last_ms;
    if (get->records.full) {
        finish(r, get, waited_ms, false);
        return;
    }
    if (reply->next_offset > get->records.offset) {
        get->records.offset = reply->next_offset;
    }
    bool at_tip = get->records.offset >= reply->commit || reply->ended;
    if (at_tip && !reply->tip && !reply->ended && !get->asked_tip && get->reads < READS_MAX) {
        get->asked_tip = true; /* an empty read: a leader makes sure before it says so */
        read_more(r, get);
    } else if (at_tip || is_enough(get) || (holds_archived(get) && request_age_ms(r) >= MORE_MS)) {
        /* Without a majority that confirms it nobody knows how far behind that is. */
        uint64_t unknown_ms = reply->tip || reply->ended ? 0 : 1;
        finish(r, get, at_tip ? unknown_ms : waited_ms, reply->ended);
    } else {
        read_more(r, get);
    }
}

static void resolved(struct leader_call *call, const struct leader_reply *reply)
{
    struct gateway_request *r = call->r;
    struct get *get = call->owner;
    uint64_t offset = 0;
    enum status status = leader_reply_offset(reply, &offset);
    if (status != STATUS_OK && !get->is_seeking) {
        reject_failed(r, get, status, reply);
        return;
    }
    if (offset > get->records.offset) {
        get->records.offset = offset;
    }
    read_more(r, get);
}

static void ask(struct gateway_request *r, struct get *get, Weir__PositionType type,
                uint64_t until_ms)
{
    Weir__Resolve *message = arena_take(&r->arena, sizeof(*message));
    struct leader_call *call = arena_take(&r->arena, sizeof(*call));
    if (message == NULL || call == NULL) {
        gateway_reject_status(r, STATUS_NO_MEMORY, NULL);
        return;
    }
    weir__resolve__init(message);
    get->is_seeking = type == WEIR__POSITION_TYPE__POSITION_AT_TIMESTAMP;
    *call = (struct leader_call){.r = r,
                                 .shard = get->records.shard,
                                 .deadline_ms = until_ms,
                                 .any_replica = true,
                                 .done = resolved,
                                 .owner = get};
    leader_call_resolve(call, message, type, get->records.oldest_ms);
}

/* What was there is no longer kept: goes on with the oldest that is. */
static void resolve(struct gateway_request *r, struct get *get)
{
    get->resolved = true;
    ask(r, get, WEIR__POSITION_TYPE__POSITION_TRIM_HORIZON, 0);
}

/* What is there is over its retention, and only kept because files are dropped as a whole. */
static void seek(struct gateway_request *r, struct get *get)
{
    get->sought = true;
    ask(r, get, WEIR__POSITION_TYPE__POSITION_AT_TIMESTAMP, gateway_now_ms(r->gateway) + SEEK_MS);
}

static void was_read(struct leader_call *call, const struct leader_reply *reply)
{
    struct gateway_request *r = call->r;
    struct get *get = call->owner;
    if (reply->status == STATUS_EXPIRED && !get->resolved) {
        resolve(r, get);
        return;
    }
    if (reply->status != STATUS_OK && holds_archived(get)) {
        finish(r, get, records_waited_ms(&get->records, get->last_ms, gateway_wall_ms(r->gateway)),
               false);
        return;
    }
    if (reply->status == STATUS_THROTTLED) {
        const struct route_stream *stream = route_stream(r->options->route, get->stream);
        refuse_throttled(r, get->records.shard, stream == NULL ? "" : stream->name);
        return;
    }
    if (reply->status == STATUS_NOT_FOUND) {
        gateway_reject_status(r, STATUS_NOT_FOUND, "The shard does not exist any more.");
        return;
    }
    if (reply->status != STATUS_OK) {
        reject_failed(r, get, reply->status, reply);
        return;
    }
    Weir__ReadReply *message = weir__read_reply__unpack(NULL, reply->body.size, reply->body.data);
    if (message == NULL) {
        gateway_reject_status(r, STATUS_INTERNAL, "a broker's reply cannot be read");
        return;
    }
    take(r, get, message, reply);
    weir__read_reply__free_unpacked(message, NULL);
}

static void read_more(struct gateway_request *r, struct get *get)
{
    Weir__Read *message = arena_take(&r->arena, sizeof(*message));
    struct leader_call *call = arena_take(&r->arena, sizeof(*call));
    if (message == NULL || call == NULL) {
        gateway_reject_status(r, STATUS_NO_MEMORY, NULL);
        return;
    }
    uint32_t wanted = get->records.count_max - get->records.count;
    size_t room = get->records.bytes < ANSWER_BYTES ? ANSWER_BYTES - get->records.bytes : 1;
    uint32_t most = wanted <= FEW_RECORDS ? READ_BYTES_FEW : ANSWER_BYTES;
    weir__read__init(message);
    message->tip = true;
    message->shard = get->records.shard;
    message->offset = get->records.offset;
    /* What is read counts for the shard's limit, whether it is taken or not. */
    message->max_bytes = most < room ? most : (uint32_t)room;
    /* One more than is wanted tells whether there is more. */
    message->max_records = wanted + 1;
    message->limit = get->reads == 0 ? WEIR__READ__LIMIT__CALL : WEIR__READ__LIMIT__CONTINUED;
    get->reads++;
    *call = (struct leader_call){.r = r,
                                 .shard = get->records.shard,
                                 .method = RPC_READ,
                                 .deadline_ms =
                                     holds_archived(get) ? gateway_now_ms(r->gateway) + MORE_MS : 0,
                                 .any_replica = true,
                                 .done = was_read,
                                 .owner = get};
    shard_read_start(&get->read, call, message);
}

/* ---- the request ---- */

/* False: answered. */
static bool open_iterator(struct gateway_request *r, struct iterator *out)
{
    const struct token_keys *keys = r->options->token_keys(r->options->context);
    uint64_t now_ms = gateway_wall_ms(r->gateway);
    if (keys == NULL) {
        gateway_reject_status(r, STATUS_UNAVAILABLE, NULL);
        return false;
    }
    if (iterator_open(keys, value_bytes(r->input, "ShardIterator"), out) != STATUS_OK) {
        gateway_reject(r, TEXT_ITERATOR_INVALID);
        return false;
    }
    if (iterator_expired(out, now_ms)) {
        char made[ITERATOR_TIME_BYTES], now[ITERATOR_TIME_BYTES];
        iterator_time(out->issued_ms, made);
        iterator_time(now_ms, now);
        gateway_reject(r, TEXT_ITERATOR_EXPIRED, made, now, (unsigned)ITERATOR_LIFE_MS);
        return false;
    }
    return true;
}

/* The stream of an iterator, which names it by its id. NULL: answered, or it goes on later. */
static const struct route_stream *stream_of(struct gateway_request *r, uint32_t id)
{
    const struct route_stream *stream = route_stream(r->options->route, id);
    struct arn arn;
    if (stream == NULL && request_refresh_all(r)) {
        return NULL;
    }
    if (stream == NULL || stream->state == WEIR__STREAM_STATE__STREAM_DELETING) {
        char text[16];
        (void)snprintf(text, sizeof(text), "%u", id);
        refuse_not_found(r, bytes_of_string(stream == NULL ? text : stream->name));
        return NULL;
    }
    struct bytes arn_text = value_bytes(r->input, "StreamARN");
    if (arn_text.size > 0 &&
        (!arn_parse(arn_text, &arn) || !bytes_equal(arn.stream, bytes_of_string(stream->name)))) {
        gateway_reject(r, EXCEPTION_INVALID_ARGUMENT,
                       "The ShardIterator is not one of the stream %.*s.", PRINT_BYTES(arn_text));
        return NULL;
    }
    return request_is_denied(r, stream, NULL) ? NULL : stream;
}

static void release_page(struct gateway_request *r)
{
    struct get *get = r->state;
    buf_release(&get->page.out);
}

static void on_iterator_checked(struct gateway_request *r, const struct position_check *check)
{
    struct get *get = check->owner;
    get->records.offset = check->offset;
    read_more(r, get);
}

static void check_and_read(struct gateway_request *r, struct get *get, uint64_t issued_ms)
{
    struct kinesis *kinesis = kinesis_of(r);
    uint64_t now_ms = gateway_wall_ms(r->gateway);
    if (kinesis->first_get_ms == 0) {
        kinesis->first_get_ms = now_ms;
    }
    if (issued_ms > kinesis->first_get_ms && issued_ms + ITERATOR_TRUST_MS > now_ms) {
        read_more(r, get);
        return;
    }
    struct position_check *check = gateway_take(r, sizeof(*check));
    if (check != NULL) {
        *check = (struct position_check){.shard = get->records.shard,
                                         .offset = get->records.offset,
                                         .newest_s = get->records.newest_s,
                                         .done = on_iterator_checked,
                                         .owner = get};
        position_check_start(r, check);
    }
}

void handle_get_records(struct gateway_request *r)
{
    struct iterator iterator;
    if (!open_iterator(r, &iterator)) {
        return;
    }
    const struct route_stream *stream = stream_of(r, iterator.stream);
    if (stream == NULL) {
        return;
    }
    char id[SHARD_ID_BYTES];
    shard_id_text(iterator.shard, id);
    const struct route_shard *shard = request_shard(r, stream, bytes_of_string(id));
    if (shard == NULL) {
        return;
    }
    if (value_bool(r->input, "DryRun", false)) {
        gateway_reject(r, TEXT_DRY_RUN, api_operations[r->operation].name);
        return;
    }
    struct get *get = gateway_take(r, sizeof(*get));
    if (get == NULL) {
        return;
    }
    r->state = get;
    r->on_free = release_page;
    record_page_begin(&get->page, request_encoding(r));
    get->stream = iterator.stream;
    get->is_archived = stream->attributes->archive_local_s != 0;
    get->output = value_new(&r->arena, VALUE_STRUCT);
    get->records = (struct records){
        .coder = &kinesis_of(r)->coder,
        .page = &get->page,
        .shard = shard->shard,
        .created_s = shard->created_s,
        .oldest_ms = oldest_kept_ms(r, stream),
        .offset = iterator.position == ITERATOR_OFFSET ? iterator.at : 0,
        .newest_s = iterator.newest_s,
        .count_max = (uint32_t)value_int(r->input, "Limit", RECORDS_DEFAULT),
        .bytes_max = ANSWER_BYTES,
    };
    check_and_read(r, get, iterator.issued_ms);
}
