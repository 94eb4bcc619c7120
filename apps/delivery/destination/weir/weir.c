/* A stream of another Weir cluster. Each lane puts as a producer with an identity, and a record's mark is
 * its position in the source shard. The other cluster keeps each identity's highest mark in every shard,
 * so libweir skips what an earlier attempt has stored, also after a split or a merge there.
 *
 * Suppose that a worker is killed while it sends the offsets 100 to 199, of which 100 to 149 have
 * arrived. The next worker finds the window's tag in its note (window.h, W11), and so has the same
 * identity: it puts only 150 to 199. Its later windows have a new tag. A delivery that is rewound, created
 * again or restored has new tags too, so its records never pass for repeats of earlier ones.
 *
 * A window is acknowledged whole before the next one begins, and a shard is finished before its children
 * begin. That keeps the order of each key from one identity to the next. */
#include "apps/delivery/destination/weir/forwarder.h"
#include "base/cleanup.h"
#include "base/clock.h"
#include "client/admin/stream_history.h"
#include "lib/delivery/spec/usable.h"

/* progress.staged: whether the other cluster may have records that are still pending here. */
struct doubt {
    uint64_t since_ms; /* Unix: none of those was sent earlier; 0: there are none */
    bool has_lost;     /* it may also lack records that it has acknowledged */
};

static const struct sink_state_type forwarder_state = {sizeof(struct forwarder), forwarder_release};

static enum status weir_try(const struct destination_trial *trial, struct error *error)
{
    AUTO(forwarder_release) struct forwarder forwarder = {0};
    return forwarder_open(&forwarder, trial, "delivery test", false, error);
}

static struct weir_mark item_mark(const struct item *item)
{
    return (struct weir_mark){item->index, (uint64_t)item->sub_sequence + 1};
}

/* Puts all pending records. */
static enum status fly(struct forwarder *forwarder, struct progress *p, const atomic_bool *stop,
                       struct error *error)
{
    const struct group *group = p->group;
    struct doubt *doubt = p->staged;
    uint64_t began_ms = clock_unix_ms();
    struct flight *flight = flight_new(&(struct flight_options){.producer = forwarder->producer,
                                                                .is_whole = forwarder->is_whole,
                                                                .receipt = &p->receipt,
                                                                .records = group->records,
                                                                .stop = stop});
    if (flight == NULL) {
        return error_set(error, STATUS_NO_MEMORY, "out of memory");
    }
    struct group_reader in = group_reader_at(group, 0);
    struct reader keys = reader_of(buf_bytes(&group->partition_keys));
    bool is_good = true;
    for (size_t at = 0; at < group->records && is_good; at++) {
        struct outgoing record = {.key = reader_take(&keys, reader_u32(&keys)), .at = at};
        const struct item *item = group_next(&in, &record.data);
        struct metadata_values values;
        record.mark = item_mark(item);
        record.arrival_ms = item->arrival_ms;
        record.details =
            origin_read(origin_of(group->origins, item), &values) ? &values.details : NULL;
        if (doubt->has_lost || p->receipt.states[at] == RECORD_PENDING) {
            is_good = flight_add(flight, &record);
        }
    }
    bool is_in_doubt = false;
    enum status status = forwarder_land(forwarder, flight, &is_in_doubt, error);
    if (is_in_doubt && doubt->since_ms == 0) {
        doubt->since_ms = began_ms;
    }
    return status;
}

/* An earlier worker, or an earlier version of the definition, cannot have sent the window before its last record arrived. */
static struct doubt *doubt_of(const struct transfer *transfer, struct progress *p)
{
    if (p->staged == NULL) {
        struct doubt *doubt = calloc(1, sizeof(*doubt));
        CHECK(doubt != NULL); /* as in transfer_send() */
        bool was_tried = transfer->is_repeated || transfer->plan != transfer->lane->sent_plan;
        doubt->since_ms = was_tried ? p->group->items[p->group->records - 1].arrival_ms : 0;
        p->staged = doubt;
    }
    return p->staged;
}

/* The window's checkpoint stores it. */
static void remember_window(struct forwarder *forwarder, const struct transfer *t,
                            const struct group *group)
{
    uint64_t now_ms = clock_unix_ms();
    const struct sent_span span = {.shard = t->parcel.shard,
                                   .tag = t->parcel.origin.run,
                                   .first = item_mark(&group->items[0]),
                                   .last = item_mark(&group->items[group->records - 1]),
                                   .sent_s = now_ms / 1000};
    struct sent_history *history = forwarder_history(forwarder, t->lane);
    history_add(history, &span);
    const struct lease_memo memo = history_write(history, now_ms);
    lease_set_memo(t->lane->lease, &memo);
}

/* The producer is opened before the look for a recovery. One that is older than a recovery cannot put
 * behind a loss, since its sequence numbers no longer fit. */
static enum status open_and_put(const struct sending *s, const struct place *place,
                                struct progress *p, struct error *error)
{
    struct transfer *t = s->transfer;
    struct forwarder *forwarder = sink_state(s->sink, &forwarder_state);
    const struct destination_trial with = {.worker = t->worker, .plan = s->plan, .place = place};
    struct doubt *doubt = doubt_of(t, p);
    char identity[IDENTITY_BYTES];
    forwarder_identity(t->lane, t->parcel.origin.shard, t->parcel.origin.run, identity);
    enum status status = STATUS_OK;
    for (bool was_recovered = true; was_recovered && status == STATUS_OK;) {
        was_recovered = false;
        status = forwarder_open(forwarder, &with, identity, p->group->origins.size > 0, error);
        status = status == STATUS_OK ? parcel_check_lease(&t->parcel, error) : status;
        status = status == STATUS_OK
                     ? forwarder_resend(forwarder, &with, t->lane, &was_recovered, error)
                     : status;
        doubt->has_lost |= was_recovered;
    }
    if (status != STATUS_OK) {
        return status;
    }
    if (doubt->since_ms != 0 && clock_unix_ms() >= doubt->since_ms + forwarder->remembered_ms) {
        transfer_warn_of_repeats(
            t, "the other cluster may have forgotten which of them it got before the outage");
        doubt->since_ms = 0;
    }
    status = fly(forwarder, p, t->stop, error);
    if (status == STATUS_OK) {
        remember_window(forwarder, t, p->group);
    }
    return status;
}

/* While the other cluster is not reached, nothing is known to be lost, so that is no trouble. */
static void weir_watch(const struct destination_trial *with, struct lane *lane)
{
    struct forwarder *forwarder = sink_state(with->sink, &forwarder_state);
    struct error error;
    bool was_recovered = false;
    if (forwarder_history(forwarder, lane)->count == 0) {
        return;
    }
    enum status status = forwarder_resend(forwarder, with, lane, &was_recovered, &error);
    if (was_recovered) {
        lane_tell(lane, status == STATUS_OK ? "" : error.text);
    }
}

/* Release 1.3 has accepted --metadata, and nothing stops before an upgrade is finished. */
static bool runs_until_upgraded(const struct sending *s)
{
    struct weir_stream_settings *source = NULL;
    bool runs = s->plan->spec.into[0] != '\0' && s->plan->spec.metadata[0] != '\0' &&
                weir_stream_settings_cached(s->transfer->worker->client, s->plan->spec.source,
                                            FORWARDER_OPEN_MS, &source,
                                            &(struct weir_error){0}) == WEIR_OK &&
                !admin_settings_has_version_9(source);
    weir_stream_settings_free(source);
    return runs;
}

static enum status weir_send(const struct sending *s, const struct place *place, struct progress *p,
                             struct error *error)
{
    if (spec_check_target(&s->plan->spec, place->target.type, error) != STATUS_OK &&
        !runs_until_upgraded(s)) {
        return STATUS_INVALID; /* the target may have been of another type */
    }
    if (s->transfer->lane == NULL) {
        return error_set(error, STATUS_INVALID, "errors cannot be redriven to another cluster");
    }
    enum status status = open_and_put(s, place, p, error);
    /* A split or a merge there is no trouble: the next producer knows the new shards. */
    return status == STATUS_PRODUCER_FENCED ? open_and_put(s, place, p, error) : status;
}

const struct destination weir_destination = {.failure_type = FAILED_ENDPOINT,
                                             .metric = DESTINATION_METRIC(OTHER),
                                             .counts_files = true,
                                             .try = weir_try,
                                             .send = weir_send,
                                             .watch = weir_watch,
                                             .free_staged = free};
