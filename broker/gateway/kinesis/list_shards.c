/* ListShards: every filter, in pages. */
#include "broker/gateway/kinesis/internal.h"
#include "lib/aws/sigv4.h"

enum { LIST_SHARDS_MAX = 1000, TOKEN_BYTES = 21 };

enum filter {
    FILTER_FROM_TRIM_HORIZON,
    FILTER_AT_TRIM_HORIZON,
    FILTER_AT_LATEST,
    FILTER_AT_TIMESTAMP,
    FILTER_FROM_TIMESTAMP,
    FILTER_AFTER_SHARD_ID,
    FILTERS,
};

struct listing {
    uint32_t stream;
    uint32_t first; /* number of the first shard that may be listed */
    enum filter filter;
    uint64_t at_ms;

    /* Of filters by time alone: when others took the place of each shard; 0: not yet. */
    uint64_t *replaced_ms;
    uint32_t shard_count;
};

bool shard_is_listed(const struct gateway_request *r, const struct route_stream *stream,
                     const struct route_shard *shard)
{
    if (shard->shard == 0 || shard->waiting || shard->phase == WEIR__SHARD_PHASE__SHARD_DELETED) {
        return false;
    }
    return shard->phase != WEIR__SHARD_PHASE__SHARD_SEALED ||
           shard->closed_ms >= oldest_kept_ms(r, stream);
}

/* ---- filters by time ---- */

/* When the shard's place was taken by others. */
static uint64_t replaced_ms(const struct listing *listing, uint32_t number)
{
    return number < listing->shard_count ? listing->replaced_ms[number] : 0;
}

/* The parents of one shard are replaced together, when the last of them is closed. True: another
 * look is needed. */
static bool join_parents(struct listing *listing, const struct route_shard *shard)
{
    uint64_t latest = 0;
    bool changed = false;
    for (uint32_t i = 0; i < shard->parent_count; i++) {
        uint64_t at_ms = replaced_ms(listing, shard->parents[i]);
        latest = at_ms > latest ? at_ms : latest;
    }
    for (uint32_t i = 0; i < shard->parent_count; i++) {
        uint64_t at_ms = replaced_ms(listing, shard->parents[i]);
        if (at_ms != 0 && at_ms < latest) {
            listing->replaced_ms[shard->parents[i]] = latest;
            changed = true;
        }
    }
    return changed;
}

/* Shards are closed one after another, and clients want every key once at every moment: what a step
 * of resharding has closed counts as open until all that it is bound to by common children is
 * closed, too. False: out of memory. */
static bool find_replacements(struct gateway_request *r, const struct route_stream *stream,
                              struct listing *listing)
{
    uint32_t count = stream->shard_count;
    listing->replaced_ms = arena_take(&r->arena, (count + (size_t)1) * sizeof(uint64_t));
    if (listing->replaced_ms == NULL) {
        return false;
    }
    listing->shard_count = count;
    for (uint32_t i = 0; i < count; i++) {
        bool closed = stream->shards[i].phase == WEIR__SHARD_PHASE__SHARD_SEALED;
        listing->replaced_ms[i] = closed ? stream->shards[i].closed_ms : 0;
    }
    bool changed = true;
    while (changed) {
        changed = false;
        for (uint32_t i = 0; i < count; i++) { /* both ways: neighbours have neighbouring numbers */
            changed = join_parents(listing, &stream->shards[i]) || changed;
        }
        for (uint32_t i = count; i-- > 0;) {
            changed = join_parents(listing, &stream->shards[i]) || changed;
        }
    }
    return true;
}

/* When it took the place of its parents. */
static uint64_t opened_ms(const struct listing *listing, const struct route_stream *stream,
                          const struct route_shard *shard)
{
    return shard->parent_count == 0 ? stream->created_ms : replaced_ms(listing, shard->parents[0]);
}

static bool matches(const struct gateway_request *r, const struct listing *listing,
                    const struct route_stream *stream, const struct route_shard *shard)
{
    if (listing->replaced_ms == NULL) {
        return shard_is_listed(r, stream, shard) &&
               (shard->open || listing->filter != FILTER_AT_LATEST);
    }
    bool is_there =
        shard->shard != 0 && !shard->waiting && shard->phase != WEIR__SHARD_PHASE__SHARD_DELETED;
    return is_there &&
           (shard->open || replaced_ms(listing, (uint32_t)shard->shard) > listing->at_ms) &&
           (listing->filter == FILTER_FROM_TIMESTAMP ||
            opened_ms(listing, stream, shard) <= listing->at_ms);
}

/* The moment that a filter is about stays the same for all pages. False: out of memory. */
static bool prepare(struct gateway_request *r, const struct route_stream *stream,
                    struct listing *listing)
{
    if (listing->filter != FILTER_AT_TRIM_HORIZON && listing->filter != FILTER_AT_TIMESTAMP &&
        listing->filter != FILTER_FROM_TIMESTAMP) {
        return true;
    }
    if (!value_has(r->input, "NextToken") || listing->at_ms == 0) {
        uint64_t horizon_ms = oldest_kept_ms(r, stream);
        uint64_t first_ms = horizon_ms > stream->created_ms ? horizon_ms : stream->created_ms;
        listing->at_ms = listing->at_ms > first_ms ? listing->at_ms : first_ms;
    }
    return find_replacements(r, stream, listing);
}

/* ---- tokens ---- */

static bool from_token(struct gateway_request *r, struct bytes text, struct listing *out)
{
    struct bytes payload;
    if (!request_token(r, "ListShards", text, &payload)) {
        return false;
    }
    struct reader reader = reader_of(payload);
    out->stream = reader_u32(&reader);
    out->first = reader_u32(&reader);
    uint8_t filter = reader_u8(&reader);
    out->at_ms = reader_u64(&reader);
    out->filter = filter < FILTERS ? (enum filter)filter : FILTER_FROM_TRIM_HORIZON;
    if (reader.failed) {
        gateway_reject(r, EXCEPTION_INVALID_ARGUMENT, "Invalid NextToken.");
    }
    return !reader.failed;
}

static bool add_next(struct gateway_request *r, struct value *output, const struct listing *listing)
{
    uint8_t payload[TOKEN_BYTES] = {0};
    put_u32(payload, listing->stream);
    put_u32(payload + 4, listing->first);
    payload[8] = (uint8_t)listing->filter;
    put_u64(payload + 9, listing->at_ms);
    return add_token(r, output, "ListShards", bytes_of(payload, sizeof(payload)));
}

/* ---- the request ---- */

static const char *const filter_names[FILTERS] = {
    "FROM_TRIM_HORIZON", "AT_TRIM_HORIZON", "AT_LATEST",
    "AT_TIMESTAMP",      "FROM_TIMESTAMP",  "AFTER_SHARD_ID",
};

/* The number behind a shard's. False: answered. */
static bool number_after(struct gateway_request *r, const struct route_stream *stream,
                         struct bytes id, uint32_t *out)
{
    uint32_t number;
    if (!shard_id_parse(id, &number)) {
        gateway_reject(r, TEXT_SHARD_NOT_PARSED, PRINT_BYTES(id),
                       PRINT_BYTES(bytes_of_string(stream->name)), gateway_account(r->gateway));
        return false;
    }
    number += number != UINT32_MAX;
    *out = number > *out ? number : *out;
    return true;
}

/* False: answered. */
static bool take_filter(struct gateway_request *r, const struct route_stream *stream,
                        struct listing *out)
{
    const struct value *filter = value_get(r->input, "ShardFilter");
    if (filter == NULL) {
        return true;
    }
    for (uint32_t i = 0; i < FILTERS; i++) {
        if (value_is(filter, "Type", filter_names[i])) {
            out->filter = (enum filter)i;
        }
    }
    if (out->filter == FILTER_AFTER_SHARD_ID) {
        if (!value_has(filter, "ShardId")) {
            gateway_reject(r, EXCEPTION_INVALID_ARGUMENT,
                           "ShardId must be provided when the ShardFilter Type is AFTER_SHARD_ID.");
            return false;
        }
        return number_after(r, stream, value_bytes(filter, "ShardId"), &out->first);
    }
    if (out->filter != FILTER_AT_TIMESTAMP && out->filter != FILTER_FROM_TIMESTAMP) {
        return true;
    }
    const struct value *timestamp = value_get(filter, "Timestamp");
    if (timestamp == NULL) {
        gateway_reject(r, EXCEPTION_INVALID_ARGUMENT,
                       "Timestamp must be provided when the ShardFilter Type is %s.",
                       filter_names[out->filter]);
        return false;
    }
    if (timestamp->number > (int64_t)gateway_wall_ms(r->gateway) + SIGV4_SKEW_DEFAULT_MS) {
        gateway_reject(r, EXCEPTION_INVALID_ARGUMENT,
                       "The Timestamp of the ShardFilter lies in the future.");
        return false;
    }
    out->at_ms = timestamp->number < 0 ? 0 : (uint64_t)timestamp->number;
    return true;
}

/* What stands beside a token: the SDKs' paginators send the arguments of the first page with every
 * page. Kinesis refuses that; here it only has to be the same listing. False: answered, or it goes
 * on later. */
static bool agrees(struct gateway_request *r, const struct route_stream *of,
                   const struct listing *listing)
{
    struct listing given = {.filter = FILTER_FROM_TRIM_HORIZON};
    bool is_named = value_has(r->input, "StreamName") || value_has(r->input, "StreamARN");
    const struct route_stream *named = is_named ? request_stream(r) : of;
    if (named == NULL) {
        return false;
    }
    if (value_has(r->input, "ShardFilter") && !take_filter(r, of, &given)) {
        return false;
    }
    bool same_filter = !value_has(r->input, "ShardFilter") || given.filter == listing->filter;
    if (named->id != of->id || !same_filter) {
        gateway_reject(r, EXCEPTION_INVALID_ARGUMENT,
                       "NextToken and %s cannot be provided together: the token is of another one.",
                       named->id == of->id ? "ShardFilter" : "StreamName");
        return false;
    }
    return true;
}

static const struct route_stream *go_on(struct gateway_request *r, struct bytes token,
                                        struct listing *listing)
{
    if (!from_token(r, token, listing)) {
        return NULL;
    }
    const struct route_stream *of = route_stream(r->options->route, listing->stream);
    if (of == NULL && !request_refresh_all(r)) {
        refuse_not_found(r, bytes_of_string(""));
    }
    return of == NULL || request_is_denied(r, of, NULL) || !agrees(r, of, listing) ? NULL : of;
}

/* NULL: answered, or it goes on later. */
static const struct route_stream *begin(struct gateway_request *r, struct listing *listing)
{
    struct bytes token = value_bytes(r->input, "NextToken");
    if (token.size > 0) {
        return go_on(r, token, listing);
    }
    const struct route_stream *stream = request_active_stream(r);
    if (stream == NULL) {
        return NULL;
    }
    const struct value *created = value_get(r->input, "StreamCreationTimestamp");
    if (created != NULL && created->number / 1000 != (int64_t)stream->created_ms / 1000) {
        refuse_not_found(r, bytes_of_string(stream->name));
        return NULL;
    }
    listing->stream = stream->id;
    struct bytes after = value_bytes(r->input, "ExclusiveStartShardId");
    if ((after.size > 0 && !number_after(r, stream, after, &listing->first)) ||
        !take_filter(r, stream, listing)) {
        return NULL;
    }
    return stream;
}

void handle_list_shards(struct gateway_request *r)
{
    struct listing listing = {.filter = FILTER_FROM_TRIM_HORIZON};
    const struct route_stream *stream = begin(r, &listing);
    if (stream == NULL) {
        return;
    }
    if (!prepare(r, stream, &listing)) {
        gateway_reject_status(r, STATUS_NO_MEMORY, NULL);
        return;
    }
    int64_t left = value_int(r->input, "MaxResults", LIST_SHARDS_MAX);
    left = left < LIST_SHARDS_MAX ? left : LIST_SHARDS_MAX;
    struct value *output = value_new(&r->arena, VALUE_STRUCT);
    struct value *list = value_add_list(&r->arena, output, "Shards");
    for (uint32_t i = listing.first; i < stream->shard_count; i++) {
        const struct route_shard *shard = &stream->shards[i];
        if (!matches(r, &listing, stream, shard)) {
            continue;
        }
        if (left == 0) {
            listing.first = i;
            if (!add_next(r, output, &listing)) {
                return;
            }
            break;
        }
        add_shard(r, list, shard);
        left--;
    }
    answer(r, output);
}
