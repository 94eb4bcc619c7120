/* Each step does one read or one append, and the next follows after a pause. So the loop serves its
 * clients in between, and at most one chunk waits for its commit. */
#include "broker/stream/api/compactor_job.h"

#include <stdlib.h>

#include "base/check.h"
#include "base/minmax.h"
#include "broker/stream/api/base_read.h"
#include "broker/stream/api/links.h"
#include "broker/stream/api/partition_read.h"
#include "broker/stream/shard/archive.h"
#include "broker/stream/shard/floor.h"
#include "proto/route/kafka.h"
#include "proto/schema/compaction.pb-c.h"
#include "proto/schema/locate.pb-c.h"

enum {
    JOB_READ_BYTES = 256 * 1024,
    JOB_PAUSE_MS = 1,
    JOB_RETRY_MS = 100,
    JOB_PATIENCE_MS =
        60 * 1000, /* with a step that may succeed later; then the pass begins again */
    JOB_LINK_MS = 30 * 1000,
};

enum job_step {
    STEP_FIND_FIRST,
    STEP_FIND_IN_LOG,
    STEP_ASK_LINKS,
    STEP_PASS,
    STEP_DIRECTORY,
    STEP_BASE
};

struct compactor_job {
    struct job_order order;
    struct api *api;
    uint32_t epoch;
    enum job_state state;
    enum job_step step;
    struct error error;
    bool is_under_way, is_cancelled;
    uint64_t failing_ms; /* since when the step fails; 0: it does not */
    struct pass *pass;
    struct batch_base result;
    uint64_t source_bytes; /* the most that a read has left behind, also in the archive */
    bool has_room;         /* the disk was looked at */

    /* The later link that is asked or read, and what all of them have compacted. */
    uint32_t link_index;
    uint64_t link_ordinal, later_seen;

    struct net_timer timer;
    struct base_seek seek;
    struct session_call call;
    uint8_t body[32];
    struct link_call link;
    Weir__ReadLink link_message;
    struct shard_put put;
};

static void take_step(struct net_timer *timer);

/* ---- between the steps ---- */

static void job_continue(struct compactor_job *job, uint64_t pause_ms)
{
    struct net_loop *loop = job->api->options.loop;
    job->is_under_way = false;
    if (!job->api->closing &&
        net_timer_start(loop, &job->timer, net_now_ms(loop) + pause_ms, take_step) != STATUS_OK) {
        job->error.status = STATUS_NO_MEMORY;
        job->state = JOB_ENDED; /* the compactor finds it within a second */
    }
}

/* After a step, with its result. */
static void job_stepped(struct compactor_job *job, enum status status, const char *text)
{
    const uint64_t now_ms = net_now_ms(job->api->options.loop);
    const bool may_pass = status == STATUS_BUSY || status == STATUS_KEY_UNAVAILABLE ||
                          status == STATUS_UNAVAILABLE || status == STATUS_NO_QUORUM;
    job->failing_ms = status == STATUS_OK ? 0 : job->failing_ms != 0 ? job->failing_ms : now_ms;
    if (status != STATUS_OK && (!may_pass || now_ms > job->failing_ms + JOB_PATIENCE_MS)) {
        (void)error_set(&job->error, status, "%s", text != NULL ? text : status_text(status));
    }
    job_continue(job, may_pass ? JOB_RETRY_MS : JOB_PAUSE_MS);
}

static void job_change(struct compactor_job *job, enum job_state state)
{
    job->state = state;
    job->is_under_way = false;
    job->order.on_change(job->order.owner);
}

/* NULL: the pass is of no use any more. This also renews its filter. */
static struct shard *job_shard(struct compactor_job *job)
{
    const struct compactor_options *options = job->order.options;
    const struct pass_plan *plan = &job->order.plan;
    struct shard *shard =
        job->api->closing ? NULL : shards_find(job->api->options.shards, job->order.shard);
    if (job->is_cancelled || shard == NULL || !shard->open || shard->epoch != job->epoch) {
        return NULL;
    }
    const struct batch_base base = shard_base(shard);
    struct pass_filter filter = {0};
    if (base.directory != plan->old.directory || (!plan->is_dry && base.next_cut != plan->cut) ||
        (plan->erasure != 0 &&
         options->erasure(options->context, shard->id, &filter) != plan->erasure)) {
        return NULL;
    }
    if (job->pass != NULL) {
        pass_set_filter(job->pass, filter);
    }
    return shard;
}

/* ---- where it begins ---- */

/* Earlier records have expired. The last batch is always read, for its ordinal. */
static void raise_first(struct pass_plan *plan, uint64_t offset, const uint64_t *ordinal)
{
    if (min_u64(offset, plan->cut - 1) > plan->first) {
        plan->first = min_u64(offset, plan->cut - 1);
        plan->has_first_ordinal = ordinal != NULL;
        plan->first_ordinal = max_u64(plan->first_ordinal, ordinal != NULL ? *ordinal : 0);
    }
}

static void on_first_resolved(struct session_call *call, const struct session_payload *payload,
                              const struct error *error, const char *hint)
{
    (void)hint;
    struct compactor_job *job = CONTAINER_OF(call, struct compactor_job, call);
    if (error == NULL) {
        raise_first(&job->order.plan, ((const Weir__Position *)payload->body)->offset, NULL);
        job->step = STEP_ASK_LINKS;
    }
    job_stepped(job, error != NULL ? error->status : STATUS_OK, error != NULL ? error->text : NULL);
}

static void find_in_log(struct compactor_job *job)
{
    Weir__Resolve message = WEIR__RESOLVE__INIT;
    message.shard = job->order.shard;
    message.type = WEIR__POSITION_TYPE__POSITION_TRIM_HORIZON;
    job->call = api_own_read(job->api, on_first_resolved);
    job->call.method = RPC_RESOLVE;
    job->call.body = bytes_of(job->body, weir__resolve__pack(&message, job->body));
    api_resolve(job->api, &job->call);
}

static void on_first_in_base(struct base_seek *seek, const struct error *error, const char *hint)
{
    (void)hint;
    struct compactor_job *job = CONTAINER_OF(seek, struct compactor_job, seek);
    if (error == NULL && seek->is_found) {
        raise_first(&job->order.plan, seek->offset, &seek->ordinal);
    }
    job->step = error != NULL ? job->step : seek->is_found ? STEP_ASK_LINKS : STEP_FIND_IN_LOG;
    job_stepped(job, error != NULL ? error->status : STATUS_OK, error != NULL ? error->text : NULL);
}

static void find_first(struct compactor_job *job, struct shard *shard)
{
    struct pass_plan *plan = &job->order.plan;
    if (plan->is_dry && plan->erasure != 0) { /* it also searches what readers no longer get */
        plan->first = min_u64(shard_first_stored(shard), plan->cut);
        job->step = STEP_ASK_LINKS;
        job_stepped(job, STATUS_OK, NULL);
        return;
    }
    const struct batch_floor floor = shard_deleted(shard);
    plan->first = min_u64(shard_first(shard), plan->cut);
    plan->first_ordinal = floor.ordinal;
    plan->has_first_ordinal = floor.ordinal != 0 && floor.offset >= plan->first;
    job->seek =
        (struct base_seek){.goal.append_ms = shard_horizon_ms(shard), .done = on_first_in_base};
    base_seek_start(job->api, shard->id, &job->seek);
}

/* ---- later links ---- */

/* NULL: the partition has none with that index. */
static const struct route_shard *later_link(const struct compactor_job *job)
{
    const uint64_t id = job->order.shard;
    const struct route_stream *stream = route_stream(job->api->options.route, (uint32_t)(id >> 32));
    struct kafka_link own;
    if (!job->order.plan.has_later_links || !route_link_of(stream, id, &own) ||
        own.index + 1 + job->link_index >= kafka_link_count(route_topic(stream), own.partition)) {
        return NULL;
    }
    const struct kafka_link link =
        kafka_link_at(route_topic(stream), own.partition, own.index + 1 + job->link_index);
    return route_link_shard(stream, &link);
}

static void on_link_replied(struct routed_call *call, const struct leader_reply *reply)
{
    struct compactor_job *job = CONTAINER_OF(call, struct compactor_job, link.call);
    const Weir__CompactedLink *link =
        reply->status == STATUS_OK
            ? leader_reply_unpack(reply, &weir__compacted_link__descriptor, call->arena)
            : NULL;
    const struct route_shard *row = job_shard(job) != NULL ? later_link(job) : NULL;
    enum status status = row == NULL    ? STATUS_CANCELLED
                         : link == NULL ? STATUS_UNAVAILABLE
                                        : STATUS_OK;
    if (status == STATUS_OK && job->step == STEP_ASK_LINKS) {
        job->later_seen += link->ordinal_end;
        job->link_index++;
    } else if (status == STATUS_OK) {
        status = pass_take_later(job->pass, reply->pieces, reply->piece_count, row->range,
                                 link->ordinal_end, &job->link_ordinal);
        if (job->link_ordinal >= link->ordinal_end) {
            job->link_index++;
            job->link_ordinal = 0;
        }
    }
    /* It must not keep other shards from their passes. */
    job_stepped(job, status == STATUS_UNAVAILABLE ? STATUS_TIMEOUT : status,
                status == STATUS_UNAVAILABLE ? "a later shard of the partition cannot be read"
                                             : NULL);
}

static void call_link(struct compactor_job *job, const struct route_shard *row, uint32_t max_bytes)
{
    arena_release(&job->link.arena);
    job->link = (struct link_call){0};
    weir__read_link__init(&job->link_message);
    job->link_message.shard = row->shard;
    job->link_message.ordinal = job->link_ordinal;
    job->link_message.max_bytes = max_bytes;
    job->link_message.for_compaction = true;
    link_call_start(job->api, &job->link, row->shard, RPC_READ_LINK, &job->link_message.base,
                    net_now_ms(job->api->options.loop) + JOB_LINK_MS, on_link_replied);
}

static void begin_job_pass(struct compactor_job *job)
{
    struct pass_plan plan = job->order.plan;
    plan.is_dry |= job->order.tries_first;
    pass_free(job->pass);
    job->pass = pass_new(&plan);
    job->link_index = 0;
    job->step = STEP_PASS;
    job_stepped(job, job->pass != NULL ? STATUS_OK : STATUS_NO_MEMORY, NULL);
}

static void ask_links(struct compactor_job *job)
{
    struct pass_plan *plan = &job->order.plan;
    const struct route_shard *row = later_link(job);
    if (row != NULL) {
        call_link(job, row, 0);
    } else if (plan->is_dry && plan->has_later_links && job->later_seen == job->order.later_seen) {
        job_change(job, JOB_ENDED);
    } else {
        plan->dirty_records += job->later_seen;
        begin_job_pass(job);
    }
}

/* ---- the pass ---- */

/* C6: a forced recovery may go on behind a BASE that only the archive has. It is committed, so it is
 * appended again, and the next pass begins with it. */
static void adopt_base(struct compactor_job *job, const struct session_payload *payload)
{
    struct stored_batches batches = {.more = payload->pieces, .more_count = payload->piece_count};
    struct batch_base newest = {0};
    struct batch_header h;
    for (struct bytes rest; stored_batches_next(&batches, &h, &rest);) {
        if (h.control_type == BATCH_BASE && batch_base_of(&h).directory > newest.directory) {
            newest = batch_base_of(&h);
        }
    }
    CHECK(newest.directory > job->order.plan.old.directory);
    newest.next_cut = newest.next_cut_s = 0;
    status_ignore(shard_put_base(job_shard(job), newest, NULL), "the next pass finds it again");
}

static void on_job_read(struct session_call *call, const struct session_payload *payload,
                        const struct error *error, const char *hint)
{
    (void)hint;
    struct compactor_job *job = CONTAINER_OF(call, struct compactor_job, call);
    if (error != NULL || job_shard(job) == NULL) {
        job_stepped(job, error != NULL ? error->status : STATUS_CANCELLED,
                    error != NULL ? error->text : NULL);
        return;
    }
    const Weir__ReadReply *reply = (const Weir__ReadReply *)payload->body;
    const enum status status =
        pass_take(job->pass, payload->pieces, payload->piece_count, reply->next_offset);
    job->source_bytes = max_u64(job->source_bytes, reply->behind_bytes);
    if (status == STATUS_STALE) {
        adopt_base(job, payload);
    }
    job_stepped(job, status,
                status == STATUS_STALE
                    ? "the log has compacted records that its leader did not know of"
                : status == STATUS_TOO_LARGE ? "a record, or the whole shard, is too large"
                                             : NULL);
}

static void on_part_committed(struct shard_put *put)
{
    struct compactor_job *job = CONTAINER_OF(put, struct compactor_job, put);
    if (put->status == STATUS_OK && job->step == STEP_PASS) {
        pass_note_stored(job->pass, put->base_offset);
    } else if (put->status == STATUS_OK) {
        job->result.directory = put->base_offset;
        job->step = STEP_BASE;
    }
    job_stepped(job, put->status == STATUS_OK ? STATUS_OK : STATUS_CANCELLED, NULL);
}

static void put_part(struct compactor_job *job, struct shard *shard, const struct base_part *part)
{
    struct error error;
    job->put.done = on_part_committed;
    if (shard_put_base_part(shard, part, &job->put, &error) != STATUS_OK) {
        job_stepped(job, error.status, error.text);
    }
}

/* A pass that runs out of room leaves its chunks in the log until another one has finished. */
static bool check_room(struct compactor_job *job, const struct shard *shard)
{
    const struct pass_plan *plan = &job->order.plan;
    const struct pass_counts counts = pass_counts(job->pass);
    const double share = (double)counts.keys / (double)max_u64(counts.mapped_records, 1);
    const uint64_t bytes =
        !plan->compacts ? max_u64(shard_log_segment_bytes(shard->log), job->source_bytes)
                        : plan->summary.stored_bytes +
                              (uint64_t)((double)counts.mapped_bytes * (share < 1 ? share : 1));
    struct store_status disk;
    store_status(shards_store(job->api->options.shards), &disk);
    job->has_room = disk.free_bytes > disk.reserve_bytes + bytes;
    if (!job->has_room) {
        (void)error_set(&job->error, STATUS_DISK_FULL,
                        "the disk of broker-%u lacks room for a copy of up to %llu MiB",
                        job->api->options.broker, (unsigned long long)(bytes >> 20) + 1);
        job_continue(job, 0);
    }
    return job->has_room;
}

static void run_pass(struct compactor_job *job, struct shard *shard)
{
    const struct pass_plan *plan = &job->order.plan;
    const enum pass_phase phase = pass_phase(job->pass);
    const struct route_shard *later = phase == PASS_MAP_LATER ? later_link(job) : NULL;
    struct pass_chunk chunk;
    if (pass_peek_chunk(job->pass, &chunk)) {
        if (job->has_room || check_room(job, shard)) {
            put_part(job, shard,
                     &(struct base_part){BATCH_CHUNK, chunk.codec, chunk.key_id, chunk.payload});
        }
    } else if (phase == PASS_DONE && job->order.tries_first) {
        job->order.tries_first = false;
        begin_job_pass(job);
    } else if (phase == PASS_DONE ||
               (plan->is_dry && plan->erasure != 0 && pass_counts(job->pass).removed > 0)) {
        job_change(job, plan->is_dry ? JOB_ENDED : JOB_COPIED);
    } else if (later != NULL) {
        call_link(job, later, JOB_READ_BYTES);
    } else if (phase == PASS_MAP_LATER) {
        pass_end_later(job->pass);
        job_stepped(job, STATUS_OK, NULL);
    } else {
        const struct wish wish = {.offset = pass_offset(job->pass),
                                  .max_bytes = JOB_READ_BYTES,
                                  .uncounted = true,
                                  .is_stored = true,
                                  .takes_expired = true};
        job->call = api_own_read(job->api, on_job_read);
        api_read_wish(job->api, &job->call, shard, &wish);
    }
}

static void put_directory(struct compactor_job *job, struct shard *shard)
{
    struct buf payload = {0};
    const uint64_t now_ms = max_u64(shard_cluster_ms(shard), shard_newest_ms(shard));
    if (pass_directory(job->pass, now_ms, &payload, &job->result) == STATUS_OK) {
        put_part(job, shard, &(struct base_part){BATCH_DIRECTORY, .payload = buf_bytes(&payload)});
    } else {
        job_stepped(job, STATUS_NO_MEMORY, NULL);
    }
    buf_release(&payload);
}

static void put_result(struct compactor_job *job, struct shard *shard)
{
    struct error error;
    if (shard_put_base(shard, job->result, &error) == STATUS_OK) {
        job_change(job, JOB_ENDED);
    } else {
        job_stepped(job, error.status, error.text);
    }
}

static void take_step(struct net_timer *timer)
{
    struct compactor_job *job = CONTAINER_OF(timer, struct compactor_job, timer);
    struct shard *shard = job_shard(job);
    job->is_under_way = true;
    if (shard == NULL || job->error.status != STATUS_OK) {
        job->error.status = shard == NULL ? STATUS_CANCELLED : job->error.status;
        job_change(job, JOB_ENDED);
        return;
    }
    switch (job->step) {
    case STEP_FIND_FIRST:
        find_first(job, shard);
        break;
    case STEP_FIND_IN_LOG:
        find_in_log(job);
        break;
    case STEP_ASK_LINKS:
        ask_links(job);
        break;
    case STEP_PASS:
        run_pass(job, shard);
        break;
    case STEP_DIRECTORY:
        put_directory(job, shard);
        break;
    case STEP_BASE:
        put_result(job, shard);
        break;
    }
}

/* ---- for the compactor ---- */

struct compactor_job *job_start(const struct job_order *order)
{
    struct api *api = order->options->api;
    struct compactor_job *job = calloc(1, sizeof(*job));
    if (job != NULL) {
        job->order = *order;
        job->api = api;
        job->epoch = shards_find(api->options.shards, order->shard)->epoch;
        job_continue(job, 0);
    }
    return job;
}

struct job_view job_view(const struct compactor_job *job)
{
    return (struct job_view){.state = job->state,
                             .plan = &job->order.plan,
                             .error = job->error,
                             .counts = job->pass != NULL ? pass_counts(job->pass)
                                                         : (struct pass_counts){0},
                             .later_seen = job->later_seen};
}

void job_publish(struct compactor_job *job)
{
    job->state = JOB_PUBLISHING;
    job->step = STEP_DIRECTORY;
    job_continue(job, 0);
}

void job_cancel(struct compactor_job *job)
{
    job->is_cancelled = true;
    net_timer_stop(job->api->options.loop, &job->timer);
    if (!job->is_under_way && job->state != JOB_ENDED) {
        job->error.status = STATUS_CANCELLED;
        job->state = JOB_ENDED;
    }
}

void job_free(struct compactor_job *job)
{
    if (job != NULL) {
        arena_release(&job->link.arena);
        pass_free(job->pass);
        free(job);
    }
}
