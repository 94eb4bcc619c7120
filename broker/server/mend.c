#include "broker/server/mend.h"

#include "base/metrics.h"

enum status mend_open(struct mend *mend, const struct scrub_options *options)
{
    const struct repairs_options repairs = {.loop = options->loop,
                                            .shards = options->shards,
                                            .route = options->route,
                                            .peers = options->peers,
                                            .broker = options->broker};
    mend->repairs = repairs_new(&repairs);
    if (mend->repairs == NULL) {
        return STATUS_NO_MEMORY;
    }
    struct scrub_options scrub = *options;
    scrub.repairs = mend->repairs;
    mend->scrub = scrub_new(&scrub);
    if (mend->scrub == NULL) {
        return STATUS_NO_MEMORY;
    }
    repairs_resume(mend->repairs);
    return STATUS_OK;
}

void mend_close(struct mend *mend)
{
    if (mend->scrub != NULL) {
        scrub_close(mend->scrub);
    }
    if (mend->repairs != NULL) {
        repairs_close(mend->repairs);
    }
}

void mend_free(struct mend *mend)
{
    scrub_free(mend->scrub);
    repairs_free(mend->repairs);
}

void mend_report(const struct mend *mend, Weir__BrokerBeat *beat)
{
    struct repair_counters repairs;
    struct scrub_status scrub;
    repairs_counters(mend->repairs, &repairs);
    scrub_status(mend->scrub, &scrub);
    beat->holes = repairs_holes(mend->repairs);
    beat->damage_found = repairs.found;
    beat->damage_repaired = repairs.repaired;
    beat->segments_differ = scrub.differ;
    beat->scrub_passes = scrub.passes;
    beat->scrub_finished_ms = scrub.pass_finished_ms;
    beat->scrub_permille = scrub.permille;
    beat->scrub_late = scrub.late;
}

void mend_metrics(const struct mend *mend, struct metrics *m)
{
    struct repair_counters repairs;
    struct scrub_status scrub;
    repairs_counters(mend->repairs, &repairs);
    scrub_status(mend->scrub, &scrub);
    metrics_one(m, "weir_damage_found_total", METRIC_COUNTER, "Damaged segment ranges detected.",
                (double)repairs.found);
    metrics_one(m, "weir_damage_repaired_total", METRIC_COUNTER,
                "Damaged ranges repaired from other replicas.", (double)repairs.repaired);
    metrics_one(m, "weir_damage_repaired_bytes_total", METRIC_COUNTER,
                "Bytes fetched from other replicas for repairs.", (double)repairs.bytes);
    metrics_one(m, "weir_damaged_replicas", METRIC_GAUGE,
                "Replicas with damage that is known and not repaired yet.",
                repairs_holes(mend->repairs));
    metrics_one(m, "weir_repairs_served_total", METRIC_COUNTER,
                "Ranges sent to other brokers for their repairs.", (double)repairs.served);
    metrics_one(m, "weir_scrub_passes_total", METRIC_COUNTER, "Completed scrubber passes.",
                (double)scrub.passes);
    metrics_one(m, "weir_scrub_progress_ratio", METRIC_GAUGE,
                "Progress of the current scrubber pass.", scrub.permille / 1000.0);
    metrics_one(m, "weir_scrub_bytes_total", METRIC_COUNTER, "Bytes checked by the scrubber.",
                (double)scrub.bytes);
    metrics_one(m, "weir_scrub_late", METRIC_GAUGE,
                "1: a pass takes longer than scrub-period: raise scrub-rate.", scrub.late ? 1 : 0);
    metrics_one(m, "weir_segments_compared_total", METRIC_COUNTER,
                "Whole segments whose hash was compared with another replica's.",
                (double)scrub.compared);
    metrics_one(m, "weir_segments_differ_total", METRIC_COUNTER,
                "Segments that differ from another replica's; must stay 0.", (double)scrub.differ);
}
