/* Large and damaged archives. tests/sim/archive tests the jobs' rules. */
#include <malloc.h>

#include "apps/archivist/core/internal.h"
#include "base/array.h"
#include "base/sha256.h"
#include "tests/support/test.h"

enum { PIECE_MS = 1000, PIECE_BYTES = BATCH_HEADER_BYTES + SEAL_BYTES };

/* It has pages and heads, and makes a piece when that is asked for. */
static struct store {
    struct stored {
        struct archive_name name;
        struct buf body;
    } * objects;
    size_t count, capacity;
    uint64_t gets, bytes;
    struct archive_block cached;
    struct archive_row row;
    uint64_t switched; /* the first piece with ordinals; 0: none has any */
} store;

static void make_piece(uint64_t number, struct chain *out)
{
    const struct batch_slot slot = {
        .shard = store.row.shard,
        .base_offset = number,
        .append_ms = (number + 1) * PIECE_MS,
        .epoch = 1,
        .before = {.has_ordinals = store.switched != 0 && number >= store.switched,
                   .ordinal_end = 3 * number,
                   .created_max_ms = 7 * number}};
    struct batch_header h;
    assert_int_equal(buf_reserve(&out->batches, PIECE_BYTES), STATUS_OK);
    batch_make_seal(&slot, out->batches.data, &h);
    out->batches.size = PIECE_BYTES;
    assert_int_equal(archive_piece_finish(&out->batches, h.ordinal_end != 0), STATUS_OK);
    out->tip = (struct archive_tip){.end = number + 1,
                                    .last_ms = slot.append_ms,
                                    .epoch = 1,
                                    .ordinal_end = h.ordinal_end,
                                    .created_max_ms = h.created_max_ms,
                                    .bytes = (number + 1) * PIECE_BYTES,
                                    .pieces = number + 1};
}

static enum status put(void *context, const char *name, struct bytes body, struct error *error)
{
    (void)context, (void)error;
    assert_true(ARRAY_ROOM(store.objects, store.count, store.capacity));
    struct stored *stored = &store.objects[store.count++];
    *stored = (struct stored){0};
    memcpy(stored->name.text, name, strlen(name) + 1);
    return buf_append(&stored->body, body.data, body.size);
}

static enum status get(void *context, const char *name, uint64_t from, uint64_t size,
                       struct buf *out, struct error *error)
{
    (void)context, (void)error;
    AUTO(chain_release) struct chain piece = {0};
    const struct buf *body = &piece.batches;
    struct archive_object object;
    enum archive_kind kind;
    assert_true(archive_name_parse(name, store.row.shard, &kind, &object));
    if (kind == ARCHIVE_PIECE) {
        make_piece(object.begin, &piece);
    }
    for (size_t i = store.count; body->size == 0 && i > 0; i--) {
        body =
            strcmp(store.objects[i - 1].name.text, name) == 0 ? &store.objects[i - 1].body : body;
    }
    bool checks_size = from == 0 && size == body->size + 1 && body->size > 0;
    assert_true(from + size <= body->size || checks_size);
    return buf_append(out, body->data + from, min_u64(size, body->size));
}

/* With a cache of one block. */
static enum status read_block(void *context, const struct archive_block *block, uint64_t at,
                              uint64_t size, struct buf *out, struct error *error)
{
    if (strcmp(block->name, store.cached.name) != 0 || block->from != store.cached.from) {
        store.cached = *block;
        store.gets++;
        store.bytes += block->size;
    }
    return get(context, block->name, block->from + at, size, out, error);
}

static enum status change_row(void *context, const struct archive_change *change,
                              struct bytes producers, struct archive_row *out, struct error *error)
{
    (void)context, (void)producers;
    enum status status =
        archive_row_apply(&store.row, change, &(struct archive_context){.line = 1}, error);
    *out = store.row;
    return status;
}

static void fill(struct archive_job *job, uint64_t pieces)
{
    AUTO(tree_free) struct tree *tree = NULL;
    AUTO(chain_release) struct chain chain = {0};
    assert_int_equal(tree_open(job, &job->row.head, false, &tree), STATUS_OK);
    for (uint64_t number = 0; number < pieces; number++) {
        const struct archive_tip before = chain.tip;
        chain.batches.size = 0;
        make_piece(number, &chain);
        const struct archive_object piece = {
            .line = 1, .lease = 1, .begin = number, .end = number + 1, .bytes = chain.batches.size};
        assert_int_equal(tree_append(tree, &piece, &before, &chain), STATUS_OK);
    }
    assert_int_equal(tree_commit(tree, &chain.tip, (struct archive_range){0}), STATUS_OK);
}

static void empty_store(void)
{
    while (store.count > 0) {
        buf_release(&store.objects[--store.count].body);
    }
    free(store.objects);
    store = (struct store){0};
}

TEST(a_seek_among_a_million_pieces_takes_four_small_gets)
{
    enum { PIECES = 1000000 };
    const struct archive_io io = {.put = put, .get = get, .read = read_block, .change = change_row};
    store.row =
        (struct archive_row){.shard = 7, .state = ARCHIVE_ACTIVE, .lease = 1, .chain_ms = 1};
    struct archive_job job = {.io = &io,
                              .view.line = 1,
                              .row = store.row,
                              .tenure = &(struct archive_tenure){.line = 1, .lease = 1}};
    fill(&job, PIECES);
    const uint64_t wanted[] = {0,      255,    256,    65535,  65536,
                               500000, 983039, 983040, 999936, PIECES - 1};
    for (size_t i = 0; i < sizeof(wanted) / sizeof(wanted[0]); i++) {
        struct archive_reading seek = {.time_ms = wanted[i] * PIECE_MS + 1};
        AUTO(buf_release) struct buf out = {0};
        store.gets = store.bytes = 0;
        assert_int_equal(archive_read(&job, &seek, &out), STATUS_OK);
        assert_int_equal(seek.next, wanted[i]);
        assert_in_range(store.gets, 2, 4);
        assert_in_range(store.bytes, 1, 100 * 1024);
    }
    empty_store();
}

static uint32_t format_of(const struct stored *stored)
{
    return get_u32(stored->body.data + stored->body.size - 8);
}

TEST(seeks_by_ordinal_and_create_time_pass_the_pages_from_before_the_switch)
{
    enum { PIECES = 1000, SWITCHED = 300 };
    const struct archive_io io = {.put = put, .get = get, .read = read_block, .change = change_row};
    store.row =
        (struct archive_row){.shard = 7, .state = ARCHIVE_ACTIVE, .lease = 1, .chain_ms = 1};
    store.switched = SWITCHED;
    struct archive_job job = {.io = &io,
                              .view.line = 1,
                              .row = store.row,
                              .tenure = &(struct archive_tenure){.line = 1, .lease = 1}};
    fill(&job, PIECES);
    assert_int_equal(format_of(&store.objects[0]), 1);
    assert_int_equal(format_of(&store.objects[1]), 3);
    AUTO(buf_release) struct buf out = {0};
    for (uint64_t wanted = 1; wanted < PIECES; wanted++) {
        struct archive_reading seeks[] = {{.ordinal_end = 3 * wanted - 2, .epoch = 1},
                                          {.created_max_ms = 7 * wanted}};
        for (size_t i = 0; i < 2; i++) {
            assert_int_equal(archive_read(&job, &seeks[i], &out), STATUS_OK);
            assert_int_equal(seeks[i].next, max_u64(wanted, SWITCHED));
        }
    }
    struct archive_reading beyond[] = {{.ordinal_end = 3 * PIECES}, {.ordinal_end = 1, .epoch = 2}};
    assert_int_equal(archive_read(&job, &beyond[0], &out), STATUS_MORE);
    assert_int_equal(archive_read(&job, &beyond[1], &out), STATUS_MORE);
    empty_store();
}

static size_t heap_bytes(void)
{
    const struct mallinfo2 info = mallinfo2();
    return info.uordblks + info.hblkhd;
}

enum { MISSING_PIECE = 700, SHORT_PIECE = 9000 };

static enum status list_pieces(void *context, const char *prefix, archive_visit *visit,
                               void *visitor, struct error *error)
{
    (void)context, (void)prefix, (void)error;
    AUTO(chain_release) struct chain any = {0};
    make_piece(0, &any);
    size_t before = heap_bytes();
    for (uint64_t number = 0; number < store.row.tip.end; number++) {
        const struct archive_object piece = {
            .line = 1, .lease = 1, .begin = number, .end = number + 1};
        const struct archive_name name = archive_name_of(store.row.shard, ARCHIVE_PIECE, &piece);
        if (number != MISSING_PIECE) {
            assert_int_equal(
                visit(visitor, name.text, number == SHORT_PIECE ? 1 : any.batches.size), STATUS_OK);
        }
    }
    assert_in_range(heap_bytes(), 0, before + 16 * store.row.tip.end);
    return STATUS_OK;
}

TEST(an_audit_finds_missing_and_short_pieces_in_little_memory)
{
    const struct archive_io io = {
        .put = put, .get = get, .list = list_pieces, .change = change_row};
    store.row =
        (struct archive_row){.shard = 7, .state = ARCHIVE_ACTIVE, .lease = 1, .chain_ms = 1};
    struct archive_job job = {.io = &io,
                              .view.line = 1,
                              .row = store.row,
                              .tenure = &(struct archive_tenure){.line = 1, .lease = 1}};
    fill(&job, 30000);
    assert_int_equal(archive_audit(&job), STATUS_OK);
    assert_int_equal(archive_row_count_skip(&store.row, 0), 2);
    assert_non_null(archive_row_range(&store.row, ARCHIVE_DAMAGED, MISSING_PIECE));
    assert_non_null(archive_row_range(&store.row, ARCHIVE_DAMAGED, SHORT_PIECE));
    empty_store();
}

static struct archive_name listed_after;

static enum status list_nothing_after(void *context, const char *prefix, const char *after,
                                      archive_visit *visit, void *visitor, struct error *error)
{
    (void)context, (void)prefix, (void)visit, (void)visitor, (void)error;
    memcpy(listed_after.text, after, strlen(after) + 1);
    return STATUS_OK;
}

TEST(a_restore_lists_only_from_the_last_page_on)
{
    const struct archive_io io = {
        .put = put, .get = get, .list_after = list_nothing_after, .change = change_row};
    store.row =
        (struct archive_row){.shard = 7, .state = ARCHIVE_ACTIVE, .lease = 1, .chain_ms = 1};
    struct archive_job job = {.io = &io,
                              .view.line = 1,
                              .row = store.row,
                              .tenure = &(struct archive_tenure){.line = 1, .lease = 1}};
    fill(&job, 0x1010);
    assert_int_equal(repair_extend(&job, UINT64_MAX, &(struct archive_packs){0}), STATUS_OK);
    assert_string_equal(listed_after.text, "0000000000000001/0/7/000000000f00");
    empty_store();
}

/* ---- a store that has its pieces, too. An empty object is deleted ---- */

static struct buf *stored_body(const char *name)
{
    for (size_t i = store.count; i > 0; i--) {
        if (strcmp(store.objects[i - 1].name.text, name) == 0) {
            return &store.objects[i - 1].body;
        }
    }
    return NULL;
}

static enum status get_stored(void *context, const char *name, uint64_t from, uint64_t size,
                              struct buf *out, struct error *error)
{
    (void)context, (void)error;
    const struct buf *body = stored_body(name);
    store.gets += strstr(name, ".piece") != NULL;
    return body == NULL || body->size == 0
               ? STATUS_NOT_FOUND
               : buf_append(out, body->data + from, min_u64(size, body->size - from));
}

static enum status list_stored(void *context, const char *prefix, archive_visit *visit,
                               void *visitor, struct error *error)
{
    (void)context, (void)error;
    for (const struct stored *one = store.objects; one < store.objects + store.count; one++) {
        if (one->body.size > 0 && strncmp(one->name.text, prefix, strlen(prefix)) == 0) {
            assert_int_equal(visit(visitor, one->name.text, one->body.size), STATUS_OK);
        }
    }
    return STATUS_OK;
}

static void forget_nothing(void *context, const char *name)
{
    (void)context, (void)name;
}

enum { REBUILT_PIECES = 600, OLD_BASE = 100, NEW_BASE = 400 }; /* two pages, and 88 pieces */

/* Each piece is one batch. The BASE at offset N has the cut N - 50. */
static void upload_with_bases(struct archive_job *job)
{
    for (uint64_t at = 0; at < REBUILT_PIECES; at++) {
        AUTO(chain_release) struct chain chain = {.tip = job->row.tip};
        const struct batch_slot slot = {
            .shard = 7, .base_offset = at, .append_ms = 1, .epoch = 1, .prev_crc = chain.tip.crc};
        uint8_t batch[BATCH_HEADER_BYTES + EPOCH_START_BYTES];
        struct batch_header h;
        if (at == OLD_BASE || at == NEW_BASE) {
            batch_make_base(&(struct batch_base){.cut = at - 50, .directory = at - 1}, &slot, batch,
                            &h);
        } else {
            batch_make_epoch_start(&(struct epoch_start){.epoch = 1}, &slot, batch, &h);
        }
        assert_int_equal(buf_append(&chain.batches, batch, batch_bytes(&h)), STATUS_OK);
        chain_add(&chain, &h);
        assert_int_equal(upload_piece(job, &chain), STATUS_OK);
    }
}

/* Loses the heads that end at `lost_from` or later, and damages the piece at `damaged` unless that is
 * 0. Returns the cut that a restore gets; store.gets is then the number of pieces read. */
static uint64_t rebuilt_cut(uint64_t lost_from, bool has_mark, uint64_t damaged)
{
    const struct archive_io io = {.put = put,
                                  .get = get_stored,
                                  .list = list_stored,
                                  .forget = forget_nothing,
                                  .change = change_row};
    empty_store();
    store.row =
        (struct archive_row){.shard = 7, .state = ARCHIVE_ACTIVE, .lease = 1, .chain_ms = 1};
    struct archive_job job = {.io = &io,
                              .view.line = 1,
                              .row = store.row,
                              .tenure = &(struct archive_tenure){.line = 1, .lease = 1}};
    upload_with_bases(&job);
    struct archive_object marked = {0};
    for (struct stored *one = store.objects; one < store.objects + store.count; one++) {
        struct archive_object object;
        enum archive_kind kind;
        assert_true(archive_name_parse(one->name.text, 7, &kind, &object));
        if (kind == ARCHIVE_HEAD && object.end >= lost_from) {
            one->body.size = 0;
        } else if (kind == ARCHIVE_HEAD && object.end == 200 && has_mark) {
            marked = object;
            marked.bytes = one->body.size;
            sha256_of(buf_bytes(&one->body), marked.hash);
        } else if (kind == ARCHIVE_PIECE && object.begin == damaged && damaged != 0) {
            one->body.data[one->body.size - 1] ^= 1; /* in its index */
        }
    }
    store.row.state = ARCHIVE_RESTORING;
    store.row.mark.head = marked;
    job.row = store.row;
    store.gets = 0;
    assert_int_equal(repair_tree(&job, &(struct archive_packs){0}), STATUS_OK);
    assert_int_equal(job.row.range_count, 0);
    assert_int_equal(job.row.tip.pieces, REBUILT_PIECES);

    AUTO(tree_free) struct tree *tree = NULL;
    struct batch_header h;
    assert_int_equal(tree_open(&job, &job.row.head, false, &tree), STATUS_OK);
    return batch_header_decode(buf_bytes(&tree->head.producers), &h) == STATUS_OK
               ? batch_base_of(&h).cut
               : 0;
}

TEST(a_head_that_is_rebuilt_from_pages_has_the_newest_base)
{
    for (int has_mark = 0; has_mark <= 1; has_mark++) {
        assert_int_equal(rebuilt_cut(REBUILT_PIECES, has_mark, 0), NEW_BASE - 50);
        assert_int_equal(store.gets, REBUILT_PIECES - 512); /* older heads tell of the rest */
        assert_int_equal(rebuilt_cut(201, has_mark, 0), NEW_BASE - 50);
        assert_int_equal(store.gets, REBUILT_PIECES - (has_mark ? 200 : 0));
        assert_int_equal(rebuilt_cut(201, has_mark, NEW_BASE), NEW_BASE - 50);
    }
    empty_store();
}

static enum status tell_idle(void *context, const struct archive_row *row,
                             const struct archive_tip *probe, struct archive_log *out,
                             struct error *error)
{
    (void)context, (void)probe, (void)error;
    *out = (struct archive_log){.commit = row->tip.end, .has_tip = true};
    return STATUS_OK;
}

TEST(a_shard_follows_its_log_while_its_long_repair_is_deferred)
{
    struct archive_job job = {
        .io = &(struct archive_io){.tell = tell_idle}, /* a repair would need the store */
        .view = {.line = 1, .now_ms = 5000, .retention_ms = 10000, .defers_repair = true},
        .row = {.state = ARCHIVE_ACTIVE,
                .lease = 1,
                .chain_ms = 1,
                .first.until_ms = 1,
                .tip = {.end = 1000000, .pieces = 1000000},
                .mark.time_ms = 1},
        .tenure = &(struct archive_tenure){.line = 1, .lease = 1}};
    assert_false(archive_long_repair_is_due(&job));
    job.row.ranges[job.row.range_count++] = (struct archive_range){ARCHIVE_DAMAGED, 5, 6};
    assert_int_equal(archive_advance(&job), STATUS_OK);
    assert_int_equal(job.tenure->safe_ms, 5000);
    assert_true(archive_long_repair_is_due(&job));
    job.row.tip.pieces = 100;
    assert_false(archive_long_repair_is_due(&job));
}

TEST(long_repairs_pause_and_the_least_recently_repaired_shard_goes_first)
{
    enum { NEVER, EARLIER, LATER };
    struct archive_turns turns = {0};
    assert_true(archive_turn_take(&turns, NEVER, 1000));
    assert_false(archive_turn_take(&turns, EARLIER, 2000));
    archive_turn_end(&turns, 3000);
    assert_false(archive_turn_take(&turns, NEVER, 4999));
    assert_false(archive_turn_take(&turns, EARLIER, 5000));
    assert_true(archive_turn_take(&turns, NEVER, 5000));
    assert_false(archive_turn_take(&turns, EARLIER, 5500)); /* it then moves to another worker */
    archive_turn_end(&turns, 6000);
    assert_false(archive_turn_take(&turns, LATER, 7000));
    assert_true(archive_turn_take(&turns, LATER, 60000));
}

TEST(damage_in_more_places_than_a_row_has_ranges_joins_the_nearest)
{
    const struct archive_io io = {.change = change_row};
    store.row =
        (struct archive_row){.state = ARCHIVE_ACTIVE, .lease = 1, .chain_ms = 1, .tip.end = 10000};
    struct archive_job job = {.io = &io, .view.line = 1, .row = store.row};
    for (uint64_t at = 0; at < 10000; at += 100) {
        assert_int_equal(ranges_report_loss(&job, at, at + 10), STATUS_OK);
    }
    assert_int_equal(ranges_report_loss(&job, 180, 190), STATUS_OK);
    for (uint64_t at = 0; at < 10000; at += 100) {
        assert_non_null(archive_row_range(&store.row, ARCHIVE_DAMAGED, at));
    }
    assert_true(ranges_have_loss(&store.row, 180, 181));
    assert_false(ranges_have_loss(&store.row, 110, 180));
}

static void note_producer(struct archive_head *head, uint64_t number, uint64_t append_ms)
{
    uint8_t batch[PIECE_BYTES];
    struct batch_header h;
    batch_make_seal(&(struct batch_slot){.append_ms = append_ms, .epoch = 1}, batch, &h);
    h.producer_id = UINT64_C(1) << 63 | number; /* a named one */
    batch_header_encode(&h, batch);
    assert_int_equal(archive_head_note(head, &h, batch), STATUS_OK);
}

static void expect_producers(const struct archive_head *head, size_t count, uint32_t oldest)
{
    struct batch_header h;
    assert_int_equal(head->producers.size, count * BATCH_HEADER_BYTES);
    assert_int_equal(batch_header_decode(buf_bytes(&head->producers), &h), STATUS_OK);
    assert_int_equal((uint32_t)h.producer_id, oldest);
}

TEST(a_head_keeps_one_batch_of_each_recent_producer)
{
    enum { WEEK_MS = 7 * 24 * 3600 * 1000 };
    struct archive_head head = {0};
    note_producer(&head, 1, 1);
    note_producer(&head, 2, 1);
    note_producer(&head, 1, 2);
    expect_producers(&head, 2, 2);
    for (uint64_t number = 3; number <= ARCHIVE_PRODUCERS_MAX + 1; number++) {
        note_producer(&head, number, number);
    }
    expect_producers(&head, ARCHIVE_PRODUCERS_MAX, 1);
    note_producer(&head, 1, WEEK_MS + ARCHIVE_PRODUCERS_MAX);
    expect_producers(&head, 3, ARCHIVE_PRODUCERS_MAX);
    buf_release(&head.producers);
}

static void note_unnamed(struct archive_head *head, uint64_t number)
{
    uint8_t batch[PIECE_BYTES];
    struct batch_header h;
    batch_make_seal(&(struct batch_slot){.append_ms = 1, .epoch = 1}, batch, &h);
    h.producer_id = number;
    batch_header_encode(&h, batch);
    assert_int_equal(archive_head_note(head, &h, batch), STATUS_OK);
}

TEST(producers_without_a_name_never_displace_a_named_one)
{
    struct archive_head head = {0};
    note_producer(&head, 1, 1);
    for (uint64_t number = 5000; number < 5000 + 2 * ARCHIVE_PRODUCERS_MAX; number++) {
        note_unnamed(&head, number);
    }
    expect_producers(&head, ARCHIVE_PRODUCERS_MAX, 1);
    for (uint64_t number = 2; number <= ARCHIVE_PRODUCERS_MAX; number++) {
        note_producer(&head, number, 1);
    }
    note_unnamed(&head, 5000);
    expect_producers(&head, ARCHIVE_PRODUCERS_MAX, 1);
    buf_release(&head.producers);
}

TEST(a_head_keeps_the_newest_floor_for_ever)
{
    const struct batch_slot slot = {.base_offset = 9,
                                    .before = {.has_ordinals = true, .ordinal_end = 8}};
    struct archive_head head = {0};
    uint8_t batch[BATCH_HEADER_BYTES + FLOOR_BYTES];
    struct batch_header h;
    note_producer(&head, 1, 1);
    for (uint64_t ordinal = 3; ordinal <= 5; ordinal++) {
        batch_make_floor(&(struct batch_floor){.offset = ordinal, .ordinal = ordinal}, &slot, batch,
                         &h);
        assert_int_equal(archive_head_note(&head, &h, batch), STATUS_OK);
    }
    expect_producers(&head, 2, 0);
    for (uint64_t number = 2; number <= ARCHIVE_PRODUCERS_MAX + 1; number++) {
        note_producer(&head, number, UINT32_MAX);
    }
    expect_producers(&head, ARCHIVE_PRODUCERS_MAX, 0);
    assert_int_equal(batch_header_decode(buf_bytes(&head.producers), &h), STATUS_OK);
    assert_int_equal(batch_floor_of(&h).ordinal, 5);
    buf_release(&head.producers);
}

static enum status get_pack(void *context, const char *name, uint64_t from, uint64_t size,
                            struct buf *out, struct error *error)
{
    (void)name, (void)error;
    const struct buf *pack = context;
    return buf_append(out, pack->data + from, min_u64(size, pack->size - from));
}

TEST(the_damaged_directory_of_a_pack_is_derived_from_its_batches)
{
    const uint64_t first = archive_directory_bytes(2);
    const struct archive_fragment fragments[] = {{7, 10, 12, first, 2 * PIECE_BYTES},
                                                 {8, 5, 6, first + 2 * PIECE_BYTES, PIECE_BYTES}};
    AUTO(buf_release) struct buf pack = {0};
    AUTO(buf_release) struct buf found = {0};
    assert_int_equal(archive_directory_encode(fragments, 2, &pack), STATUS_OK);
    for (size_t i = 0; i < 2; i++) {
        for (uint64_t at = fragments[i].begin; at < fragments[i].end; at++) {
            const struct batch_slot slot = {
                .shard = fragments[i].shard, .base_offset = at, .epoch = 1};
            uint8_t batch[PIECE_BYTES];
            struct batch_header h;
            batch_make_seal(&slot, batch, &h);
            assert_int_equal(buf_append(&pack, batch, sizeof(batch)), STATUS_OK);
        }
    }
    pack.data[4] ^= 1; /* the first fragment's shard */
    struct archive_job job = {.io = &(struct archive_io){.context = &pack, .get = get_pack}};
    assert_int_equal(pack_get_directory(&job, "pack", &found), STATUS_OK);
    assert_int_equal(found.size, sizeof(fragments));
    assert_memory_equal(found.data, fragments, sizeof(fragments));
}
