/* The store removes, damages, withholds or rolls back any subset of its objects. The cluster then
 * repairs its archive, or is lost too and restored. Every batch with a sound copy must be readable,
 * and every other in a reported range: also after a skip, after sweeps, and when withheld objects are
 * back (A28 to A30). */
#include "tests/sim/archive/world.h"

typedef unsigned long long hex;

/* The logs as they were before the losses. */
static struct log logs[SHARDS];
static uint64_t oldest_ms;    /* of the records that had not expired */
static bool was_full[SHARDS]; /* so its ranges may be wider than its losses */

static bool is_a(const struct object *object, const char *kind)
{
    return strstr(object->name.text, kind) != NULL;
}

/* ---- the losses ---- */

static void roll_back(uint64_t time_ms)
{
    note("the store is rolled back to %llu", (hex)time_ms);
    bool is_partial = once_in(2);
    IDMAP_FOR_EACH (node, &world.objects) {
        struct object *object = CONTAINER_OF(node, struct object, by_name);
        if (object->put_ms != 0 && (!is_partial || once_in(2))) {
            object->is_there =
                object->put_ms <= time_ms && (object->is_there || object->deleted_ms > time_ms);
        }
    }
}

static void damage(const char *kind)
{
    static const uint32_t all_odds[] = {0, 1, 2, 3, 10};
    uint32_t odds = all_odds[rng_below(&world.rng, sizeof(all_odds) / sizeof(all_odds[0]))];
    IDMAP_FOR_EACH (node, &world.objects) {
        struct object *object = CONTAINER_OF(node, struct object, by_name);
        if (object->is_there && is_a(object, kind) && once_in(odds)) {
            uint64_t how = is_a(object, "/state/") ? 0 : rng_below(&world.rng, 4);
            object->is_there = how != 0;
            object->is_flipped = how == 1;
            object->is_cut = how == 2;
            object->is_withheld = how == 3;
            note("%s is %s", object->name.text,
                 (const char *[]){"removed", "flipped", "cut", "withheld"}[how]);
        }
    }
}

/* Only the names of pieces then tell where a shard ended, which random damage rarely brings about. */
static void withhold_newest(void)
{
    note("the newest pieces are withheld, and their heads and packs removed");
    IDMAP_FOR_EACH (node, &world.objects) {
        struct object *object = CONTAINER_OF(node, struct object, by_name);
        if (object->is_there && object->put_ms + KEEP_MS > world.now_ms &&
            !is_a(object, "/state/") && !is_a(object, "/cuts/")) {
            object->is_there = object->is_withheld = is_a(object, ".piece");
        }
    }
}

/* Only the packs that were replaced then have the newest batches. */
static void empty_joined(void)
{
    note("the joined packs are emptied, and the newest pieces and heads removed");
    IDMAP_FOR_EACH (node, &world.objects) {
        struct object *object = CONTAINER_OF(node, struct object, by_name);
        if (is_a(object, "/joined/")) {
            object->is_cut = object->is_emptied = true;
        } else if (object->put_ms + KEEP_MS > world.now_ms &&
                   (is_a(object, ".piece") || is_a(object, ".head"))) {
            object->is_there = false;
        }
    }
}

/* ---- what has survived ---- */

static void note_copies(const struct object *object)
{
    const struct buf *body = &object->body;
    if (body->size == 0) { /* a cut */
        return;
    }
    uint64_t weak = store_weak_byte(object);
    struct batch_header h;
    for (size_t at = is_a(object, "/packs/") ? archive_directory_bytes(get_u32(body->data)) : 0;
         batch_decode(bytes_of(body->data + at, body->size - at), &h) == STATUS_OK;
         at += batch_bytes(&h)) {
        struct batch *batch = batch_at(h.shard, batch_end(&h), h.header_crc);
        bool is_hit =
            weak < at + batch_bytes(&h) && (object->is_cut || (object->is_flipped && weak >= at));
        bool is_cut_off = world.cut_ms != 0 && h.append_ms > world.cut_ms;
        if (!is_hit && !is_cut_off && batch->survival != SOUND_COPY) {
            batch->survival = object->is_withheld ? WITHHELD_COPY : SOUND_COPY;
        }
    }
}

static void note_survivors(void)
{
    IDMAP_FOR_EACH (node, &world.objects) {
        const struct object *object = CONTAINER_OF(node, struct object, by_name);
        if (object->is_there && !object->is_passed_over &&
            controllers_know_line(archive_name_line(object->name.text))) {
            note_copies(object);
        }
    }
    for (const struct log *log = world.logs; log < world.logs + SHARDS; log++) {
        for (uint32_t at = log_start_of(log, SLOW_FOLLOWER) + 1; log->is_up && at <= log->commit;
             at++) {
            log->batches[at]->survival = SOUND_COPY;
        }
    }
}

static void give_back(const char *kind)
{
    IDMAP_FOR_EACH (node, &world.objects) {
        struct object *object = CONTAINER_OF(node, struct object, by_name);
        object->is_withheld = object->is_withheld && !is_a(object, kind);
    }
}

/* ---- reading ---- */

enum outcome { READ, PASSED, FAILED };

/* keeps_all lengthens the retention, so what brokers had dropped as expired may become a GAP (A8).
 * Uploads then wait for a skip. */
static bool waits_for_skip(uint32_t shard)
{
    const struct archive_row *row = &world.cluster.rows[shard];
    const struct log *log = &world.logs[shard];
    return (archive_row_range(row, ARCHIVE_GAP, row->tip.end) != NULL ||
            archive_row_range(row, ARCHIVE_LOST, row->tip.end) != NULL) &&
           log->is_up && row->tip.end < batch_end(&log->batches[log->start]->h);
}

/* Readers get what follows such a GAP from the log, also in the shard's children (A6). */
static bool waits_in_log(const struct batch *batch)
{
    uint32_t shard = (uint32_t)batch->h.shard;
    const struct log *log = &world.logs[shard];
    uint32_t at = log_find(log, batch->h.base_offset);
    return (waits_for_skip(shard) || waits_for_skip(0)) && log->is_up && at > log->start &&
           at <= log->commit && log->batches[at] == batch;
}

/* As a worker serves a reader. */
static enum outcome read_batch(const struct batch *batch)
{
    if (waits_in_log(batch)) {
        return READ;
    }
    struct archive_io io;
    io_connect(&io, NULL);
    struct archive_job job = {.io = &io,
                              .view = view_of(&world.cluster, world.now_ms),
                              .row = world.cluster.rows[(uint32_t)batch->h.shard]};
    struct archive_reading reading = {.offset = batch->h.base_offset, .max_bytes = 1};
    AUTO(buf_release) struct buf out = {0};
    struct batch_header h;
    enum status status = archive_read(&job, &reading, &out);
    if (status == STATUS_CORRUPT) {
        archive_report(&job, reading.damage);
    }
    if (status != STATUS_OK) {
        return FAILED;
    }
    CHECK(batch_decode(buf_bytes(&out), &h) == STATUS_OK);
    if (h.header_crc == batch->h.header_crc) {
        return READ;
    }
    /* A restore that ends earlier gives these offsets to its LINEAGE, or to a log that a lost
     * LINEAGE had replaced. */
    if ((h.flags & BATCH_CONTROL) == 0 && h.generation == batch->h.generation) {
        fail("offset %llx of shard %u is read with another content", (hex)h.base_offset,
             (uint32_t)h.shard);
    }
    return PASSED;
}

static void read_only(struct batch *batch)
{
    batch->was_read = read_batch(batch) == READ;
}

/* Whatever is given up, a piece that can be read is not passed. */
static void check_not_passed(struct batch *batch)
{
    if (batch->was_read && read_batch(batch) != READ) {
        fail("A29: offset %llx of shard %u was readable before the skip", (hex)batch->h.base_offset,
             (uint32_t)batch->h.shard);
    }
}

static void check_batch(struct batch *batch)
{
    uint32_t shard = (uint32_t)batch->h.shard;
    const struct archive_row *row = &world.cluster.rows[shard];
    uint64_t offset = batch->h.base_offset;
    bool is_damaged = archive_row_range(row, ARCHIVE_DAMAGED, offset) != NULL;
    bool is_lost = archive_row_range(row, ARCHIVE_LOST, offset) != NULL;
    bool is_cut_off = offset >= world.restored_end[shard] || offset < row->first.offset;
    enum outcome outcome = read_batch(batch);
    if (outcome != READ && batch->survival == SOUND_COPY) {
        fail("A28: offset %llx of shard %u has a sound copy, and is not read", (hex)offset, shard);
    }
    if (outcome != READ && !is_cut_off && !(outcome == PASSED ? is_lost : is_damaged)) {
        fail("A28: offset %llx of shard %u is lost, and not reported", (hex)offset, shard);
    }
    if (outcome == READ && (is_damaged || is_lost) && !was_full[shard]) {
        fail("A28: offset %llx of shard %u is sound, and reported", (hex)offset, shard);
    }
    seen[outcome == READ ? SEEN_SURVIVOR : SEEN_LOSS]++;
}

static void note_given_back(struct batch *batch)
{
    batch->survival = batch->survival == NO_COPY ? NO_COPY : SOUND_COPY;
}

/* Those with records that were within their retention. */
static void for_each_batch(void (*visit)(struct batch *batch))
{
    for (uint32_t shard = 0; shard < world.cluster.shard_count; shard++) {
        was_full[shard] |= world.cluster.rows[shard].range_count >= ARCHIVE_RANGES_MAX * 3 / 4;
        seen[SEEN_FULL_ROW] += was_full[shard];
        for (uint32_t at = 1; at <= logs[shard].commit; at++) {
            struct batch *batch = logs[shard].batches[at];
            if ((batch->h.flags & BATCH_CONTROL) == 0 && batch->h.append_ms >= oldest_ms) {
                visit(batch);
            }
        }
    }
}

/* ---- the cluster ---- */

static void skip(void)
{
    struct archive_io io;
    io_connect(&io, NULL);
    for_each_batch(read_only);
    for (uint32_t shard = 0; shard < world.cluster.shard_count; shard++) {
        struct archive_row *row = &world.cluster.rows[shard];
        struct archive_job job = {
            .io = &io, .view = view_of(&world.cluster, world.now_ms), .row = *row};
        if (once_in(2)) { /* its head was missing for a moment */
            archive_report(&job, (struct archive_range){ARCHIVE_DAMAGED, 0, row->tip.end});
        }
        seen[SEEN_SKIP] += archive_row_skip(row);
        controllers_changed(row);
    }
    for_each_batch(check_not_passed);
}

/* Readers find what no listing shows. Sweeps may come first. */
static void repair(void)
{
    world.denies_deletes = once_in(2);
    if (!world.denies_deletes) {
        settle();
    }
    for (uint32_t round = 0; round < 3; round++) {
        for_each_batch(read_only);
        world.is_quiet = round > 0;
        settle();
        end_faults();
    }
    world.denies_deletes = false;
    settle();
}

/* The cluster is lost again when its state has a rebuilt head, and nothing beyond that yet. */
static void interrupt_restore(void)
{
    const struct archive_row *row = &world.cluster.rows[0];
    for (uint32_t turn = 0; turn < 3 && row->head.line != world.cluster.line; turn++) {
        worker_sync(&world.workers[0]);
        task_step(&world.tasks[0][0]);
    }
    if (row->state == ARCHIVE_RESTORING && row->head.line == world.cluster.line) {
        task_step(&world.tasks[0][LANE_STATE]);
        CHECK(controllers_restore_all());
    }
}

void losses_run(void)
{
    world.has_losses = world.keeps_all = true;
    world.cut_ms = 0;
    oldest_ms = world.now_ms - min_u64(world.now_ms, world.retention_ms);
    memcpy(logs, world.logs, sizeof(logs));
    memset(was_full, 0, sizeof(was_full));
    memset(world.restored_end, 0xff, sizeof(world.restored_end));
    if (once_in(3)) {
        roll_back(world.now_ms - rng_below(&world.rng, UINT64_C(2) * KEEP_MS));
    }
    static const char *const kinds[] = {".piece", ".page", ".head", "/packs/", "/state/"};
    for (size_t i = 0; i < sizeof(kinds) / sizeof(kinds[0]); i++) {
        damage(kinds[i]);
    }
    if (once_in(2) && controllers_restore_all()) {
        if (world.seed % 4 == 1) {
            withhold_newest();
        } else if (world.seed % 4 == 2) {
            empty_joined();
        }
        note_survivors();
        if (!world.has_cuts && world.seed % 8 < 4) {
            interrupt_restore();
        }
        settle();
        give_back("/packs/"); /* the restore waits for them */
        settle();
    } else {
        note_survivors();
    }
    if (once_in(4)) {
        skip();
    }
    repair();
    for_each_batch(check_batch);
    if (once_in(2)) {
        skip();
        settle();
        for_each_batch(check_batch);
    }
    give_back("");
    for_each_batch(note_given_back);
    worker_start(&world.workers[0]);
    repair();
    for_each_batch(check_batch);
}
