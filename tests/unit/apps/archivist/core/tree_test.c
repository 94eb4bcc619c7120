/* What a seek costs in a large archive. tests/sim/archive tests the jobs' rules. */
#include "apps/archivist/core/internal.h"
#include "base/array.h"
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
} store;

static void make_piece(uint64_t number, struct chain *out)
{
    const struct batch_slot slot = {.shard = store.row.shard,
                                    .base_offset = number,
                                    .append_ms = (number + 1) * PIECE_MS,
                                    .epoch = 1};
    struct batch_header h;
    assert_int_equal(buf_reserve(&out->batches, PIECE_BYTES), STATUS_OK);
    batch_make_seal(&slot, out->batches.data, &h);
    out->batches.size = PIECE_BYTES;
    assert_int_equal(archive_piece_finish(&out->batches), STATUS_OK);
    out->tip = (struct archive_tip){.end = number + 1,
                                    .last_ms = slot.append_ms,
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
    assert_true(from + size <= body->size);
    return buf_append(out, body->data + from, size);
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
    while (store.count > 0) {
        buf_release(&store.objects[--store.count].body);
    }
    free(store.objects);
}
