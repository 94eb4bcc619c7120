/* Retries across a split: the shell around broker/stream/shard/producer_chain.h, and CHECK_PRODUCER.
 * A producer costs one call for each closed link, with its first batch in the open shard. */
#include <stdlib.h>

#include "base/clock.h"
#include "broker/stream/api/links.h"
#include "proto/schema/locate.pb-c.h"

/* The connection's later batches wait meanwhile, also those for other partitions. */
enum { LINK_VERDICT_MS = 2000 };

static_assert((int)VERDICT_NEXT == (int)WEIR__PRODUCER_VERDICT__KIND__NEXT &&
                  (int)VERDICT_STORED == (int)WEIR__PRODUCER_VERDICT__KIND__STORED &&
                  (int)VERDICT_OUT_OF_ORDER == (int)WEIR__PRODUCER_VERDICT__KIND__OUT_OF_ORDER &&
                  (int)VERDICT_FENCED == (int)WEIR__PRODUCER_VERDICT__KIND__FENCED &&
                  (int)VERDICT_FORGOTTEN == (int)WEIR__PRODUCER_VERDICT__KIND__FORGOTTEN,
              "verdicts are sent as they are");

/* Of one batch. It outlives the batch only while a call is under way. */
struct link_search {
    struct api *api;
    enum { SEARCH_STARTING, SEARCH_AWAITED, SEARCH_ABANDONED, SEARCH_DONE } state;
    uint64_t open_shard, deadline_ms;
    struct kafka_link link; /* that was asked last */
    Weir__CheckProducer message;
    struct link_call call;

    enum status status;            /* not OK: a link has not answered */
    enum producer_verdict verdict; /* of the closed links together */
    uint64_t offset, append_ms;    /* of the original, if it is STORED */
};

static void end_search(struct link_search *s, enum status status)
{
    bool is_awaited = s->state == SEARCH_AWAITED;
    arena_release(&s->call.arena);
    if (s->state == SEARCH_ABANDONED) {
        free(s);
        return;
    }
    s->status = status;
    s->state = SEARCH_DONE;
    if (is_awaited) {
        api_resume_writers(s->api);
    }
}

/* s->link and all before it know nothing any more. */
static void end_at_forgotten_link(struct link_search *s)
{
    if (s->message.producer_id < s->link.producers_end) {
        s->verdict = producer_verdict_join(s->verdict, VERDICT_FORGOTTEN);
    }
    end_search(s, STATUS_OK);
}

static void on_verdict(struct routed_call *call, const struct leader_reply *reply);

static void ask_previous_link(struct link_search *s)
{
    const struct route_stream *stream =
        route_stream(s->api->options.route, (uint32_t)(s->open_shard >> 32));
    struct kafka_link open;
    if (!route_link_of(stream, s->open_shard, &open) || open.index < s->link.index) {
        end_search(s, STATUS_NOT_LEADER);
        return;
    }
    if (s->link.index == 0 || producer_verdict_is_final(s->verdict)) {
        end_search(s, STATUS_OK);
        return;
    }
    s->link = kafka_link_at(route_topic(stream), open.partition, s->link.index - 1);
    const struct route_shard *row = route_link_shard(stream, &s->link);
    if (row == NULL || row->closed_ms + PRODUCER_EXPIRY_MS < clock_unix_ms()) {
        end_at_forgotten_link(s);
        return;
    }
    s->message.shard = row->shard;
    link_call_start(s->api, &s->call, row->shard, RPC_CHECK_PRODUCER, &s->message.base,
                    s->deadline_ms, on_verdict);
}

static void on_verdict(struct routed_call *call, const struct leader_reply *reply)
{
    struct link_search *s = CONTAINER_OF(call, struct link_search, call.call);
    const Weir__ProducerVerdict *in =
        reply->status == STATUS_OK
            ? leader_reply_unpack(reply, &weir__producer_verdict__descriptor, call->arena)
            : NULL;
    if (reply->status == STATUS_NOT_FOUND) {
        end_at_forgotten_link(s);
    } else if (in == NULL || (unsigned)in->kind > VERDICT_FORGOTTEN) {
        end_search(s, STATUS_NO_QUORUM);
    } else {
        s->verdict = producer_verdict_join(s->verdict, (enum producer_verdict)in->kind);
        s->offset = kafka_link_offset(&s->link, in->ordinal);
        s->append_ms = in->append_ms;
        ask_previous_link(s);
    }
}

NODISCARD static bool begin_search(struct api *api, struct api_batch *b)
{
    struct link_search *s = b->search = malloc(sizeof(*s));
    if (s == NULL) {
        return false;
    }
    *s = (struct link_search){.api = api,
                              .open_shard = b->shard,
                              .deadline_ms = net_now_ms(api->options.loop) + LINK_VERDICT_MS,
                              .link = b->link,
                              .message = WEIR__CHECK_PRODUCER__INIT};
    s->message.producer_id = b->header.producer_id;
    s->message.producer_epoch = b->header.producer_epoch;
    s->message.sequence = b->header.producer_seq;
    s->message.count = b->header.count;
    ask_previous_link(s);
    s->state = s->state == SEARCH_STARTING ? SEARCH_AWAITED : s->state;
    return true;
}

enum status links_check_producer(struct api *api, struct shard *shard, struct api_batch *b)
{
    enum producer_verdict verdict;
    if (shard_producer_verdict(shard, &b->header, &verdict) != STATUS_OK) {
        return error_set(&b->error, STATUS_BUSY, "the shard is still reading its producers");
    }
    if (producer_verdict_is_final(verdict)) {
        return STATUS_OK;
    }
    if (b->search == NULL && !begin_search(api, b)) {
        return error_set(&b->error, STATUS_NO_MEMORY, "out of memory");
    }
    const struct link_search *s = b->search;
    if (s->state != SEARCH_DONE || s->status != STATUS_OK) {
        return error_set(&b->error, s->state != SEARCH_DONE ? STATUS_BUSY : s->status,
                         "shard %u, which had this partition before a split, has not said whether "
                         "it has the batch",
                         s->link.shard);
    }
    verdict = producer_verdict_join(verdict, s->verdict);
    if (verdict == VERDICT_STORED) {
        b->ordinal = s->offset;
        b->append_ms = s->append_ms;
        return STATUS_EXISTS;
    }
    if (verdict == VERDICT_OUT_OF_ORDER || verdict == VERDICT_FENCED) {
        enum status status =
            verdict == VERDICT_FENCED ? STATUS_PRODUCER_FENCED : STATUS_OUT_OF_ORDER;
        return error_set(&b->error, status, "producer %llu epoch %u sequence %u: %s",
                         (unsigned long long)b->header.producer_id, b->header.producer_epoch,
                         b->header.producer_seq, status_text(status));
    }
    b->put.is_in_sequence = verdict != VERDICT_UNKNOWN;
    return STATUS_OK;
}

void links_forget_batch(struct api_batch *b)
{
    if (b->search != NULL && b->search->state != SEARCH_DONE) {
        b->search->state = SEARCH_ABANDONED;
    } else {
        free(b->search);
    }
    b->search = NULL;
}

/* ---- at the closed link ---- */

static void give_verdict(struct api *api, struct session_call *call, struct shard *shard,
                         const Weir__CheckProducer *in)
{
    const struct batch_header h = {.codec = CODEC_KAFKA,
                                   .producer_id = in->producer_id,
                                   .producer_epoch = (uint16_t)in->producer_epoch,
                                   .producer_seq = in->sequence,
                                   .count = in->count};
    enum producer_verdict verdict = VERDICT_UNKNOWN;
    enum status status = !shard->open ? STATUS_NOT_LEADER
                         : !shard->sealed && !shard->is_closed
                             ? STATUS_BUSY
                             : shard_producer_verdict(shard, &h, &verdict);
    if (status != STATUS_OK) {
        api_refuse(api, call, in->shard, status, status_text(status));
        return;
    }
    Weir__ProducerVerdict out = WEIR__PRODUCER_VERDICT__INIT;
    out.kind = (Weir__ProducerVerdict__Kind)verdict;
    if (verdict == VERDICT_STORED) {
        const struct producer_original original = producer_table_original(shard->producers, &h);
        out.ordinal = original.ordinal;
        out.append_ms = original.append_ms;
    }
    session_reply(call, (struct session_payload){.body = &out.base});
}

void api_check_producer(struct api *api, struct session_call *call)
{
    Weir__CheckProducer *in = weir__check_producer__unpack(NULL, call->body.size, call->body.data);
    if (in == NULL) {
        session_reply_error(call, STATUS_INVALID, NULL,
                            "CHECK_PRODUCER: the message cannot be decoded");
        return;
    }
    struct shard *shard = api_shard(api, call, in->shard);
    if (shard != NULL) {
        give_verdict(api, call, shard, in);
    }
    weir__check_producer__free_unpacked(in, NULL);
}
