/* The costs of a day with one pack in each second. tests/sim/archive tests the rules under faults. */
#include "apps/archivist/core/internal.h"
#include "base/array.h"
#include "tests/support/test.h"

enum { DAY_LINE = 9, DAY_SHARD = 1, HOUR_S = 3600, NAMES_PER_PAGE = 1000 };
#define DAY_BEGINS_MS UINT64_C(1800000000000)

/* A store, and one shard that gets a record in each second and never a piece. */
static struct day {
    struct day_object {
        struct archive_name name;
        struct buf body;
    } * *objects; /* by name */
    size_t count, capacity;
    uint64_t requests, names; /* that were made; that listings returned */
    struct archive_row row;
    struct buf batch; /* the newest */
    struct batch_header h;
    struct archive_pack_cursor cursor;
    struct archive_shelf shelf;
    uint64_t seconds;
} day;

static size_t day_find(const char *name)
{
    ARRAY_SEARCH(size_t, at, day.count, strcmp(day.objects[at]->name.text, name) < 0);
    return at;
}

static bool day_has(size_t at, const char *name)
{
    return at < day.count && strcmp(day.objects[at]->name.text, name) == 0;
}

static enum status day_put(void *context, const char *name, struct bytes body, struct error *error)
{
    (void)context, (void)error;
    size_t at = day_find(name);
    struct day_object *object = calloc(1, sizeof(*object));
    assert_false(day_has(at, name));
    assert_true(array_room((void *)&day.objects, sizeof(void *), day.count, &day.capacity));
    memmove((void *)(day.objects + at + 1), (void *)(day.objects + at),
            (day.count++ - at) * sizeof(void *));
    memcpy(object->name.text, name, strlen(name) + 1);
    day.objects[at] = object;
    day.requests++;
    return buf_append(&object->body, body.data, body.size);
}

static enum status day_get(void *context, const char *name, uint64_t from, uint64_t size,
                           struct buf *out, struct error *error)
{
    (void)context, (void)error;
    size_t at = day_find(name);
    day.requests++;
    if (!day_has(at, name)) {
        return STATUS_NOT_FOUND;
    }
    const struct buf *body = &day.objects[at]->body;
    return buf_append(out, body->data + from, min_u64(size, body->size - from));
}

static enum status day_remove(void *context, const char *name, struct error *error)
{
    (void)context, (void)error;
    size_t at = day_find(name);
    assert_true(day_has(at, name));
    buf_release(&day.objects[at]->body);
    free(day.objects[at]);
    memmove((void *)(day.objects + at), (void *)(day.objects + at + 1),
            (--day.count - at) * sizeof(void *));
    day.requests++;
    return STATUS_OK;
}

static enum status day_list_after(void *context, const char *prefix, const char *after,
                                  archive_visit *visit, void *visitor, struct error *error)
{
    (void)context, (void)prefix, (void)error;
    size_t first = day_find(after);
    enum status status = STATUS_OK;
    day.names += day.count - first;
    day.requests += 1 + (day.count - first) / NAMES_PER_PAGE;
    for (size_t at = first; at < day.count && status == STATUS_OK; at++) {
        status = visit(visitor, day.objects[at]->name.text, day.objects[at]->body.size);
    }
    return status;
}

static enum status day_list(void *context, const char *prefix, archive_visit *visit, void *visitor,
                            struct error *error)
{
    return day_list_after(context, prefix, "", visit, visitor, error);
}

static enum status day_fetch(void *context, uint64_t shard, uint32_t replica, uint64_t offset,
                             uint32_t max_bytes, struct buf *out, struct error *error)
{
    (void)context, (void)shard, (void)replica, (void)max_bytes, (void)error;
    return offset == day.h.base_offset ? buf_append(out, day.batch.data, day.batch.size)
                                       : STATUS_OK;
}

static enum status day_await_state(void *context, struct error *error)
{
    (void)context, (void)error;
    return STATUS_OK;
}

static bool day_find_row(void *context, uint64_t shard, struct archive_row *out)
{
    (void)context;
    *out = day.row;
    return shard == DAY_SHARD;
}

static struct archive_job day_job(void)
{
    static const struct archive_io io = {.put = day_put,
                                         .get = day_get,
                                         .remove = day_remove,
                                         .list = day_list,
                                         .list_after = day_list_after,
                                         .fetch = day_fetch,
                                         .await_state = day_await_state,
                                         .find_row = day_find_row};
    return (struct archive_job){.io = &io,
                                .row = day.row,
                                .view = {.now_ms = DAY_BEGINS_MS + day.seconds * 1000,
                                         .line = DAY_LINE,
                                         .lag_ms = 1000,
                                         .keep_ms = ARCHIVE_KEEP_MS}};
}

static void day_begin(void)
{
    day = (struct day){.row = {.shard = DAY_SHARD, .state = ARCHIVE_ACTIVE, .chain_ms = 1},
                       .shelf.worker = 5};
}

static void day_end(void)
{
    while (day.count > 0) {
        assert_int_equal(day_remove(NULL, day.objects[day.count - 1]->name.text, NULL), STATUS_OK);
    }
    free((void *)day.objects);
    buf_release(&day.batch);
    archive_shelf_release(&day.shelf);
}

static void day_append(uint64_t now_ms)
{
    struct batch_builder builder = {0};
    const struct record record = {.key = bytes_of("k", 1), .data = bytes_of("d", 1)};
    assert_int_equal(batch_builder_add(&builder, &record), STATUS_OK);
    struct bytes bytes = batch_builder_finish(&builder, 0, 0, 0);
    day.batch.size = 0;
    assert_int_equal(buf_append(&day.batch, bytes.data, bytes.size), STATUS_OK);
    batch_builder_release(&builder);
    const struct batch_slot slot = {.shard = DAY_SHARD,
                                    .base_offset = day.seconds,
                                    .append_ms = now_ms,
                                    .epoch = 1,
                                    .prev_crc = day.h.header_crc};
    batch_assign(day.batch.data, &slot, &day.h);
}

/* As a worker's lanes for packs. */
static void day_run(uint64_t seconds)
{
    for (uint64_t end = day.seconds + seconds; day.seconds < end; day.seconds++) {
        struct archive_job job = day_job();
        struct archive_pack pack = {0};
        day_append(job.view.now_ms);
        assert_int_equal(archive_pack_add(&job, &pack, &day.cursor), STATUS_OK);
        assert_int_equal(archive_shelf_add(&day.shelf, DAY_LINE, day.seconds + 1, job.view.now_ms,
                                           archive_pack_bytes(&pack)),
                         STATUS_OK);
        assert_int_equal(archive_pack_write(&job, &pack, day.shelf.worker, day.seconds + 1),
                         STATUS_OK);
        while (archive_shelf_join(&job, &day.shelf) == STATUS_MORE ||
               archive_shelf_sweep(&job, &day.shelf) == STATUS_MORE) {
        }
    }
}

static enum status day_check(void)
{
    struct archive_job job = day_job();
    return archive_shelf_check(&job, &day.shelf, 1);
}

/* Reads every record from the packs. Returns the number of requests, without a spool. */
static uint64_t day_restore(void)
{
    uint64_t before = day.requests;
    AUTO(archive_packs_release) struct archive_packs packs = {0};
    AUTO(chain_release) struct chain chain = {0};
    day.row.state = ARCHIVE_RESTORING;
    struct archive_job job = day_job();
    assert_int_equal(archive_packs_load(&job, &packs), STATUS_OK);
    for (size_t i = 0; i < packs.fragment_count; i++) {
        chain.batches.size = 0;
        assert_int_equal(pack_get_fragment(&job, &packs, &packs.fragments[i], &chain.batches),
                         STATUS_OK);
        assert_int_equal(chain_take(&chain, DAY_SHARD, 0, UINT64_MAX), STATUS_OK);
    }
    assert_int_equal(chain.tip.end, day.seconds);
    day.row.state = ARCHIVE_ACTIVE;
    return day.requests - before;
}

/* Each hour is measured in its last second, when the fewest packs are joined. */
TEST(the_costs_of_restores_and_listings_do_not_grow_within_a_day)
{
    struct costs {
        uint64_t requests, names, restore;
    } third = {0}, last = {0};
    day_begin();
    day_run(HOUR_S - 1);
    for (uint32_t hour = 2; hour <= 24; hour++) {
        day.requests = day.names = 0;
        for (uint32_t minute = 0; minute < 60; minute++) {
            day_run(60);
            assert_int_equal(day_check(), STATUS_OK);
        }
        last = (struct costs){.requests = day.requests, .names = day.names / 60};
        last.restore = hour == 3 || hour == 24 ? day_restore() : 0;
        third = hour == 3 ? last : third;
    }
    assert_in_range(last.requests, 1, third.requests * 101 / 100);
    assert_in_range(last.names, 1, third.names * 6 / 5);
    assert_in_range(last.restore, 1, third.restore * 6 / 5);
    assert_in_range(last.names, 1, 59 + 120 + 24);
    assert_in_range(last.restore, 1, 2 * (59 + 59 + 24) + 4);
    assert_in_range(day.count, HOUR_S, HOUR_S + 59 + 120 + 24);
    day_end();
}

TEST(a_pack_that_is_lost_before_or_after_its_join_is_missed)
{
    for (uint64_t seconds = 59; seconds <= 60; seconds++) {
        day_begin();
        day_run(seconds);
        const struct archive_name lost = day.objects[seconds == 59 ? 20 : 60]->name;
        assert_int_equal(day_remove(NULL, lost.text, NULL), STATUS_OK);
        day_run(200);
        assert_int_equal(day_check(), STATUS_NOT_FOUND);
        day_end();
    }
}

TEST(an_unfinished_state_that_is_older_than_keep_stays_until_a_later_one_is_stored)
{
    static const char part[] = "0000000000000009/state/.1800000000000-86.enc.ahead.21b7f607.part";
    day_begin();
    day.seconds = 10;
    assert_int_equal(day_put(NULL, part, bytes_of("x", 1), NULL), STATUS_OK);
    struct archive_job job = day_job();
    job.view.keep_ms = 2000;
    job.view.state_ms = DAY_BEGINS_MS - 1;
    assert_int_equal(archive_sweep_cluster(&job), STATUS_OK);
    assert_int_equal(day.count, 1);
    job.view.state_ms = DAY_BEGINS_MS + 1;
    assert_int_equal(archive_sweep_cluster(&job), STATUS_OK);
    assert_int_equal(day.count, 0);
    day_end();
}
