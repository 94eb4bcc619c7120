#include "lib/flow/extents.h"

#include "base/cleanup.h"
#include "tests/support/test.h"

static Weir__RejectedExtent *one_record(uint64_t id, uint32_t shard, uint64_t place,
                                        uint64_t kept_ms, struct arena *arena)
{
    const struct extent_record record = {id, id, 100, shard, place};
    size_t count = 0;
    Weir__RejectedExtent *extent = extents_pack(&record, 1, arena, &count)[0];
    extent->first_kept_ms = extent->last_kept_ms = kept_ms;
    return extent;
}

TEST(sets_with_different_beginnings_have_their_common_ids)
{
    AUTO(arena_release) struct arena arena = {0};
    static const uint64_t open[] = {5, 9, 1028, 1029}, chosen[] = {9, 10, 1028, 1029};
    size_t count = 0;
    const Weir__RejectedIds *other = ids_pack(chosen, 4, &arena, &count)[0];
    assert_int_equal(count, 1);
    Weir__RejectedIds **sets = ids_pack(open, 4, &arena, &count);
    assert_int_equal(count, 2);
    uint8_t bits[EXTENT_BITS_BYTES] = {0};
    uint64_t common[EXTENT_IDS];
    ids_add_common(sets[0], other, bits);
    assert_int_equal(ids_list(sets[0]->first, bits, common), 2);
    assert_true(common[0] == 9 && common[1] == 1028);
}

TEST(a_batch_is_cut_by_ids_bytes_and_shards)
{
    AUTO(arena_release) struct arena arena = {0};
    enum { RECORDS = 2 * EXTENT_IDS };
    static struct extent_record records[RECORDS];
    static const struct {
        uint64_t bytes;
        uint32_t shards;
        size_t extents;
    } cases[] = {{1, 1, 2}, {EXTENT_BYTES / 256, 1, 8}, {1, RECORDS, RECORDS / EXTENT_SPANS_MAX}};
    for (size_t c = 0; c < sizeof(cases) / sizeof(*cases); c++) {
        size_t count = 0, sum = 0;
        for (uint32_t i = 0; i < RECORDS; i++) {
            records[i] = (struct extent_record){i, i, cases[c].bytes, i % cases[c].shards, i};
        }
        Weir__RejectedExtent **extents = extents_pack(records, RECORDS, &arena, &count);
        assert_int_equal(count, cases[c].extents);
        for (size_t i = 0; i < count; i++) {
            assert_true(extent_is_valid(extents[i]));
            sum += extents[i]->records;
        }
        assert_int_equal(sum, RECORDS);
    }
}

TEST(an_extent_takes_later_ids_for_an_hour)
{
    AUTO(arena_release) struct arena arena = {0};
    Weir__RejectedExtent *into = one_record(10, 0, 500, 0, &arena);
    assert_false(extent_merge(into, one_record(9, 0, 501, 1, &arena), &arena));
    assert_false(extent_merge(into, one_record(10 + EXTENT_IDS, 0, 501, 1, &arena), &arena));
    assert_false(extent_merge(into, one_record(11, 0, 501, EXTENT_MS, &arena), &arena));
    assert_true(extent_merge(into, one_record(12, 0, 600, 1, &arena), &arena));
    assert_true(extent_merge(into, one_record(11, 3, 7, 2, &arena), &arena));
    assert_true(into->records == 3 && into->bytes == 300 && into->end == 13);
    assert_int_equal(ids_count(into->open->bits.data), 3);

    assert_true(extents_overlap(one_record(20, 0, 600, 3, &arena), into));
    assert_true(extents_overlap(one_record(20, 3, 7, 3, &arena), into));
    assert_false(extents_overlap(one_record(20, 0, 601, 3, &arena), into));
    assert_false(extents_overlap(one_record(20, 1, 550, 3, &arena), into));
}
