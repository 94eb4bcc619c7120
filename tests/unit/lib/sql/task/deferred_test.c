#include "lib/sql/task/deferred.h"

#include "lib/sql/operator/archive.h"
#include "tests/support/test.h"
#include "tests/unit/apps/analytics/live/memory_snapshot.h"

static struct deferred_errors restored(struct deferred_errors *list)
{
    struct deferred_errors copy = {0};
    struct buf bytes = {0};
    struct archive out = {.write = write_state, .context = &bytes};
    archive_begin(&out);
    deferred_persist(list, &out);
    assert_int_equal(archive_end(&out), STATUS_OK);
    struct reader reader = reader_of(buf_bytes(&bytes));
    struct archive in = {.read = read_state, .context = &reader};
    archive_begin(&in);
    deferred_persist(&copy, &in);
    assert_int_equal(archive_end(&in), STATUS_OK);
    buf_release(&bytes);
    arena_release(&list->arena);
    return copy;
}

TEST(errors_beyond_the_limit_lose_their_details_and_keep_their_number)
{
    static const uint8_t data[32 * 1024];
    enum { ERRORS = 2 * DEFERRED_BYTES_MAX / sizeof(data) };
    struct deferred_errors list = {0};
    uint64_t counts[2] = {0};
    for (int64_t i = 0; i < ERRORS; i++) {
        const struct error_row row = {.data_time = i + 1,
                                      .name = i % 4 == 0 ? "LATE_ROW" : "COERCION",
                                      .pump = "p",
                                      .message = bytes_of_string("why"),
                                      .data = bytes_of(data, sizeof(data))};
        deferred_add(&list, &row, 1);
    }
    assert_in_range(list.count, 3, ERRORS / 2 + 3);
    list = restored(&list);
    for (const struct deferred_error *e = list.first; e; e = e->next) {
        counts[strcmp(e->row.name, "LATE_ROW") == 0] += e->copies;
    }
    assert_int_equal(counts[0], ERRORS / 4 * 3);
    assert_int_equal(counts[1], ERRORS / 4);
    assert_int_equal(list.first->row.data_time, 1);
    assert_string_equal(list.first->row.pump, "p");
    assert_true(bytes_equal(list.first->row.message, bytes_of_string("why")));
    assert_int_equal(list.first->row.data.size, sizeof(data));
    assert_null(list.last->row.data.data);
    arena_release(&list.arena);
}
