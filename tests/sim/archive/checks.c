#include "tests/sim/archive/world.h"

typedef unsigned long long hex;

static bool is_ancestor(const struct batch *batch, const struct batch *of)
{
    while (of != NULL && of != batch) {
        of = of->before;
    }
    return of != NULL;
}

/* ---- uploads ---- */

static void check_batches(const char *name, struct bytes bytes, uint64_t begin, uint64_t end)
{
    const struct batch *last = NULL;
    for (struct batch_header h; begin < end; begin = batch_end(&h)) {
        CHECK(batch_decode(bytes, &h) == STATUS_OK);
        const struct batch *batch = batch_at(h.shard, batch_end(&h), h.header_crc);
        if (batch == NULL || batch->commit_ms == 0) {
            fail("A1: %s has offset %llx, which is not committed", name, (hex)h.base_offset);
        }
        if (h.base_offset != begin || (last != NULL && batch->before != last)) {
            fail("A2: the chain of %s breaks at offset %llx", name, (hex)begin);
        }
        if (h.shard != shard_id(0) && !world.was_seal_archived && !world.has_ledgers) {
            fail("A6: %s has a child's batch before its parent's SEAL is archived", name);
        }
        last = batch;
        bytes = bytes_of(bytes.data + batch_bytes(&h), bytes.size - batch_bytes(&h));
    }
}

void check_upload(const char *name, struct bytes body)
{
    enum archive_kind kind;
    struct archive_object object;
    for (uint32_t shard = 0; shard < SHARDS; shard++) {
        if (archive_name_parse(name, shard_id(shard), &kind, &object) && kind == ARCHIVE_PIECE) {
            check_batches(name, body, object.begin, object.end);
        }
    }
    AUTO(buf_release) struct buf directory = {0};
    CHECK(strstr(name, "/packs/") == NULL ||
          archive_directory_decode(body, &directory) == STATUS_OK);
    const struct archive_fragment *all = (const void *)directory.data;
    for (size_t i = 0; i < directory.size / sizeof(*all); i++) {
        check_batches(name, bytes_of(body.data + all[i].place, all[i].bytes), all[i].begin,
                      all[i].bytes > 0 ? all[i].end : all[i].begin);
    }
}

/* Whether the store has a head that was written with this page, and that a restore would adopt. */
static bool has_head_beyond_tip(uint32_t shard, const struct archive_object *page)
{
    IDMAP_FOR_EACH (node, &world.objects) {
        const struct object *object = CONTAINER_OF(node, struct object, by_name);
        enum archive_kind kind;
        struct archive_object head;
        if (object->is_there &&
            archive_name_parse(object->name.text, shard_id(shard), &kind, &head) &&
            kind == ARCHIVE_HEAD && head.line == page->line && head.lease == page->lease &&
            head.attempt == page->attempt && head.end > world.cluster.rows[shard].tip.end) {
            return true;
        }
    }
    return false;
}

void check_deletion(const char *name)
{
    enum archive_kind kind;
    struct archive_object page;
    for (uint32_t shard = 0; shard < SHARDS; shard++) {
        if (archive_name_parse(name, shard_id(shard), &kind, &page) && kind == ARCHIVE_PAGE &&
            world.cluster.rows[shard].state == ARCHIVE_ACTIVE &&
            page.end > world.highest_first[shard] && has_head_beyond_tip(shard, &page)) {
            fail("A18: %s is deleted, although a restore may adopt its head", name);
        }
    }
}

void check_row(const struct archive_row *before, const struct archive_row *after)
{
    uint32_t shard = (uint32_t)after->shard;
    const struct log *log = &world.logs[shard];
    const struct batch *tip = batch_at(after->shard, after->tip.end, after->tip.crc);
    if (after->tip.end < before->tip.end) {
        fail("A4: the archive of shard %u has gone back to %llx", shard, (hex)after->tip.end);
    }
    if (after->state == ARCHIVE_ACTIVE && after->chain_ms != 0 &&
        !is_ancestor(tip, log->batches[log->commit])) {
        fail("log and archive of shard %u have forked below %llx", shard, (hex)after->tip.end);
    }
    world.highest_first[shard] = max_u64(world.highest_first[shard], after->first.offset);
    world.was_seal_archived |= after->tip.is_sealed;
    seen[SEEN_DEEP_TREE] += after->tip.pieces - after->first.pieces >
                            UINT64_C(1) * ARCHIVE_NODE_ENTRIES * (ARCHIVE_NODE_ENTRIES + 1);
}

/* ---- restores ---- */

void check_promise(uint32_t shard, uint64_t safe_ms)
{
    const struct log *log = &world.logs[shard];
    const struct batch *batch = log->is_up ? log->batches[log->commit] : NULL;
    world.safe_ms[shard] = max_u64(world.safe_ms[shard], safe_ms);
    /* A pack may end at a batch of a clock that is ahead. The point at which a log begins is no batch. */
    while (batch != NULL &&
           (batch->commit_ms >= safe_ms || batch->h.append_ms > safe_ms || batch->before == NULL)) {
        batch = batch->before;
    }
    if (batch != NULL && !is_ancestor(batch, world.promised[shard])) {
        world.promised[shard] = batch;
    }
}

void check_restored(const struct archive_row *row, const struct batch *tip)
{
    const struct batch *promised = world.promised[(uint32_t)row->shard];
    cuts_check_restored(row, tip);
    if (promised != NULL && !world.has_losses && !is_expired(promised) &&
        !is_ancestor(promised, tip)) {
        fail("the restore of shard %u ends at %llx, but %llx was reported as safe",
             (uint32_t)row->shard, (hex)row->tip.end, (hex)batch_end(&promised->h));
    }
    if (row->shard == shard_id(0) && !world.has_losses && world.was_seal_archived &&
        !row->tip.is_sealed && !is_expired(world.logs[0].batches[world.logs[0].commit])) {
        fail("A6: the parent is restored without its SEAL");
    }
    world.promised[(uint32_t)row->shard] = NULL;
    world.restored_end[(uint32_t)row->shard] = row->tip.end;
}

/* ---- reading ---- */

static bool may_be_lost(uint64_t shard, uint64_t begin, uint64_t end)
{
    return shard == world.damaged_shard && begin >= world.damaged_begin && end <= world.damaged_end;
}

static void check_returned(const struct archive_row *row, uint64_t offset, struct bytes bytes)
{
    const struct log *log = &world.logs[(uint32_t)row->shard];
    CHECK(bytes.size > 0);
    for (struct batch_header h; bytes.size > 0; offset = batch_end(&h)) {
        uint32_t at = log_find(log, offset);
        CHECK(batch_decode(bytes, &h) == STATUS_OK);
        bool is_true =
            at <= log->commit && memcmp(log->batches[at]->bytes, bytes.data, batch_bytes(&h)) == 0;
        bool is_given_up =
            h.control_type == BATCH_LINEAGE && may_be_lost(row->shard, offset, batch_end(&h));
        /* A stale row still names a LINEAGE whose piece has expired, and the read makes one up. */
        bool is_same_lineage = at <= log->commit && h.control_type == BATCH_LINEAGE &&
                               log->batches[at]->h.control_type == BATCH_LINEAGE &&
                               batch_end(&h) == batch_end(&log->batches[at]->h) &&
                               is_expired(log->batches[at]);
        if (!is_true && !is_given_up && !is_same_lineage) {
            fail("offset %llx of shard %u is read with another content", (hex)offset,
                 (uint32_t)row->shard);
        }
        bytes = bytes_of(bytes.data + batch_bytes(&h), bytes.size - batch_bytes(&h));
    }
    seen[SEEN_READ]++;
}

/* Fails unless the read gives the right batches or an error that readers retry. */
static enum status read_at(struct archive_job *job, struct archive_reading *reading)
{
    const struct log *log = &world.logs[(uint32_t)job->row.shard];
    const struct batch *wanted = log->batches[log_find(log, reading->offset)];
    uint64_t offset = reading->offset;
    AUTO(buf_release) struct buf out = {0};
    enum status status = archive_read(job, reading, &out);
    if (status == STATUS_OK) {
        check_returned(&job->row, offset, buf_bytes(&out));
    } else if (status == STATUS_EXPIRED && !is_expired(wanted)) {
        fail("A14: offset %llx of shard %u is within its retention, and is said to have expired",
             (hex)offset, (uint32_t)job->row.shard);
    } else if (status == STATUS_CORRUPT && (job->io->context != NULL || world.is_quiet)) {
        archive_report(job, reading->damage);
    }
    return status;
}

/* By create time, by ordinal or by arrival. *wanted becomes the first batch that has as much. */
static struct archive_reading seek_for(const struct batch **wanted, uint32_t kind)
{
    const struct batch_header *h = &(*wanted)->h;
    if (h->ordinals > 0 && kind == 0 && h->created_max_ms > (*wanted)->before->h.created_max_ms) {
        return (struct archive_reading){.created_max_ms = h->created_max_ms};
    }
    if (h->ordinals > 0 && kind <= 1) {
        return (struct archive_reading){.ordinal_end = batch_ordinal_begin(h) + 1,
                                        .epoch = h->epoch};
    }
    while ((*wanted)->before->h.append_ms == h->append_ms) {
        *wanted = (*wanted)->before;
    }
    return (struct archive_reading){.time_ms = h->append_ms};
}

static void check_seek(struct archive_job *job, const struct log *log, uint32_t at)
{
    const struct batch *wanted = log->batches[at];
    struct archive_reading reading = seek_for(&wanted, at % 3);
    reading.next = batch_end(&log->batches[log->start]->h);
    AUTO(buf_release) struct buf out = {0};
    if (archive_must_seek(reading.next, false) && archive_read(job, &reading, &out) != STATUS_OK) {
        return;
    }
    bool is_early = reading.next < wanted->h.base_offset && job->row.shard != world.damaged_shard;
    /* A LINEAGE has no records, so a seek may pass one whose time is lost. */
    uint64_t latest = wanted->h.base_offset;
    if (wanted->h.control_type == BATCH_LINEAGE &&
        may_be_lost(job->row.shard, latest, batch_end(&wanted->h))) {
        latest = batch_end(&wanted->h);
    }
    if (is_early || (reading.next > latest && !is_expired(wanted))) {
        fail("A13: the time or ordinal of offset %llx of shard %u is found at %llx",
             (hex)wanted->h.base_offset, (uint32_t)job->row.shard, (hex)reading.next);
    }
}

void check_read(struct archive_job *job)
{
    const struct log *log = &world.logs[(uint32_t)job->row.shard];
    if (world.has_losses || !log->is_up || log->start == 0 || job->row.state == ARCHIVE_DROPPED) {
        return;
    }
    uint32_t at = (uint32_t)rng_between(&world.rng, 1, log->start);
    struct archive_reading reading = {.offset = batch_end(&log->batches[at]->h) - 1,
                                      .max_bytes = (uint32_t)rng_between(&world.rng, 1, 1000)};
    if (once_in(2)) {
        check_seek(job, log, at);
    } else {
        (void)read_at(job, &reading);
    }
}

static void check_range(const struct archive_row *row, bool allows_damage)
{
    uint32_t shard = (uint32_t)row->shard;
    const struct log *log = &world.logs[shard];
    struct archive_io io;
    io_connect(&io, NULL);
    struct archive_job job = {
        .io = &io, .view = view_of(&world.cluster, world.now_ms), .row = *row};
    uint64_t offset = max_u64(row->first.offset, world.highest_first[shard]);
    while (offset < row->tip.end) {
        struct archive_reading reading = {.offset = offset, .max_bytes = ARCHIVE_BLOCK_BYTES};
        enum status status = read_at(&job, &reading);
        /* A22: a restored row keeps its swept head if all later ones have only expired records. */
        bool is_swept = archive_row_range(row, ARCHIVE_DAMAGED, offset) != NULL &&
                        world.cluster.old_line_count > 0 && row->head.line != world.cluster.line &&
                        is_expired(log->batches[log_find(log, row->tip.end - 1)]);
        if (status != STATUS_OK && !allows_damage && !is_swept) {
            fail("offset %llx of shard %u cannot be read: %s", (hex)offset, shard, job.error.text);
        }
        offset = status == STATUS_OK ? reading.next : max_u64(offset + 1, reading.damage.end);
    }
    if (row->first.offset > batch_end(&log->batches[0]->h) &&
        !is_expired(log->batches[log_find(log, row->first.offset - 1)])) {
        fail("A16: shard %u has given up records within their retention", shard);
    }
}

void check_shard(uint32_t shard)
{
    const struct archive_row *row = &world.cluster.rows[shard];
    const struct log *log = &world.logs[shard];
    if (row->state != ARCHIVE_ACTIVE || world.has_losses) {
        return;
    }
    const struct batch *start = log->batches[log->start];
    if (log->start > 0 && batch_end(&start->h) > row->tip.end && !is_expired(start)) {
        fail("A7: offset %llx of shard %u is neither in its log nor in its archive",
             (hex)start->h.base_offset, shard);
    }
    const struct batch *tip = batch_at(row->shard, row->tip.end, row->tip.crc);
    if (tip != NULL && row->head.end == row->tip.end &&
        tip->h.ordinal_end != row->tip.ordinal_end) {
        fail("the archive of shard %u ends with the wrong ordinal", shard);
    }
    const struct batch *first = log->batches[log_find(log, row->first.offset)];
    if (row->first.offset < row->tip.end && row->first.ordinal > batch_ordinal_begin(&first->h)) {
        fail("the archive of shard %u has records below its first ordinal", shard);
    }
    check_row(row, row);
    check_range(row, row->shard == world.damaged_shard);
}

/* ---- the end ---- */

/* Of the objects of a shard: a head, and one piece for each that the row counts. */
static void check_garbage(uint32_t shard)
{
    const struct archive_row *row = &world.cluster.rows[shard];
    uint64_t counts[ARCHIVE_HEAD + 1] = {0};
    IDMAP_FOR_EACH (node, &world.objects) {
        const struct object *object = CONTAINER_OF(node, struct object, by_name);
        struct archive_object name;
        enum archive_kind kind;
        if (object->is_there &&
            archive_name_parse(object->name.text, shard_id(shard), &kind, &name) &&
            controllers_know_line(name.line) &&
            (row->shard != world.damaged_shard || name.end <= world.damaged_begin ||
             name.begin >= world.damaged_end || row->state == 0) &&
            (row->state == 0 || name.end <= row->tip.end)) {
            counts[kind]++;
        }
    }
    if (counts[ARCHIVE_HEAD] > (row->state != 0) ||
        counts[ARCHIVE_PIECE] > row->tip.pieces - row->first.pieces ||
        (row->state == 0 && counts[ARCHIVE_PAGE] > 0)) {
        fail("A18: shard %u has garbage: %llu pieces, %llu pages and %llu heads", shard,
             (hex)counts[ARCHIVE_PIECE], (hex)counts[ARCHIVE_PAGE], (hex)counts[ARCHIVE_HEAD]);
    }
}

void check_settled(void)
{
    for (uint32_t shard = 0; shard < world.cluster.shard_count; shard++) {
        const struct archive_row *row = &world.cluster.rows[shard];
        const struct log *log = &world.logs[shard];
        check_garbage(shard);
        if (row->state == 0) {
            continue;
        }
        if (row->state != ARCHIVE_ACTIVE ||
            row->tip.end != batch_end(&log->batches[log->commit]->h)) {
            fail("shard %u stays in state %u at offset %llx", shard, row->state, (hex)row->tip.end);
        }
        for (const struct archive_range *range = row->ranges;
             range < row->ranges + row->range_count; range++) {
            if (range->kind != ARCHIVE_LINEAGE &&
                (range->kind != ARCHIVE_LOST ||
                 !may_be_lost(row->shard, range->begin, range->end))) {
                fail("shard %u keeps a range of kind %u from %llx to %llx", shard, range->kind,
                     (hex)range->begin, (hex)range->end);
            }
        }
        check_range(row, false);
    }
}
