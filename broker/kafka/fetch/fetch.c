/* Fetch. Each group of this broker gets its share of the partitions in one mail, and waits there. When
 * the first share is back, the others are told to hurry. The records are copied once, on their
 * leader's loop, and encrypted from there. */
#include <stdlib.h>

#include "base/buf_pool.h"
#include "base/minmax.h"
#include "broker/kafka/fetch/private.h"
#include "broker/stream/api/partition.h"
#include "proto/net/pace.h"
#include "proto/net/pool.h"
#include "proto/route/kafka.h"

enum {
    RESPONSE_BYTES_MAX =
        8 * 1024 * 1024,       /* as Kafka's fetch.max.bytes; the first batch may exceed it */
    STORAGE_ERROR_VERSION = 6, /* older clients do not know that error */
};

/* Mails from one loop to another keep their order, so the last one may free this. */
struct share {
    struct job *job;
    struct api *api;
    struct net_loop *home, *leader;
    struct net_mail mail; /* there, back, and there again to be counted */
    struct net_mail hurry;
    bool is_back, is_hurried; /* the home loop's */
    bool is_done;             /* the leader's */
    struct net_turn pace;
    size_t *sent_bytes; /* of each item, behind them */
    struct api_fetch fetch;
    struct fetch_item items[];
};

struct group_of_job {
    struct group_of_job *next;
    const struct route_exit *exit;
    uint32_t count;
    struct share *share; /* NULL: out of memory */
};

/* A partition of the request. */
struct slot {
    uint64_t shard;
    struct group_of_job *group; /* NULL: it has an error already */
    uint32_t index;             /* in the share */
};

struct job {
    struct list node;
    struct kafka_request *request;
    struct group_of_job *groups;
    struct slot *slots;
    uint32_t *streams; /* by topic; 0: it has an error */
    uint32_t awaited;  /* shares */
    uint32_t max_bytes;
    _Atomic uint64_t found_bytes;
};

static uint32_t not_negative(int32_t value)
{
    return value < 0 ? 0 : (uint32_t)value;
}

/* ---- on the leader's loop ---- */

static void on_back(struct net_mail *mail);
static void take_back(struct share *share);

static void on_done(struct api_fetch *fetch)
{
    struct share *share = CONTAINER_OF(fetch, struct share, fetch);
    share->is_done = true;
    if (share->leader == share->home) {
        take_back(share);
    } else {
        share->mail.run = on_back;
        net_post(share->leader, share->home, &share->mail);
    }
}

static void on_arrival(struct net_mail *mail)
{
    struct share *share = CONTAINER_OF(mail, struct share, mail);
    api_fetch_start(share->api, &share->fetch);
}

static void on_hurry(struct net_mail *mail)
{
    struct share *share = CONTAINER_OF(mail, struct share, hurry);
    if (!share->is_done) {
        api_fetch_hurry(&share->fetch);
    }
}

static void on_responded(struct net_mail *mail)
{
    struct share *share = CONTAINER_OF(mail, struct share, mail);
    for (uint32_t i = 0; i < share->fetch.count; i++) {
        api_fetch_count(share->api, &share->items[i], share->sent_bytes[i]);
        buf_pool_give(&share->items[i].records);
    }
    free(share);
}

/* ---- the response ---- */

static void send_to_leader(struct share *share, struct net_mail *mail,
                           void (*run)(struct net_mail *mail))
{
    mail->run = run;
    if (share->leader == share->home) {
        run(mail);
    } else {
        net_post(share->home, share->leader, mail);
    }
}

static void set_error(const struct kafka_request *r, struct kafka_fetch_partition_result *out,
                      enum kafka_error error)
{
    bool is_known = error != KAFKA_STORAGE_ERROR || r->header.version >= STORAGE_ERROR_VERSION;
    out->error_code = (int16_t)(is_known ? error : KAFKA_NOT_LEADER_OR_FOLLOWER);
    out->high_watermark = -1;
}

/* `sent`: the bytes of the partitions before it. Returns its own. */
static size_t describe(struct job *job, const struct route_stream *stream,
                       const struct fetch_item *item, size_t sent,
                       struct kafka_fetch_partition_result *out)
{
    struct kafka_request *r = job->request;
    size_t room = min_u64(item->max_bytes, job->max_bytes - min_u64(sent, job->max_bytes));
    size_t size = fetch_item_cut(item, room, sent == 0);
    enum kafka_error error = kafka_read_error(item->status);
    if (size > 0 && item->key_id != 0) {
        error = kafka_authorize_batches(r, stream, (struct access_batches){.key_id = item->key_id});
    }
    if (error != KAFKA_NONE) {
        set_error(r, out, error);
        return 0;
    }
    out->high_watermark = out->last_stable_offset = (int64_t)item->bounds.next;
    out->log_start_offset = (int64_t)item->bounds.first;
    int32_t *throttle_ms = &r->out.fetch.throttle_time_ms;
    *throttle_ms = (int32_t)max_u64((uint32_t)*throttle_ms, item->throttle_ms);
    if (size > 0 && KAFKA_VALUES(&r->arena, out->records, 1)) {
        out->records.at[0] = bytes_of(item->records.data, size);
    }
    return size;
}

/* The metadata and the permissions may have changed since the request came. */
static enum kafka_error find_again(struct kafka_request *r, uint32_t id, bool has_waited,
                                   const struct route_stream **out)
{
    *out = route_stream(r->kafka->broker->route, id);
    return route_topic(*out) == NULL ? KAFKA_UNKNOWN_TOPIC_OR_PARTITION
           : has_waited              ? kafka_authorize_again(r, ACCESS_kinesis_GetRecords, *out)
                                     : KAFKA_NONE;
}

static void describe_all(struct job *job, bool has_waited)
{
    struct kafka_request *r = job->request;
    const struct slot *slot = job->slots;
    size_t sent = 0;
    for (uint32_t t = 0; t < r->out.fetch.responses.count; t++) {
        const struct kafka_fetch_topic_result *topic = &r->out.fetch.responses.at[t];
        const struct route_stream *stream = NULL;
        enum kafka_error error =
            job->streams[t] == 0 ? KAFKA_NONE : find_again(r, job->streams[t], has_waited, &stream);
        for (uint32_t i = 0; i < topic->partitions.count; i++, slot++) {
            if (slot->group == NULL) {
                continue;
            }
            struct share *share = slot->group->share;
            if (error != KAFKA_NONE || share == NULL) {
                set_error(r, &topic->partitions.at[i],
                          error != KAFKA_NONE ? error : KAFKA_STORAGE_ERROR);
                continue;
            }
            share->sent_bytes[slot->index] =
                describe(job, stream, &share->items[slot->index], sent, &topic->partitions.at[i]);
            sent += share->sent_bytes[slot->index];
        }
    }
}

static void respond(struct job *job, bool has_waited)
{
    struct kafka_request *r = job->request;
    list_remove(&job->node);
    if (!r->connection->is_closed) {
        describe_all(job, has_waited);
    }
    if (r->out.fetch.throttle_time_ms > 0) {
        kafka_pause(r->connection, (uint64_t)r->out.fetch.throttle_time_ms);
    }
    kafka_hold(r);
    kafka_respond(r);
    for (const struct group_of_job *group = job->groups; group != NULL; group = group->next) {
        struct share *share = group->share;
        if (share != NULL && (share->is_hurried || share->fetch.bytes > 0)) {
            send_to_leader(share, &share->mail, on_responded);
        } else {
            free(share);
        }
    }
    kafka_release(r);
}

/* ---- waiting ---- */

static void hurry(const struct job *job)
{
    for (const struct group_of_job *group = job->groups; group != NULL; group = group->next) {
        struct share *share = group->share;
        if (share != NULL && !share->is_back && !share->is_hurried) {
            share->is_hurried = true;
            send_to_leader(share, &share->hurry, on_hurry);
        }
    }
}

static void take_back(struct share *share)
{
    struct job *job = share->job;
    share->is_back = true;
    if (--job->awaited == 0) {
        respond(job, true);
    } else if (job->request->on_gone != NULL) { /* else not all have left yet */
        hurry(job);
    }
}

static void on_room(struct net_turn *pace)
{
    struct share *share = CONTAINER_OF(pace, struct share, pace);
    pace_spend(share->home, share->fetch.bytes);
    take_back(share);
}

static void on_back(struct net_mail *mail)
{
    struct share *share = CONTAINER_OF(mail, struct share, mail);
    if (share->fetch.bytes < PACE_SMALL_BYTES || pace_has_room(share->home)) {
        on_room(&share->pace);
    } else {
        net_turn_init(&share->pace, on_room);
        pace_wait(share->home, &share->pace);
    }
}

static void on_gone(struct kafka_request *r)
{
    hurry(r->state);
}

void kafka_hurry_fetches(struct kafka *k)
{
    struct kafka_readers *readers = k->state[KAFKA_PART_FETCH];
    LIST_FOR_EACH (node, &readers->fetches) {
        hurry(CONTAINER_OF(node, struct job, node));
    }
}

/* ---- the request ---- */

/* NULL: out of memory. */
static struct group_of_job *group_of(struct job *job, uint64_t shard)
{
    const struct gateway_options *broker = job->request->kafka->broker;
    const struct route_exit *exit = broker->find_exit(broker->context, shard, broker->broker);
    struct group_of_job *group = job->groups;
    while (group != NULL && group->exit != exit) {
        group = group->next;
    }
    if (group == NULL && (group = arena_take(&job->request->arena, sizeof(*group))) != NULL) {
        *group = (struct group_of_job){.next = job->groups, .exit = exit};
        job->groups = group;
    }
    return group;
}

/* Makes the response's lists, and gives each partition an error or a group. */
static void sort_partitions(struct job *job)
{
    struct kafka_request *r = job->request;
    struct slot *slot = job->slots;
    for (uint32_t t = 0; t < r->out.fetch.responses.count; t++) {
        const struct kafka_fetch_topic *in = &r->in.fetch.topics.at[t];
        struct kafka_fetch_topic_result *topic = &r->out.fetch.responses.at[t];
        const struct route_stream *stream;
        enum kafka_error error = kafka_authorize_topic(r, ACCESS_kinesis_GetRecords,
                                                       bytes_of_string(in->topic), &stream);
        job->streams[t] = error == KAFKA_NONE ? stream->id : 0;
        topic->topic = in->topic;
        KAFKA_LIST(&r->arena, topic->partitions, fetch_partition_result, in->partitions.count);
        for (uint32_t i = 0; i < topic->partitions.count; i++, slot++) {
            struct kafka_fetch_partition_result *out = &topic->partitions.at[i];
            out->partition_index = in->partitions.at[i].partition;
            out->records.is_null = false;
            out->aborted_transactions.is_null = r->in.fetch.isolation_level == 0;
            const struct route_shard *row =
                error == KAFKA_NONE ? route_partition(stream, out->partition_index) : NULL;
            if (row == NULL) {
                set_error(r, out, error != KAFKA_NONE ? error : KAFKA_UNKNOWN_TOPIC_OR_PARTITION);
            } else if (slot - job->slots >= FETCH_PARTITIONS_MAX) {
                set_error(r, out, KAFKA_INVALID_REQUEST);
            } else if ((slot->group = group_of(job, row->shard)) != NULL) {
                slot->shard = row->shard;
                slot->index = slot->group->count++;
            }
        }
    }
}

static struct share *share_new(struct job *job, const struct group_of_job *group)
{
    const struct kafka *k = job->request->kafka;
    const struct kafka_fetch_request *in = &job->request->in.fetch;
    struct share *share =
        calloc(1, sizeof(*share) + group->count * (sizeof(struct fetch_item) + sizeof(size_t)));
    if (share != NULL) {
        share->job = job;
        share->api = group->exit->api;
        share->home = k->broker->loop;
        share->leader = group->exit->loop;
        share->sent_bytes = (size_t *)(share->items + group->count);
        share->fetch = (struct api_fetch){
            .items = share->items,
            .count = group->count,
            .min_bytes = (uint32_t)min_u64(not_negative(in->min_bytes), job->max_bytes),
            .max_bytes = job->max_bytes,
            .wait_ms = k->phase == KAFKA_SERVING ? not_negative(in->max_wait_ms) : 0,
            .found_bytes = &job->found_bytes,
            .done = on_done};
    }
    return share;
}

static void make_shares(struct job *job)
{
    const struct kafka_request *r = job->request;
    for (struct group_of_job *group = job->groups; group != NULL; group = group->next) {
        group->share = share_new(job, group);
    }
    const struct slot *slot = job->slots;
    for (uint32_t t = 0; t < r->out.fetch.responses.count; t++) {
        for (uint32_t i = 0; i < r->out.fetch.responses.at[t].partitions.count; i++, slot++) {
            const struct kafka_fetch_partition *in = &r->in.fetch.topics.at[t].partitions.at[i];
            if (slot->group != NULL && slot->group->share != NULL) {
                struct fetch_item *item = &slot->group->share->items[slot->index];
                item->shard = slot->shard;
                item->ordinal = (uint64_t)in->fetch_offset; /* a negative one is above any tip */
                item->epoch = in->current_leader_epoch;
                item->max_bytes = not_negative(in->partition_max_bytes);
            }
        }
    }
}

static void send_shares(struct job *job)
{
    bool is_any_back = false;
    job->awaited = 1; /* a share of this loop may be back at once */
    for (const struct group_of_job *group = job->groups; group != NULL; group = group->next) {
        if (group->share != NULL) {
            job->awaited++;
            send_to_leader(group->share, &group->share->mail, on_arrival);
            is_any_back |= group->share->is_back;
        }
    }
    job->request->on_gone = on_gone;
    if (--job->awaited == 0) {
        respond(job, false);
    } else if (is_any_back || job->request->connection->is_closed) {
        hurry(job);
    }
}

void kafka_serve_fetch(struct kafka_request *r)
{
    const struct kafka_fetch_request *in = &r->in.fetch;
    if (in->session_epoch != 0 && in->session_epoch != -1) {
        r->out.fetch.error_code = KAFKA_FETCH_SESSION_ID_NOT_FOUND; /* none is ever made */
        kafka_respond(r);
        return;
    }
    size_t count = 0;
    for (uint32_t t = 0; t < in->topics.count; t++) {
        count += in->topics.at[t].partitions.count;
    }
    struct job *job = arena_take(&r->arena, sizeof(*job));
    struct slot *slots = arena_take(&r->arena, (count + 1) * sizeof(*slots));
    uint32_t *streams = arena_take(&r->arena, (in->topics.count + (size_t)1) * sizeof(*streams));
    if (job == NULL || slots == NULL || streams == NULL) {
        kafka_respond(r); /* it closes the connection */
        return;
    }
    *job = (struct job){.request = r,
                        .slots = slots,
                        .streams = streams,
                        .max_bytes =
                            (uint32_t)min_u64(not_negative(in->max_bytes), RESPONSE_BYTES_MAX)};
    struct kafka_readers *readers = r->kafka->state[KAFKA_PART_FETCH];
    list_push(&readers->fetches, &job->node);
    r->state = job;
    KAFKA_LIST(&r->arena, r->out.fetch.responses, fetch_topic_result, in->topics.count);
    sort_partitions(job);
    make_shares(job);
    send_shares(job);
}
