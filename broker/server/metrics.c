#include "broker/server/metrics.h"

#include "base/metrics.h"

/* ---- replication ---- */

struct follower_lag {
    uint64_t lag[CONTROLLERS_MAX * 32]; /* by the place of the broker in the image */
    uint64_t third, third_ms, readers;
    uint32_t behind, open, halted, uncertain;
    uint32_t puts, failed_token_files;
};

static void look_at(const struct measured *of, const struct shard *shard, struct follower_lag *all)
{
    struct shard_lack lack;
    all->puts += shard->put_count;
    all->readers += shard->reader_count;
    all->failed_token_files += shard_token_file_has_failed(shard) ? 1 : 0;
    all->halted += shard->role == REPLICA_HALTED ? 1 : 0;
    if (shard->role != REPLICA_LEADING) {
        return;
    }
    shard_lack(shard, &lack);
    all->open += shard->open ? 1 : 0;
    all->behind += lack.behind > 0 ? 1 : 0;
    all->third = lack.behind > all->third ? lack.behind : all->third;
    all->third_ms = lack.lag_ms > all->third_ms ? lack.lag_ms : all->third_ms;
    for (uint32_t i = 0; i < route_broker_count(of->route); i++) {
        for (uint32_t v = 0; v < lack.count; v++) {
            if (i < sizeof(all->lag) / sizeof(all->lag[0]) &&
                route_broker_at(of->route, i)->id == lack.voters[v].broker &&
                lack.lag[v] > all->lag[i]) {
                all->lag[i] = lack.lag[v];
            }
        }
    }
}

static void write_replication(const struct measured *of, struct metrics *m)
{
    struct follower_lag all = {0};
    uint32_t leading = 0, held = shards_count(of->shards, &leading);
    for (struct shard *shard = shards_next(of->shards, NULL); shard != NULL;
         shard = shards_next(of->shards, shard)) {
        look_at(of, shard, &all);
    }
    metrics_one(m, "weir_replicas", METRIC_GAUGE, "Replicas of shards here.", held);
    metrics_one(m, "weir_leaderships", METRIC_GAUGE, "Shards that this broker leads.", leading);
    metrics_one(m, "weir_open_leaderships", METRIC_GAUGE, "Shards led here that accept records.",
                all.open);
    metrics_one(m, "weir_under_replicated_shards", METRIC_GAUGE,
                "Shards led here with a replica that is down or more than a second behind.",
                peers_lacking(of->peers));
    metrics_one(m, "weir_third_copy_behind_shards", METRIC_GAUGE,
                "Shards led here that have committed records of which there are two copies.",
                all.behind);
    metrics_one(m, "weir_third_copy_lag_records", METRIC_GAUGE,
                "Committed records missing on the slowest replica; maximum over shards led here.",
                (double)all.third);
    metrics_one(m, "weir_third_copy_lag_seconds", METRIC_GAUGE,
                "Age of the oldest commit not yet on all replicas; maximum over shards led here.",
                (double)all.third_ms / 1000);
    metrics_one(m, "weir_acked_with_two_copies_total", METRIC_COUNTER,
                "Records that were acknowledged before the last of their replicas had them.",
                (double)shards_two_copies(of->shards));
    metrics_family(m, "weir_replication_lag_records", METRIC_GAUGE,
                   "Maximum follower lag of shards led here, in records.");
    for (uint32_t i = 0; i < route_broker_count(of->route); i++) {
        const struct route_broker *broker = route_broker_at(of->route, i);
        if (broker->id != of->broker && i < sizeof(all.lag) / sizeof(all.lag[0])) {
            metrics_put(m, (double)all.lag[i], "follower", broker->name, NULL);
        }
    }
    metrics_one(m, "weir_halted_replicas", METRIC_GAUGE,
                "Replicas halted because their log is damaged.", all.halted);
    metrics_one(m, "weir_failed_token_files", METRIC_GAUGE,
                "Replicas whose temporary file of call tokens has failed in the last ten minutes.",
                all.failed_token_files);
    metrics_one(m, "weir_puts_waiting", METRIC_GAUGE,
                "Puts that wait for their commit, or for their last copy.", all.puts);
    metrics_one(m, "weir_readers_waiting", METRIC_GAUGE, "Reads that wait for a record.",
                (double)all.readers);
    metrics_one(m, "weir_append_backlog_bytes", METRIC_GAUGE,
                "Appends of leaders that wait for room in the journal here.",
                (double)peers_backlog_bytes(of->peers));
}

/* ---- disk ---- */

static void write_disk(const struct measured *of, struct metrics *m)
{
    struct store_status disk;
    store_status(of->store, &disk);
    metrics_one(m, "weir_disk_out", METRIC_GAUGE,
                "1: a disk write failed; writes are disabled until a restart.",
                shards_are_out(of->shards) || of->has_unusable_disk ? 1 : 0);
    metrics_one(m, "weir_disk_full", METRIC_GAUGE,
                "1: free space is below the reserve, and puts are rejected.", disk.full ? 1 : 0);
    metrics_one(m, "weir_disk_free_bytes", METRIC_GAUGE, "Free space of the data directory.",
                (double)disk.free_bytes);
    metrics_one(m, "weir_disk_reserve_bytes", METRIC_GAUGE,
                "Free space below which puts are rejected.", (double)disk.reserve_bytes);
    metrics_family(m, "weir_journal_sync_seconds", METRIC_HISTOGRAM,
                   "From the beginning of a journal write to its being durable.");
    metrics_put_histogram(m, &disk.journal.synced, NULL);
    metrics_one(m, "weir_journal_written_bytes_total", METRIC_COUNTER,
                "Bytes written to the journal.", (double)disk.journal.bytes_written);
    metrics_one(m, "weir_journal_files", METRIC_GAUGE, "Journal files.", disk.journal.files);
    metrics_one(m, "weir_journal_files_free", METRIC_GAUGE, "Journal files available for reuse.",
                disk.journal.files_free);
    metrics_one(m, "weir_journal_state_bytes", METRIC_GAUGE,
                "The state of all shards, with which every journal file begins.",
                (double)disk.journal.state_bytes);
    metrics_one(m, "weir_journal_unapplied_bytes", METRIC_GAUGE,
                "In the journal and not yet in segments.", (double)disk.unapplied_bytes);
    const Weir__BrokerBeat *beat = of->beat;
    metrics_one(m, "weir_unlisted_replicas", METRIC_GAUGE,
                "Replicas on the disk that the metadata do not list.", beat->unlisted);
    metrics_one(m, "weir_quarantined_replicas", METRIC_GAUGE, "Things in quarantine.",
                beat->quarantined);
    metrics_one(m, "weir_reclaimed_replicas", METRIC_GAUGE,
                "Quarantined replicas that are assigned to this broker again.", beat->reclaimed);
}

/* ---- the rest ---- */

static void write_links(const struct measured *of, struct metrics *m)
{
    metrics_one(m, "weir_registered", METRIC_GAUGE,
                "1: it has a session with the active controller.",
                controllers_session(of->controllers) != NULL ? 1 : 0);
    metrics_one(m, "weir_watching", METRIC_GAUGE,
                "1: a controller sends it every change of the metadata.",
                controllers_is_watching(of->controllers) ? 1 : 0);
    metrics_one(m, "weir_watch_version", METRIC_GAUGE, "Metadata version of this process.",
                (double)route_version(of->route));
    metrics_family(m, "weir_peer_heard", METRIC_GAUGE,
                   "1: that broker answered a ping within the last second.");
    for (uint32_t i = 0; i < route_broker_count(of->route); i++) {
        const struct route_broker *broker = route_broker_at(of->route, i);
        if (broker->id != of->broker) {
            metrics_put(m, peers_is_heard(of->peers, broker->id) ? 1 : 0, "peer", broker->name,
                        NULL);
        }
    }
}

void measured_write_commits(const struct api *api, struct metrics *m)
{
    struct api_stats stats;
    api_stats(api, &stats);
    metrics_family(m, "weir_commit_seconds", METRIC_HISTOGRAM,
                   "From a put's coming to its being on a majority of disks.");
    metrics_put_histogram(m, &stats.committed, NULL);
}

static void write_api(const struct measured *of, struct metrics *m)
{
    struct api_stats stats;
    api_stats(of->api, &stats);
    measured_write_commits(of->api, m);
    metrics_one(m, "weir_put_received_bytes_total", METRIC_COUNTER,
                "Bytes of batches in puts, including rejected and repeated ones.",
                (double)stats.put_bytes);
    metrics_one(m, "weir_put_saved_bytes_total", METRIC_COUNTER,
                "Of those, the bytes that brokers saved by compressing the batches.",
                (double)stats.put_saved_bytes);
    metrics_one(m, "weir_referred_reads_total", METRIC_COUNTER,
                "Reads that a leader referred to this broker's own replica, and that it served.",
                (double)stats.referred_reads);
    metrics_one(m, "weir_puts_delayed_total", METRIC_COUNTER,
                "Puts that had to wait for room in the journal.", (double)stats.puts_delayed);
    metrics_one(m, "weir_segment_reads", METRIC_GAUGE, "Segment reads in progress.", stats.reading);
    metrics_one(m, "weir_segment_reads_queued", METRIC_GAUGE, "Segment reads waiting to start.",
                stats.reads_queued);
    metrics_one(m, "weir_subscriptions", METRIC_GAUGE, "Native clients' subscriptions.",
                stats.subscriptions);
    metrics_one(m, "weir_archive_reads_total", METRIC_COUNTER,
                "Reads and seeks that needed the archive.", (double)stats.archive_reads);
    metrics_one(m, "weir_archive_read_failures_total", METRIC_COUNTER,
                "Reads and seeks that the archive could not serve.",
                (double)stats.archive_failures);
    metrics_one(m, "weir_archive_attached_workers", METRIC_GAUGE,
                "Archive workers that this broker can ask for old records.", stats.archive_workers);
    const struct shard_counters *all = &of->counts->all;
    metrics_one(m, "weir_in_bytes_total", METRIC_COUNTER,
                "Data and keys of records put into shards led here.", (double)all->in_bytes);
    metrics_one(m, "weir_in_records_total", METRIC_COUNTER, "Records put into shards led here.",
                (double)all->in_records);
    metrics_one(m, "weir_out_bytes_total", METRIC_COUNTER, "Data and keys of records read here.",
                (double)all->out_bytes);
    metrics_one(m, "weir_out_records_total", METRIC_COUNTER, "Records read here.",
                (double)all->out_records);
}

void measured_write(const struct measured *of, struct metrics *m)
{
    if (of->controllers != NULL) {
        write_links(of, m);
    }
    write_replication(of, m);
    write_disk(of, m);
    mend_metrics(of->mend, m);
    health_metrics(of->health, m);
    write_api(of, m);
    counts_metrics(of->counts, of->api, m);
}
