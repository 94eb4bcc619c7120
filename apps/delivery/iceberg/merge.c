/* Merges manifests in tiers: those of 1 to 9 files, of 10 to 99, and so on. Ten of a tier become one of
 * a higher tier, so an entry is copied only a few times before its manifest is large enough to stay. */
#include "apps/delivery/iceberg/manifest.h"
#include "apps/delivery/iceberg/value.h"
#include "base/cleanup.h"

enum {
    MERGE_FACTOR = 10,
    MERGE_TIERS = 5,
    MERGE_BYTES_MAX = MERGE_FACTOR * LARGE_MANIFEST_BYTES,
};

static int64_t live_files(const struct iceberg_manifest *m)
{
    return m->files[ICEBERG_ADDED] + m->files[ICEBERG_EXISTING];
}

/* -1: it stays as it is. */
static int tier_of(const struct iceberg_layout *layout, const struct iceberg_snapshot *snapshot,
                   const struct iceberg_manifest *m)
{
    if (!manifest_has_tag(layout, m) || m->bytes >= LARGE_MANIFEST_BYTES ||
        m->snapshot_id == snapshot->id) {
        return -1;
    }
    int tier = 0;
    for (int64_t files = live_files(m); files >= MERGE_FACTOR; files /= MERGE_FACTOR) {
        tier++;
    }
    return tier;
}

void manifest_merge_ranges(struct manifest_draft *draft, const struct iceberg_manifest *m)
{
    const struct partition_spec *spec = &draft->layout->spec;
    draft->lacks_ranges |= m->range_count != spec->count;
    for (size_t i = 0; !draft->lacks_ranges && i < spec->count; i++) {
        const struct iceberg_range *from = &m->ranges[i];
        struct iceberg_range *to = &draft->ranges[i];
        to->has_null |= from->has_null;
        to->has_nan |= from->has_nan;
        if (from->lower.data != NULL) {
            value_widen(&spec->fields[i].result, from->lower, to);
            value_widen(&spec->fields[i].result, from->upper, to);
        }
    }
}

/* What the entry inherited is written out: its sequence number decides which deletions apply. */
void manifest_copy_entry(struct manifest_draft *draft, const struct iceberg_manifest *from,
                         const struct avro_value *entry, bool is_removed)
{
    struct avro_encoder *to = &draft->avro.records;
    struct iceberg_manifest *listed = &draft->listed;
    const struct avro_value *file = avro_field(entry, ENTRY_FILE);
    int64_t sequence = avro_number(entry, ENTRY_SEQUENCE, from->sequence_number);
    enum iceberg_entry_status status = is_removed ? ICEBERG_DELETED : ICEBERG_EXISTING;
    const int64_t numbers[] = {
        is_removed ? listed->snapshot_id : avro_number(entry, ENTRY_SNAPSHOT, from->snapshot_id),
        sequence, avro_number(entry, ENTRY_FILE_SEQUENCE, from->sequence_number)};
    avro_put_long(to, status);
    for (size_t i = 0; i < sizeof(numbers) / sizeof(numbers[0]); i++) {
        avro_put_long(to, 1);
        avro_put_long(to, numbers[i]);
    }
    avro_put_raw(to, file->encoded);
    avro_writer_count(&draft->avro, 1);
    listed->files[status]++;
    listed->rows[status] += (uint32_t)avro_number(file, FILE_ROWS, 0);
    if (!is_removed && sequence < listed->min_sequence_number) {
        listed->min_sequence_number = sequence;
    }
}

/* *out_is_copied stays false for another writer's manifest whose name has the tag by chance. */
static enum status copy_manifest(struct manifest_draft *draft, const struct iceberg_manifest *m,
                                 bool *out_is_copied, struct error *error)
{
    AUTO(buf_release) struct buf file = {0};
    AUTO(avro_reader_release) struct avro_reader reader = {0};
    struct avro_value entry;
    int64_t left = live_files(m);
    enum status status = draft->io->get(draft->io->context, m->uri, &file, error);
    if (status != STATUS_OK) {
        return status;
    }
    status = avro_reader_open(&reader, buf_bytes(&file));
    if (status == STATUS_OK && !bytes_equal(reader.schema, draft->layout->entry_schema)) {
        return STATUS_OK;
    }
    while (status == STATUS_OK && (status = avro_reader_next(&reader, &entry)) == STATUS_OK) {
        manifest_copy_entry(draft, m, &entry, false);
        status = --left < 0 ? STATUS_CORRUPT : STATUS_OK;
    }
    if (status != STATUS_NOT_FOUND || left > 0) {
        return manifest_unreadable(status == STATUS_NOT_FOUND ? STATUS_CORRUPT : status, m->uri,
                                   &reader, error);
    }
    manifest_merge_ranges(draft, m);
    *out_is_copied = true;
    return STATUS_OK;
}

static enum status merge_tier(struct iceberg_list *list, struct manifest_draft *draft,
                              const struct iceberg_snapshot *snapshot, int tier,
                              struct error *error)
{
    size_t members = 0, kept = 0;
    int64_t bytes = 0;
    for (size_t i = 0; i < list->count; i++) {
        members += tier_of(draft->layout, snapshot, &list->manifests[i]) == tier;
    }
    if (members < MERGE_FACTOR) {
        return STATUS_OK;
    }
    manifest_begin(draft, snapshot);
    enum status status = STATUS_OK;
    for (size_t i = 0; i < list->count && status == STATUS_OK; i++) {
        const struct iceberg_manifest m = list->manifests[i];
        bool is_copied = false;
        if (bytes < MERGE_BYTES_MAX && tier_of(draft->layout, snapshot, &m) == tier) {
            status = copy_manifest(draft, &m, &is_copied, error);
            bytes += m.bytes;
        }
        if (!is_copied) {
            list->manifests[kept++] = m;
        }
    }
    list->count = kept;
    return status == STATUS_OK && live_files(&draft->listed) > 0
               ? manifest_finish(draft, list, error)
               : status;
}

/* A compaction leaves manifests that only record what it removed. Later snapshots do not need them. */
static void drop_empty_manifests(struct iceberg_list *list, const struct iceberg_snapshot *snapshot)
{
    size_t kept = 0;
    for (size_t i = 0; i < list->count; i++) {
        const struct iceberg_manifest m = list->manifests[i];
        if (live_files(&m) > 0 || m.files[ICEBERG_DELETED] == 0 || m.snapshot_id == snapshot->id) {
            list->manifests[kept++] = m;
        }
    }
    list->count = kept;
}

enum status iceberg_list_merge(struct iceberg_list *list, const struct iceberg_writer *writer,
                               const struct iceberg_snapshot *snapshot, const struct iceberg_io *io,
                               struct error *error)
{
    enum status status = STATUS_OK;
    drop_empty_manifests(list, snapshot);
    for (size_t i = 0; i < (writer->keys.count > 0 ? ICEBERG_CONTENTS : 1); i++) {
        /* Downwards, so that no manifest is written and replaced at once. */
        for (int tier = MERGE_TIERS - 1; tier >= 0 && status == STATUS_OK; tier--) {
            AUTO(manifest_draft_release)
            struct manifest_draft draft = {.writer = writer, .layout = &writer->of[i], .io = io};
            status = merge_tier(list, &draft, snapshot, tier, error);
        }
    }
    return iceberg_result(status, error);
}
