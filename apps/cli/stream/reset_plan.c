#include "apps/cli/stream/reset_plan.h"

#include <inttypes.h>
#include <math.h>
#include <stdarg.h>
#include <stdio.h>
#include <stdlib.h>

#include <weir/monitor.h>

#include "base/array.h"

enum weir_status reset_refuse(struct weir_error *error, enum weir_status status, const char *format,
                              ...)
{
    va_list arguments;
    va_start(arguments, format);
    (void)vsnprintf(error->text, sizeof(error->text), format, arguments);
    va_end(arguments);
    return error->status = status;
}

/* ---- the request ---- */

enum weir_status reset_find_lease(const struct description *d, const char *stream,
                                  const uint32_t *shard, const struct weir_app_lease **out,
                                  struct weir_error *error)
{
    const struct weir_app_lease *found = NULL;
    for (size_t i = 0; i < d->lease_count; i++) {
        const struct weir_app_lease *one = &d->leases[i];
        if ((shard != NULL && one->shard != *shard) ||
            (stream != NULL && strcmp(one->stream, stream) != 0)) {
            continue;
        }
        if (found != NULL && shard != NULL) {
            return reset_refuse(
                error, WEIR_INVALID,
                "%s reads several streams with a shard %u: choose one with --stream", d->app.name,
                *shard);
        }
        if (found != NULL) {
            return reset_refuse(error, WEIR_INVALID,
                                "%s reads several shards: choose one with --shard", d->app.name);
        }
        found = one;
    }
    if (found == NULL) {
        char which[32] = "";
        if (shard != NULL) {
            (void)snprintf(which, sizeof(which), " of shard %u", *shard);
        }
        return reset_refuse(error, WEIR_NOT_FOUND, "%s has no lease%s%s%s", d->app.name, which,
                            stream == NULL ? "" : " of ", stream == NULL ? "" : stream);
    }
    *out = found;
    return WEIR_OK;
}

/* A checkpoint beyond the end would skip records that are not written yet. */
static enum weir_status aim_at_record(const struct probe *probe, const struct weir_app_lease *lease,
                                      struct read_place *place, struct weir_app_position *out,
                                      struct weir_error *error)
{
    struct place_in_shard shard;
    if (lease->stream[0] == '\0') {
        return reset_refuse(
            error, WEIR_INVALID,
            "its stream is not known without a checkpoint: reset it to trim-horizon or latest");
    }
    if (place_locate(probe->client, lease->stream, lease->shard, probe_left_ms(probe), place,
                     &shard, error) != WEIR_OK) {
        return error->status;
    }
    *out = (struct weir_app_position){.type = WEIR_APP_AT_OFFSET,
                                      .offset = place->position.offset +
                                                (place->from == WEIR_AFTER_SEQUENCE_NUMBER),
                                      .sub_sequence = place->user_record};
    if (!shard.has_end) {
        return reset_refuse(error, WEIR_UNAVAILABLE, "the leader of shard %u of %s does not answer",
                            lease->shard, lease->stream);
    }
    if (out->offset + place->is_in_aggregate > shard.end) {
        return reset_refuse(error, WEIR_INVALID,
                            "offset %" PRIu64
                            " is beyond the end of shard %u of %s, which is %" PRIu64,
                            out->offset, lease->shard, lease->stream, shard.end);
    }
    return WEIR_OK;
}

/* Unix seconds are also an offset in a shard of two billion records. */
static enum weir_status check_bare_number(const struct probe *probe, const struct description *d,
                                          const struct weir_app_lease *lease,
                                          struct read_place *place, struct weir_error *error)
{
    struct place_in_shard shard;
    if (lease != NULL && lease->stream[0] != '\0') {
        return place_locate(probe->client, lease->stream, lease->shard, probe_left_ms(probe), place,
                            &shard, error);
    }
    for (size_t i = 0; i < d->lease_count; i++) {
        if (place->bare_number <= d->leases[i].checkpoint.offset) {
            place_write_ambiguity(place, error->text);
            return error->status = WEIR_INVALID;
        }
    }
    return WEIR_OK;
}

enum weir_status reset_aim(const struct probe *probe, const struct description *d,
                           struct read_place place, const uint32_t *shard,
                           struct weir_app_request *request, struct weir_error *error)
{
    const struct weir_app_lease *lease = NULL;
    bool is_record = place.is_offset || place.sequence_number != NULL;
    shard = shard == NULL && place.sequence_number != NULL ? &place.position.shard : shard;
    if ((shard != NULL || is_record) &&
        reset_find_lease(d, request->stream, shard, &lease, error) != WEIR_OK) {
        return error->status;
    }
    if (lease != NULL) {
        request->has_shard = true;
        request->stream_id = lease->stream_id;
        request->shard = lease->shard;
    }
    if (lease != NULL && is_record) {
        return aim_at_record(probe, lease, &place, &request->position, error);
    }
    request->position = (struct weir_app_position){
        .timestamp_ms = place.timestamp_ms,
        .type = place.from == WEIR_LATEST         ? WEIR_APP_LATEST
                : place.from == WEIR_AT_TIMESTAMP ? WEIR_APP_AT_TIMESTAMP
                                                  : WEIR_APP_TRIM_HORIZON};
    return place.bare_number != 0 ? check_bare_number(probe, d, lease, &place, error) : WEIR_OK;
}

/* ---- its moves ---- */

struct planning {
    const struct probe *probe;
    const struct description *d;
    struct reset_plan *plan;
    struct weir_stream *stream; /* the last that was asked for; NULL: it cannot be described */
    uint32_t stream_id;
    bool has_failed;
};

void reset_plan_release(struct reset_plan *plan)
{
    free(plan->moves);
}

static void turn_to_stream(struct planning *p, const struct weir_app_lease *lease)
{
    if (p->stream_id != lease->stream_id) {
        uint32_t left_ms = probe_left_ms(p->probe);
        p->stream_id = lease->stream_id;
        weir_stream_free(p->stream);
        if (lease->stream[0] == '\0' || left_ms == 0 ||
            weir_stream_describe_cached(p->probe->client, lease->stream, true, left_ms, &p->stream,
                                        NULL) != WEIR_OK) {
            p->stream = NULL;
        }
    }
}

static bool has_records(const struct weir_shard *shard)
{
    return strcmp(shard->state, "DELETED") != 0 && strcmp(shard->state, "WAITING") != 0;
}

/* The number of a shard's records from a position on, or NAN. It may turn a time into an offset. */
static double records_from(struct planning *p, uint32_t number, struct weir_app_position *at)
{
    uint64_t offset = at->type == WEIR_APP_AT_OFFSET ? at->offset : 0;
    if (at->type == WEIR_APP_LATEST || at->type == WEIR_APP_SHARD_END) {
        return 0;
    }
    if (p->stream == NULL || number >= p->stream->shard_count) {
        return NAN;
    }
    const struct weir_shard *shard = &p->stream->shards[number];
    uint32_t left_ms = probe_left_ms(p->probe);
    if (!has_records(shard)) {
        return 0;
    }
    if (!shard->status_known || (!shard->open && shard->takes_records) ||
        (at->type == WEIR_APP_AT_TIMESTAMP &&
         (left_ms == 0 ||
          weir_offsets_get(p->probe->client, p->stream->name, number, &at->timestamp_ms, 1, left_ms,
                           &offset, NULL) != WEIR_OK))) {
        return NAN;
    }
    uint64_t records = weir_stream_records_from(p->stream, number, offset);
    p->plan->is_upper_bound |= weir_stream_records_is_upper_bound(p->stream, number, offset);
    if (at->type == WEIR_APP_AT_TIMESTAMP && records > 0) {
        *at = (struct weir_app_position){.type = WEIR_APP_AT_OFFSET, .offset = offset};
    }
    return (double)records;
}

static void add_move(struct planning *p, const struct weir_app_lease *lease,
                     struct weir_app_position from, struct weir_app_position to)
{
    struct reset_plan *plan = p->plan;
    struct reset_move move = {
        .stream_id = lease->stream_id, .shard = lease->shard, .from = from, .to = to};
    memcpy(move.stream, lease->stream, sizeof(move.stream));
    turn_to_stream(p, lease);
    move.more = records_from(p, move.shard, &move.to) - records_from(p, move.shard, &move.from);
    plan->repeated += move.more < 0 ? 0 : move.more;
    plan->skipped -= move.more > 0 ? 0 : move.more;
    if (ARRAY_ROOM(plan->moves, plan->count, plan->capacity)) {
        plan->moves[plan->count++] = move;
    } else {
        p->has_failed = true;
    }
}

static const struct weir_app_position no_lease = {.type = WEIR_APP_SHARD_END};

/* The reset of a whole stream also reads the closed shards that have no lease: those from `first` up to this one. */
static void add_unleased(struct planning *p, const struct weir_app_lease *lease, uint32_t first,
                         struct weir_app_position to)
{
    struct weir_app_lease other = *lease;
    turn_to_stream(p, lease);
    for (other.shard = first; other.shard < lease->shard; other.shard++) {
        struct weir_app_position at = to;
        p->plan->may_lack_shards |=
            p->stream == NULL && lease->stream[0] != '\0' && to.type != WEIR_APP_LATEST;
        /* A KCL lease waits only for its parents, so an empty shard must link the others. */
        bool is_link = p->d->is_kcl && to.type != WEIR_APP_LATEST && p->stream != NULL &&
                       other.shard < p->stream->shard_count &&
                       has_records(&p->stream->shards[other.shard]);
        if (is_link ? !p->stream->shards[other.shard].takes_records
                    : records_from(p, other.shard, &at) > 0) {
            add_move(p, &other, no_lease, at);
        }
    }
}

/* A KCL lease without a checkpoint is taken to be of the stream that the request names. */
static void name_stream(struct planning *p, const char *stream, struct weir_app_lease *lease)
{
    (void)snprintf(lease->stream, sizeof(lease->stream), "%s", stream);
    lease->stream_id = p->stream != NULL ? p->stream_id : UINT32_MAX;
    turn_to_stream(p, lease);
    lease->stream_id = p->stream_id = p->stream != NULL ? p->stream->id : 0;
}

static void plan_leases(struct planning *p, const struct weir_app_request *request)
{
    bool is_reset = request->action == WEIR_APP_RESET;
    for (size_t i = 0; i < p->d->lease_count; i++) {
        struct weir_app_lease named = p->d->leases[i];
        const struct weir_app_lease *lease = &named;
        bool follows = i > 0 && p->d->leases[i - 1].stream_id == lease->stream_id;
        if (is_reset && !request->has_shard && request->stream != NULL && named.stream[0] == '\0') {
            name_stream(p, request->stream, &named);
        }
        if (request->has_shard
                ? lease->stream_id != request->stream_id || lease->shard != request->shard
                : request->stream != NULL && strcmp(request->stream, lease->stream) != 0) {
            continue;
        }
        if (is_reset && !request->has_shard) {
            add_unleased(p, lease, follows ? p->d->leases[i - 1].shard + 1 : 0, request->position);
        }
        add_move(p, lease, lease->checkpoint, is_reset ? request->position : no_lease);
    }
}

/* A KCL lease without a checkpoint has no stream. */
static struct weir_app_position present_position(const struct description *d,
                                                 const struct weir_app_lease *of)
{
    for (size_t i = 0; i < d->lease_count; i++) {
        const struct weir_app_lease *lease = &d->leases[i];
        if (lease->shard == of->shard &&
            (lease->stream_id == of->stream_id || lease->stream_id == 0 || of->stream_id == 0)) {
            return lease->checkpoint;
        }
    }
    return no_lease;
}

static enum weir_status plan_undo(struct planning *p, struct weir_app_request request,
                                  struct weir_error *error)
{
    struct weir_apps *former = NULL;
    request.action = WEIR_APP_DESCRIBE_UNDO;
    if (weir_app(p->probe->client, &request, probe_left_ms(p->probe), &former, error) != WEIR_OK) {
        return error->status;
    }
    for (size_t i = 0; i < former->lease_count; i++) {
        const struct weir_app_lease *lease = &former->leases[i];
        add_move(p, lease, present_position(p->d, lease), lease->checkpoint);
    }
    weir_apps_free(former);
    return WEIR_OK;
}

enum weir_status reset_plan_make(const struct probe *probe, const struct description *d,
                                 const struct weir_app_request *request, struct reset_plan *out,
                                 struct weir_error *error)
{
    struct planning p = {.probe = probe, .d = d, .plan = out};
    enum weir_status status = WEIR_OK;
    if (request->action == WEIR_APP_UNDO) {
        status = plan_undo(&p, *request, error);
    } else {
        plan_leases(&p, request);
    }
    weir_stream_free(p.stream);
    if (status == WEIR_OK && out->count == 0 && request->stream != NULL) {
        return reset_refuse(error, WEIR_NOT_FOUND, "application %s reads no stream %s", d->app.name,
                            request->stream);
    }
    return p.has_failed ? reset_refuse(error, WEIR_NO_MEMORY, "out of memory") : status;
}
