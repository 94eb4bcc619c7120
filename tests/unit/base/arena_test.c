#include "base/arena.h"

#include "tests/support/test.h"

TEST(an_arena_that_is_used_again_gives_the_same_memory_zeroed)
{
    struct arena arena = {0};
    uint8_t *first = arena_take(&arena, 100);
    memset(first, 0xff, 100);
    arena_reuse(&arena);
    assert_ptr_equal(arena_take(&arena, 100), first);
    assert_int_equal(first[99], 0);
    arena_release(&arena);
}

TEST(it_keeps_one_small_chunk_whatever_it_held_and_forgets_a_failure)
{
    struct arena arena = {.limit = 1 << 20};
    for (int round = 0; round < 100; round++) {
        assert_non_null(arena_take(&arena, round % 2 == 0 ? 500000 : 1));
        for (int i = 0; i < 100; i++) {
            assert_non_null(arena_take(&arena, round % 4 == 0 ? 5000 : 1000));
        }
        assert_null(arena_take(&arena, 1 << 20));
        arena_reuse(&arena);
        assert_false(arena.failed);
        assert_in_range(arena.taken, 0, 20000);
    }
    arena_release(&arena);
}
