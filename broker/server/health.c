#include "broker/server/health.h"

#include <stdlib.h>

#include "base/trace.h"
#include "broker/cluster/controllers/controllers.h"
#include "broker/cluster/peers/peers.h"
#include "broker/stream/shard/shard.h"

/* As BrokerBeat.unfit (proto/schema/control.proto). */
enum unfit { UNFIT_NOT, UNFIT_DISK, UNFIT_LOOP, UNFIT_CLOCK };

static uint64_t now(const struct health *h)
{
    return net_now_ms(h->loop);
}

void health_open(struct health *h, uint32_t slow_factor)
{
    slow_init(&h->slow, slow_factor);
}

static enum unfit unfit_for(const struct health *h)
{
    enum slowness slow = slow_is(&h->slow, now(h));
    return slow == SLOW_DISK                        ? UNFIT_DISK
           : slow == SLOW_LOOP                      ? UNFIT_LOOP
           : cluster_clock_is_far(h->clock, now(h)) ? UNFIT_CLOCK
                                                    : UNFIT_NOT;
}

static int64_t offset_ms(const struct health *h)
{
    return cluster_clock_offset_ms(h->clock, now(h), net_wall_ms());
}

static void log_change(struct health *h, enum unfit unfit)
{
    if (unfit == h->logged) {
        return;
    }
    bool is_about_clock = unfit == UNFIT_CLOCK || (unfit == UNFIT_NOT && h->logged == UNFIT_CLOCK);
    h->logged = unfit;
    if (is_about_clock && !h->is_first) {
        return;
    }
    struct slow_figures figures = slow_figures(&h->slow);
    if (unfit == UNFIT_DISK) {
        trace(
            TRACE_WARNING, "health",
            "%s: this disk is slow and others are not: 1 of 100 journal writes takes %u ms or more; "
            "other brokers should lead",
            h->path, figures.sync_us / 1000);
    } else if (unfit == UNFIT_LOOP) {
        trace(TRACE_WARNING, "health",
              "this process is %u ms late and others are not: other brokers should lead",
              figures.stall_us / 1000);
    } else if (unfit == UNFIT_CLOCK && llabs(offset_ms(h)) <= CLUSTER_CLOCK_FAR_MS) {
        trace(TRACE_WARNING, "health",
              "the clock of this machine agrees with the controllers' again: other brokers should "
              "lead until it has done so for %d minutes",
              CLUSTER_CLOCK_HOLD_MS / 60000);
    } else if (unfit == UNFIT_CLOCK) {
        trace(TRACE_ERROR, "health",
              "the clock of this machine is off by %lld ms from the controllers': other brokers "
              "should lead. Set it",
              (long long)offset_ms(h));
    } else {
        trace(TRACE_INFO, "health", "neither slow nor wrong about the time any more: may lead");
    }
}

static uint64_t certificate_end_s(const struct health *h)
{
    const char *file;
    int64_t end_s = net_tls_end_s(h->tls, &file);
    return end_s > 0 ? (uint64_t)end_s : 0;
}

bool health_certificate_expired(const struct health *h)
{
    uint64_t end_s = certificate_end_s(h);
    return end_s != 0 && end_s <= net_wall_ms() / 1000;
}

static void log_certificate(struct health *h)
{
    bool expired = health_certificate_expired(h);
    if (expired && !h->logged_expired && h->is_first) {
        trace(TRACE_ERROR, "health",
              "this broker's certificate has expired: new connections fail, and other brokers "
              "should lead. Make a new certificate (weirctl certificates)");
    }
    h->logged_expired = expired;
}

static void log_space(struct health *h, const struct store_status *disk)
{
    if (disk->full != h->logged_full) {
        trace(disk->full ? TRACE_ERROR : TRACE_INFO, "health",
              "%s: %llu MiB are free, disk-reserve is %llu MiB: %s", h->path,
              (unsigned long long)(disk->free_bytes >> 20),
              (unsigned long long)(disk->reserve_bytes >> 20),
              disk->full ? "puts are refused. Free space on this disk, or lower disk-reserve"
                         : "accepting puts again");
    }
    h->logged_full = disk->full;
    if (disk->out && !h->logged_out) {
        h->logged_out = true;
        trace(TRACE_ERROR, "health", "%s is out of service: check or replace its disk", h->path);
    }
}

void health_look(struct health *h)
{
    struct store_status disk;
    struct slow_figures peers[SLOW_PEERS_MAX];
    size_t count = peers_figures(h->peers, peers, SLOW_PEERS_MAX);
    store_status(h->store, &disk);
    slow_note_stall(&h->slow, peers_take_stall_us(h->peers));
    slow_note_room(&h->slow, now(h), disk.full ? 0 : disk.refusals, disk.journal.released);
    slow_look(&h->slow, now(h), &disk.journal.synced, disk.journal.in_flight_us, peers, count);
    struct slow_figures figures = slow_figures(&h->slow);
    peers_set_figures(h->peers, &figures);
    enum unfit unfit = unfit_for(h);
    Weir__BrokerBeat *beat = &h->orders->beat;
    beat->unfit = unfit;
    beat->sync_us = figures.sync_us;
    beat->stall_us = figures.stall_us;
    beat->clock_offset_ms = offset_ms(h);
    beat->certificate_end_s = certificate_end_s(h);
    log_change(h, unfit);
    log_certificate(h);
    log_space(h, &disk);
}

uint64_t health_append_ms(const struct health *h)
{
    return cluster_clock_clamped_ms(h->clock, now(h), net_wall_ms());
}

uint64_t health_retention_ms(const struct health *h)
{
    uint64_t wall_ms = net_wall_ms();
    uint64_t cluster_ms = cluster_clock_ms(h->clock, now(h), wall_ms);
    return cluster_ms < wall_ms ? cluster_ms : wall_ms;
}

uint64_t health_cluster_ms(const struct health *h)
{
    return cluster_clock_ms(h->clock, now(h), net_wall_ms());
}

void health_metrics(const struct health *h, struct metrics *m)
{
    static const char *const why[] = {"", "slow_disk", "slow_process", "clock"};
    struct slow_figures figures = slow_figures(&h->slow);
    enum unfit unfit = unfit_for(h);
    metrics_one(m, "weir_clock_offset_seconds", METRIC_GAUGE,
                "How far this machine's clock is ahead of cluster time.",
                (double)offset_ms(h) / 1e3);
    metrics_one(m, "weir_sync_p99_seconds", METRIC_GAUGE,
                "p99 latency of recent journal writes; 0: there were none.", figures.sync_us / 1e6);
    metrics_one(m, "weir_loop_late_seconds", METRIC_GAUGE, "Maximum recent event loop delay.",
                figures.stall_us / 1e6);
    metrics_family(m, "weir_unfit_to_lead", METRIC_GAUGE,
                   "1: this broker says that others should lead, because of this.");
    for (uint32_t i = UNFIT_DISK; i <= UNFIT_CLOCK; i++) {
        metrics_put(m, i == unfit ? 1 : 0, "reason", why[i], NULL);
    }
    metrics_put(m, health_certificate_expired(h) ? 1 : 0, "reason", "certificate", NULL);
}
