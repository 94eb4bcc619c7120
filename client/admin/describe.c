/* One stream with its shards, and, when asked for, what their leaders say of the replicas. */
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include <weir/control.h>
#include <weir/metadata.h>

#include <weir/archive.h>

#include "base/cleanup.h"
#include "base/clock.h"
#include "base/gaps.h"
#include "base/minmax.h"
#include "client/admin/admin.h"
#include "client/admin/stream_details.h"
#include "proto/schema/data.pb-c.h"
#include "proto/wire/seqnum.h"

enum { LEADERS_PATIENCE_MS = 1000 };

/* A leader to be asked about its shards of the stream. */
struct leader_ask {
    struct describe *describe;
    uint32_t broker;
    size_t shard_count;
    uint64_t *shards;
    struct session_request request;
    enum { ASK_TO_BE_SENT, ASK_SENT, ASK_OVER } state;
};

struct describe {
    struct admin_job *job;
    struct weir_stream *stream;
    size_t ask_count;
    struct leader_ask *asks;
    struct cluster_watcher watcher;
    struct net_timer patience;
};

struct shard_gaps {
    uint64_t *values;
    size_t count;
    uint64_t listed_from; /* some below it are missing */
};

/* What a weir_stream of this file is part of. */
struct described_stream {
    struct weir_stream stream;
    struct shard_gaps *gaps; /* by shard number */
    uint64_t *newest_ms;     /* by shard number */
    uint64_t deleted_ms;
    Weir__StreamAttributes *attributes;
};

uint64_t admin_stream_deleted_ms(const struct weir_stream *stream)
{
    return ((const struct described_stream *)stream)->deleted_ms;
}

const Weir__StreamAttributes *admin_stream_attributes(const struct weir_stream *stream)
{
    return ((const struct described_stream *)stream)->attributes;
}

static struct shard_gaps *gaps_of(const struct weir_stream *stream)
{
    return ((const struct described_stream *)stream)->gaps;
}

static uint64_t *newest_ms_of(const struct weir_stream *stream)
{
    return ((const struct described_stream *)stream)->newest_ms;
}

uint64_t weir_stream_newest_ms(const struct weir_stream *stream, uint32_t shard)
{
    return stream->shards != NULL && shard < stream->shard_count ? newest_ms_of(stream)[shard] : 0;
}

uint32_t weir_stream_retention_mib(const struct weir_stream *stream)
{
    return admin_stream_attributes(stream)->retention_mib;
}

uint32_t weir_stream_partitions(const struct weir_stream *stream)
{
    const Weir__KafkaTopic *topic = admin_stream_attributes(stream)->kafka;
    return topic == NULL ? 0 : (uint32_t)topic->n_shards;
}

const char *weir_stream_key(const struct weir_stream *stream)
{
    const Weir__StreamAttributes *attributes = admin_stream_attributes(stream);
    return attributes->encrypted ? attributes->ring_key : "";
}

uint32_t weir_stream_archive_local_s(const struct weir_stream *stream)
{
    return admin_stream_attributes(stream)->archive_local_s;
}

void weir_stream_free(struct weir_stream *stream)
{
    if (stream == NULL) {
        return;
    }
    struct shard_gaps *gaps = gaps_of(stream);
    for (uint32_t i = 0; gaps != NULL && i < stream->shard_count; i++) {
        free(gaps[i].values);
    }
    free(gaps);
    weir__stream_attributes__free_unpacked(((struct described_stream *)stream)->attributes, NULL);
    free(newest_ms_of(stream));
    free(stream->shards);
    free(stream);
}

uint64_t weir_stream_records_from(const struct weir_stream *stream, uint32_t shard, uint64_t offset)
{
    if (stream->shards == NULL || shard >= stream->shard_count) {
        return 0;
    }
    const struct weir_shard *row = &stream->shards[shard];
    const struct shard_gaps *gaps = &gaps_of(stream)[shard];
    return gaps_count_records(gaps->values, gaps->count,
                              offset > row->log_start ? offset : row->log_start, row->commit);
}

bool weir_stream_records_is_upper_bound(const struct weir_stream *stream, uint32_t shard,
                                        uint64_t offset)
{
    if (weir_stream_records_from(stream, shard, offset) == 0) {
        return false;
    }
    const struct shard_gaps *gaps = &gaps_of(stream)[shard];
    uint64_t start = stream->shards[shard].log_start;
    return gaps_count_is_upper_bound(gaps->values, gaps->count, offset > start ? offset : start,
                                     gaps->listed_from);
}

const char *weir_stream_state_name(enum weir_stream_state state)
{
    static const char *const names[] = {"NONE", "CREATING", "ACTIVE", "DELETING", "UPDATING"};
    return (unsigned)state < sizeof(names) / sizeof(names[0]) ? names[state] : "UNKNOWN";
}

/* ---- rows to public structs ---- */

static const char *phase_name(uint32_t phase)
{
    static const char *const names[] = {"IDLE",   "ELECTING",  "ACTIVE",
                                        "SEALED", "NO_QUORUM", "DELETED"};
    return phase < sizeof(names) / sizeof(names[0]) ? names[phase] : "UNKNOWN";
}

static void broker_name(const struct route *metadata, uint32_t id, char out[NODE_NAME_BYTES])
{
    const struct route_broker *broker = route_broker(metadata, id);
    if (broker != NULL) {
        (void)snprintf(out, NODE_NAME_BYTES, "%s", broker->name);
    } else {
        (void)snprintf(out, NODE_NAME_BYTES, "broker-%u", id);
    }
}

static void fill_replica(const struct route *metadata, const struct route_shard *row,
                         const struct route_voter *voter, struct weir_replica *out)
{
    const struct route_broker *broker = route_broker(metadata, voter->broker);
    out->broker_id = voter->broker;
    out->disk_gen = voter->disk_gen;
    out->leader = row->leader_broker == voter->broker && row->leader_disk_gen == voter->disk_gen;
    out->alive = broker != NULL && broker->alive;
    broker_name(metadata, voter->broker, out->broker);
    (void)snprintf(out->zone, sizeof(out->zone), "%s", broker != NULL ? broker->zone : "");
}

static void fill_shard(const struct route *metadata, const struct route_shard *row, uint32_t number,
                       struct weir_shard *out)
{
    weir_shard_id(number, out->id);
    out->number = number;
    hash_key_to_decimal(row->range.first, out->hash_first);
    hash_key_to_decimal(row->range.last, out->hash_last);
    struct seqnum first = {
        .created_s = row->created_s, .shard_number = number, .record_s = row->created_s};
    seqnum_to_decimal(&first, out->first_sequence_number);
    bool led = row->phase == WEIR__SHARD_PHASE__SHARD_ACTIVE;
    out->state = row->waiting          ? "WAITING"
                 : row->sealing && led ? "SEALING"
                                       : phase_name(row->phase);
    out->takes_records = row->open;
    out->parent_count = row->parent_count;
    memcpy(out->parents, row->parents, sizeof(out->parents));
    out->closed_ms = row->closed_ms;
    out->epoch = row->epoch;
    if (row->leader_broker != 0) {
        broker_name(metadata, row->leader_broker, out->leader);
    }
    struct route_voter voters[ROUTE_VOTERS_MAX];
    out->replica_count = route_voters(row, voters);
    for (uint32_t i = 0; i < out->replica_count; i++) {
        fill_replica(metadata, row, &voters[i], &out->replicas[i]);
    }
}

void admin_fill_stream(const struct route *metadata, const struct route_stream *row,
                       struct weir_stream *out)
{
    out->id = row->id;
    memcpy(out->name, row->name, sizeof(out->name));
    out->state = (enum weir_stream_state)row->state;
    out->created_ms = row->created_ms;
    out->retention_hours = row->retention_hours;
    out->third_copy_ms = admin_third_copy(row->attributes->third_copy_ms);
    out->version = route_version(metadata);
    out->shard_count = row->shard_count;
}

static Weir__StreamAttributes *copy_attributes(const Weir__StreamAttributes *from)
{
    AUTO(free_pointer) uint8_t *packed = malloc(weir__stream_attributes__get_packed_size(from) + 1);
    return packed == NULL ? NULL
                          : weir__stream_attributes__unpack(
                                NULL, weir__stream_attributes__pack(from, packed), packed);
}

/* NULL: out of memory. */
static struct weir_stream *make_stream(const struct route *metadata, const struct route_stream *row)
{
    struct described_stream *described = calloc(1, sizeof(*described));
    if (described == NULL) {
        return NULL;
    }
    struct weir_stream *stream = &described->stream;
    admin_fill_stream(metadata, row, stream);
    described->attributes = copy_attributes(row->attributes);
    stream->shards = calloc(row->shard_count + (size_t)1, sizeof(*stream->shards));
    described->gaps = calloc(row->shard_count + (size_t)1, sizeof(*described->gaps));
    described->newest_ms = calloc(row->shard_count + (size_t)1, sizeof(*described->newest_ms));
    if (stream->shards == NULL || described->gaps == NULL || described->newest_ms == NULL ||
        described->attributes == NULL) {
        weir_stream_free(stream);
        return NULL;
    }
    for (uint32_t i = 0; i < row->shard_count; i++) {
        fill_shard(metadata, &row->shards[i], i, &stream->shards[i]);
    }
    return stream;
}

NODISCARD static enum status parse_image(struct bytes body, struct route *out)
{
    Weir__MetadataUpdate *update = weir__metadata_update__unpack(NULL, body.size, body.data);
    if (update == NULL) {
        return STATUS_CORRUPT;
    }
    struct error why;
    enum status status = route_apply(out, update, &why);
    weir__metadata_update__free_unpacked(update, NULL);
    return status;
}

/* ---- asking the leaders ---- */

static void describe_free(struct describe *describe)
{
    struct weir_client *client = describe->job->client;
    cluster_unwatch(&describe->watcher);
    net_timer_stop(client->loop, &describe->patience);
    for (size_t i = 0; i < describe->ask_count; i++) {
        free(describe->asks[i].shards);
    }
    free(describe->asks);
    weir_stream_free(describe->stream);
    free(describe);
}

static void finish(struct describe *describe, enum status status, const char *text)
{
    struct admin_job *job = describe->job;
    struct weir_stream *stream = status == STATUS_OK ? describe->stream : NULL;
    if (stream != NULL) {
        describe->stream = NULL;
    }
    describe_free(describe);
    admin_finish(job, status, text, stream);
}

static void finish_if_over(struct describe *describe)
{
    for (size_t i = 0; i < describe->ask_count; i++) {
        if (describe->asks[i].state != ASK_OVER) {
            return;
        }
    }
    bool closing = cluster_is_closing(describe->job->client->cluster);
    finish(describe, closing ? STATUS_CLOSING : STATUS_OK, "the client is being closed");
}

static void take_member(struct weir_shard *shard, const struct shard_gaps *gaps,
                        const Weir__MemberStatus *member)
{
    for (uint32_t i = 0; i < shard->replica_count; i++) {
        struct weir_replica *replica = &shard->replicas[i];
        if (member->replica != NULL && replica->broker_id == member->replica->broker &&
            replica->disk_gen == member->replica->disk_gen) {
            replica->known = true;
            replica->connected = member->connected;
            replica->in_sync = member->in_sync;
            replica->match = member->match;
            replica->lag = gaps_count_records(gaps->values, gaps->count, member->match, shard->end);
        }
    }
}

static void take_metrics(struct weir_shard *shard, const Weir__ShardMetrics *from)
{
    if (from != NULL) {
        const uint64_t values[WEIR_METRICS] = {
            from->in_bytes,       from->in_records,    from->out_bytes,      from->out_records,
            from->write_exceeded, from->read_exceeded, from->iterator_age_ms};
        shard->metrics_enabled = from->enabled;
        memcpy(shard->metrics, values, sizeof(values));
    }
}

static void take_status(struct weir_stream *stream, Weir__ShardStatus *status)
{
    uint32_t number = (uint32_t)status->shard;
    if (status->shard >> 32 != stream->id || number >= stream->shard_count ||
        status->n_members == 0) {
        return;
    }
    struct weir_shard *shard = &stream->shards[number];
    struct shard_gaps *gaps = &gaps_of(stream)[number];
    free(gaps->values);
    *gaps = (struct shard_gaps){.values = status->gaps,
                                .count = status->n_gaps,
                                .listed_from = status->local_start}; /* moved */
    status->gaps = NULL;
    status->n_gaps = 0;
    shard->status_known = true;
    shard->open = status->open;
    shard->log_start = status->log_start;
    shard->commit = status->commit;
    shard->end = status->end;
    newest_ms_of(stream)[number] = status->newest_ms;
    struct described_stream *described = (struct described_stream *)stream;
    described->deleted_ms = max_u64(described->deleted_ms, status->deleted_ms);
    take_metrics(shard, status->metrics);
    for (size_t i = 0; i < status->n_members; i++) {
        take_member(shard, gaps, status->members[i]);
    }
}

static void leader_said(struct session_request *request, const struct session_reply *reply)
{
    struct leader_ask *ask = CONTAINER_OF(request, struct leader_ask, request);
    struct describe *describe = ask->describe;
    ask->state = ASK_OVER;
    if (reply->status == STATUS_OK) {
        Weir__ShardStatusReply *said =
            weir__shard_status_reply__unpack(NULL, reply->body.size, reply->body.data);
        for (size_t i = 0; said != NULL && i < said->n_shards; i++) {
            take_status(describe->stream, said->shards[i]);
        }
        weir__shard_status_reply__free_unpacked(said, NULL);
    }
    finish_if_over(describe);
}

static uint32_t patience_ms(const struct describe *describe)
{
    uint32_t left_ms = admin_left_ms(describe->job);
    return left_ms < LEADERS_PATIENCE_MS ? left_ms : LEADERS_PATIENCE_MS;
}

static void send_asks(struct describe *describe)
{
    struct cluster *cluster = describe->job->client->cluster;
    for (size_t i = 0; i < describe->ask_count; i++) {
        struct leader_ask *ask = &describe->asks[i];
        uint32_t serial;
        struct session *session =
            ask->state == ASK_TO_BE_SENT ? cluster_broker(cluster, ask->broker, &serial) : NULL;
        if (session == NULL) {
            continue;
        }
        Weir__ShardStatusRequest body = WEIR__SHARD_STATUS_REQUEST__INIT;
        body.n_shards = ask->shard_count;
        body.shards = ask->shards;
        struct session_payload payload = {.body = &body.base};
        enum status status = session_call(session, RPC_SHARD_STATUS, payload, patience_ms(describe),
                                          &ask->request, leader_said);
        ask->state = status == STATUS_OK ? ASK_SENT : ASK_OVER;
    }
    finish_if_over(describe);
}

/* Those that could not be reached stay unknown; those that were asked have their own time limit. */
static void out_of_patience(struct net_timer *timer)
{
    struct describe *describe = CONTAINER_OF(timer, struct describe, patience);
    for (size_t i = 0; i < describe->ask_count; i++) {
        if (describe->asks[i].state == ASK_TO_BE_SENT) {
            describe->asks[i].state = ASK_OVER;
        }
    }
    finish_if_over(describe);
}

static void brokers_changed(struct cluster_watcher *watcher)
{
    struct describe *describe = CONTAINER_OF(watcher, struct describe, watcher);
    if (cluster_is_closing(describe->job->client->cluster)) {
        out_of_patience(&describe->patience);
    } else {
        send_asks(describe);
    }
}

/* The ask of a broker, made when there is none yet. */
static struct leader_ask *ask_of(struct describe *describe, uint32_t broker)
{
    for (size_t i = 0; i < describe->ask_count; i++) {
        if (describe->asks[i].broker == broker) {
            return &describe->asks[i];
        }
    }
    struct leader_ask *ask = &describe->asks[describe->ask_count++];
    ask->describe = describe;
    ask->broker = broker;
    return ask;
}

NODISCARD static enum status make_asks(struct describe *describe, const struct route *metadata,
                                       const struct route_stream *row)
{
    describe->asks = calloc(route_broker_count(metadata) + (size_t)row->shard_count + 1,
                            sizeof(*describe->asks));
    if (describe->asks == NULL) {
        return STATUS_NO_MEMORY;
    }
    for (uint32_t i = 0; i < row->shard_count; i++) {
        if (row->shards[i].leader_broker == 0) {
            continue;
        }
        struct leader_ask *ask = ask_of(describe, row->shards[i].leader_broker);
        uint64_t *shards = realloc(ask->shards, (ask->shard_count + 1) * sizeof(*shards));
        if (shards == NULL) {
            return STATUS_NO_MEMORY;
        }
        ask->shards = shards;
        ask->shards[ask->shard_count++] = (uint64_t)row->id << 32 | i;
    }
    return STATUS_OK;
}

static void begin_asking(struct describe *describe)
{
    struct weir_client *client = describe->job->client;
    describe->watcher.changed = brokers_changed;
    cluster_watch(client->cluster, &describe->watcher);
    handle_timer(client, &describe->patience, clock_steady_ms() + patience_ms(describe),
                 out_of_patience);
    send_asks(describe);
}

static const char no_stream[] =
    "there is no stream of this name (weir stream list shows those that are)";

/* The stream of the image, and whom to ask about its shards. */
NODISCARD static enum status take_image(struct describe *describe, struct bytes reply,
                                        bool ask_leaders)
{
    bool is_cached = describe->job->question.is_cached;
    struct route *parsed = is_cached ? NULL : route_new(NULL);
    enum status status = is_cached        ? STATUS_OK
                         : parsed == NULL ? STATUS_NO_MEMORY
                                          : parse_image(reply, parsed);
    const struct route *metadata =
        is_cached ? cluster_metadata(describe->job->client->cluster) : parsed;
    const struct route_stream *row =
        status == STATUS_OK ? route_stream_by_name(metadata, describe->job->stream) : NULL;
    if (status == STATUS_OK && row == NULL) {
        status = STATUS_NOT_FOUND;
    }
    if (status == STATUS_OK) {
        describe->stream = make_stream(metadata, row);
        status = describe->stream == NULL ? STATUS_NO_MEMORY : STATUS_OK;
    }
    if (status == STATUS_OK && ask_leaders) {
        status = make_asks(describe, metadata, row);
    }
    route_free(parsed);
    return status;
}

static void take(struct admin_job *job, struct bytes reply, bool ask_leaders)
{
    struct describe *describe = calloc(1, sizeof(*describe));
    if (describe == NULL) {
        admin_finish(job, STATUS_NO_MEMORY, "out of memory", NULL);
        return;
    }
    describe->job = job;
    list_init(&describe->watcher.node);
    enum status status = take_image(describe, reply, ask_leaders);
    if (status == STATUS_OK && ask_leaders) {
        begin_asking(describe);
    } else {
        finish(describe, status, status == STATUS_NOT_FOUND ? no_stream : status_text(status));
    }
}

static void with_leaders(struct admin_job *job, struct bytes reply)
{
    take(job, reply, true);
}

static void without_leaders(struct admin_job *job, struct bytes reply)
{
    take(job, reply, false);
}

static void drop(void *stream)
{
    weir_stream_free(stream);
}

ADMIN_GIVE(give, weir_stream_fn)

static enum weir_status describe_stream(struct weir_client *client, const char *name,
                                        bool ask_leaders, bool is_cached,
                                        const struct admin_way *way)
{
    Weir__GetMetadata body = WEIR__GET_METADATA__INIT;
    body.stream = admin_text(name);
    const struct admin_question question = {.method = RPC_GET_METADATA,
                                            .body = &body.base,
                                            .stream = name,
                                            .then = ask_leaders ? with_leaders : without_leaders,
                                            .is_cached = is_cached,
                                            .drop = drop,
                                            .give = give};
    return admin_ask(client, &question, way);
}

enum weir_status weir_stream_describe_async(struct weir_client *client, const char *name,
                                            bool ask_leaders, uint32_t timeout_ms,
                                            weir_stream_fn *got, void *context)
{
    return describe_stream(client, name, ask_leaders, false, ADMIN_CALL(timeout_ms, got, context));
}

enum weir_status weir_stream_describe(struct weir_client *client, const char *name,
                                      bool ask_leaders, uint32_t timeout_ms,
                                      struct weir_stream **out, struct weir_error *error)
{
    return describe_stream(client, name, ask_leaders, false, ADMIN_WAIT(timeout_ms, out, error));
}

enum weir_status weir_stream_describe_cached(struct weir_client *client, const char *name,
                                             bool ask_leaders, uint32_t timeout_ms,
                                             struct weir_stream **out, struct weir_error *error)
{
    return describe_stream(client, name, ask_leaders, true, ADMIN_WAIT(timeout_ms, out, error));
}
