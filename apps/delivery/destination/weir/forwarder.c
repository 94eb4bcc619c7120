#include "apps/delivery/destination/weir/forwarder.h"

#include <inttypes.h>
#include <stdio.h>
#include <string.h>

#include "base/hex.h"
#include "base/minmax.h"
#include "client/admin/stream_history.h"
#include "client/handle/handle.h"
#include "client/producer/transcode.h"
#include "lib/kafka_batch/whole.h"

enum {
    PUT_TIMEOUT_MS = 30 * 60 * 1000,  /* a slow link needs minutes for PENDING_BYTES of each lane */
    BATCHES_IN_FLIGHT = 32,           /* of 128 KiB: enough for 400 Mbit/s at 80 ms */
    PENDING_BYTES = 4 * 1024 * 1024,  /* in one lane's producer */
    REMEMBERED_HOURS = 24,            /* a shard forgets a producer that is silent for so long */
    FORGETTING_MARGIN_MS = 60 * 1000, /* the clusters' clocks differ */
};

void forwarder_close_producer(struct forwarder *forwarder)
{
    weir_producer_close(forwarder->producer);
    forwarder->producer = NULL;
}

void forwarder_release(void *forwarder)
{
    struct forwarder *own = forwarder;
    forwarder_close_producer(own);
    remote_drop(own->remote);
    own->remote = NULL;
}

void forwarder_identity(const struct lane *lane, uint64_t shard, uint32_t tag,
                        char out[IDENTITY_BYTES])
{
    const struct delivery *delivery = lane->delivery;
    char cluster[2 * CLUSTER_ID_BYTES + 1] = "";
    hex_write(net_tls_identity(delivery->worker->client->tls)->cluster, CLUSTER_ID_BYTES, cluster);
    (void)snprintf(out, IDENTITY_BYTES, "delivery %s %" PRIu64 " %" PRIu32 " %s %" PRIu64, cluster,
                   delivery->id, tag, weir_lease_stream(lane->lease), shard);
}

NODISCARD static enum status open_remote(struct forwarder *forwarder,
                                         const struct destination_trial *with, struct error *error)
{
    if (forwarder->remote != NULL && !remote_is_for(forwarder->remote, with->place)) {
        forwarder_release(forwarder);
    }
    if (forwarder->remote == NULL) {
        forwarder->remote = remote_open(with->worker, with->place, error);
    }
    return forwarder->remote == NULL ? error->status : STATUS_OK;
}

enum status forwarder_settings(struct forwarder *forwarder, const struct destination_trial *with,
                               struct weir_stream_settings **out, struct error *error)
{
    struct weir_error why = {0};
    enum status status = open_remote(forwarder, with, error);
    return status != STATUS_OK || weir_stream_settings_cached(
                                      remote_client(forwarder->remote), with->plan->spec.into,
                                      FORWARDER_OPEN_MS, out, &why) == WEIR_OK
               ? status
               : remote_explain(forwarder->remote, &why, error);
}

/* Also refuses a stream that is the delivery's own source, whose records would circle for ever. */
static enum status look_at_stream(struct forwarder *forwarder, const struct worker *worker,
                                  const struct spec *spec, struct error *error)
{
    struct weir_stream *there = NULL, *here = NULL;
    struct weir_error why = {0};
    if (weir_stream_describe_cached(remote_client(forwarder->remote), spec->into, false,
                                    FORWARDER_OPEN_MS, &there, &why) != WEIR_OK) {
        return remote_explain(forwarder->remote, &why, error);
    }
    forwarder->retention_s = (uint64_t)there->retention_hours * 3600;
    uint64_t hours = min_u64(there->retention_hours, REMEMBERED_HOURS); /* closed shards expire */
    forwarder->remembered_ms = max_u64(hours, 1) * 3600 * 1000 - FORGETTING_MARGIN_MS;
    enum status status = STATUS_OK;
    if (strcmp(spec->into, spec->source) == 0 &&
        weir_stream_describe_cached(worker->client, spec->source, false, FORWARDER_OPEN_MS, &here,
                                    &why) != WEIR_OK) {
        status = error_set(error, (enum status)why.status, "%s", why.text);
    } else if (here != NULL && here->id == there->id && here->created_ms == there->created_ms) {
        status = error_set(error, STATUS_INVALID,
                           "the stream %s of target %s is this delivery's own source", spec->into,
                           spec->target);
    }
    weir_stream_free(here);
    weir_stream_free(there);
    return status;
}

/* While this cluster's upgrade is not finished, records go as release 1.3 sends them. */
NODISCARD static enum status needs_whole(const struct destination_trial *with, bool has_details,
                                         bool *out, struct error *error)
{
    struct weir_stream_settings *source = NULL;
    struct weir_error why = {0};
    if (weir_stream_settings_cached(with->worker->client, with->plan->spec.source,
                                    FORWARDER_OPEN_MS, &source, &why) != WEIR_OK) {
        return error_set(error, STATUS_UNAVAILABLE, "%s", why.text);
    }
    *out = admin_settings_has_version_9(source) &&
           (has_details || weir_stream_settings_kafka(source) != WEIR_KAFKA_OFF);
    weir_stream_settings_free(source);
    return STATUS_OK;
}

NODISCARD static enum status check_takes_whole(struct forwarder *forwarder,
                                               const struct destination_trial *with,
                                               struct error *error)
{
    struct weir_stream_settings *there = NULL;
    enum status status = forwarder_settings(forwarder, with, &there, error);
    if (status == STATUS_OK && !admin_settings_has_version_9(there)) {
        status = error_set(error, STATUS_UNAVAILABLE,
                           "the cluster of target %s cannot take Kafka's keys, headers and "
                           "tombstones from another cluster: finish its upgrade to 2.0",
                           with->place->name);
    }
    weir_stream_settings_free(there);
    return status;
}

NODISCARD static enum status open_producer(struct forwarder *forwarder,
                                           const struct destination_trial *with,
                                           struct error *error)
{
    const struct spec *spec = &with->plan->spec;
    const struct weir_producer_options options = {
        .identity = forwarder->identity,
        .delivery_timeout_ms = PUT_TIMEOUT_MS,
        .buffer_bytes = PENDING_BYTES,
        .when_full = WEIR_WHEN_FULL_FAIL,
        .in_flight = BATCHES_IN_FLIGHT,
        .compression = spec->format == FORMAT_ZSTD ? WEIR_COMPRESSION_ZSTD : WEIR_COMPRESSION_NONE};
    struct weir_error why = {0};
    if (weir_producer_open(remote_client(forwarder->remote), spec->into, &options,
                           FORWARDER_OPEN_MS, &forwarder->producer, &why) != WEIR_OK) {
        return remote_explain(forwarder->remote, &why, error);
    }
    enum status status = look_at_stream(forwarder, with->worker, spec, error);
    if (status == STATUS_OK && forwarder->is_whole) {
        producer_transcode(forwarder->producer, whole_transcode);
        status = check_takes_whole(forwarder, with, error);
    }
    if (status != STATUS_OK) {
        forwarder_close_producer(forwarder);
    }
    return status;
}

enum status forwarder_open(struct forwarder *forwarder, const struct destination_trial *with,
                           const char *identity, bool has_details, struct error *error)
{
    const char *into = with->plan->spec.into;
    bool is_whole = false;
    enum status status = needs_whole(with, has_details, &is_whole, error);
    status = status == STATUS_OK ? open_remote(forwarder, with, error) : status;
    if (status != STATUS_OK ||
        (forwarder->producer != NULL && forwarder->is_whole == is_whole &&
         strcmp(forwarder->identity, identity) == 0 && strcmp(forwarder->stream, into) == 0)) {
        return status;
    }
    forwarder_close_producer(forwarder);
    (void)snprintf(forwarder->identity, sizeof(forwarder->identity), "%s", identity);
    memcpy(forwarder->stream, into, sizeof(forwarder->stream));
    forwarder->is_whole = is_whole;
    return open_producer(forwarder, with, error);
}

enum status forwarder_land(struct forwarder *forwarder, struct flight *flight,
                           bool *out_is_in_doubt, struct error *error)
{
    struct weir_error why;
    bool is_good = flight_wait(flight, &why);
    if (!is_good) {
        forwarder_close_producer(forwarder); /* returns after the last acknowledgement */
    }
    *out_is_in_doubt = flight_free(flight);
    return is_good ? STATUS_OK : remote_explain(forwarder->remote, &why, error);
}
