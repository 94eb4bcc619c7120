/* What a table's metadata says about marks and about the snapshots that may expire. */
#include <stdio.h>

#include "apps/delivery/catalog/expire.h"
#include "apps/delivery/catalog/marks.h"
#include "base/cleanup.h"
#include "tests/support/test.h"

#define OWN         "\"" CATALOG_EXPIRE_PROPERTY "\":\"true\""
#define MARK(value) "\"weir.mark.1.2.3.18446744073709551615\":\"" value "\""

enum { SECOND = 1000, HOUR = 3600 * SECOND };

struct history {
    int count; /* of snapshots, with IDs and sequence numbers from 1 */
    int64_t step_ms;
    const char *properties, *refs;
    int skipped; /* main goes from snapshot 1 past so many */
};

static void parse_history(struct history h, struct iceberg_metadata *out)
{
    AUTO(free_pointer) char *text = NULL;
    size_t size = 0;
    FILE *to = open_memstream(&text, &size);
    (void)fprintf(
        to,
        "{\"format-version\":2,\"table-uuid\":\"u\",\"location\":\"/t\",\"last-updated-ms\":1,"
        "\"current-schema-id\":0,\"schemas\":[{\"schema-id\":0,\"fields\":[]}],"
        "\"default-spec-id\":0,\"partition-specs\":[{\"spec-id\":0,\"fields\":[]}],"
        "\"last-sequence-number\":%d,\"current-snapshot-id\":%d,"
        "\"properties\":{%s},\"refs\":{%s},\"snapshots\":[",
        h.count, h.count, h.properties, h.refs == NULL ? "" : h.refs);
    for (int id = h.count; id > 0; id--) {
        (void)fprintf(to,
                      "{\"snapshot-id\":%d,\"sequence-number\":%d,\"parent-snapshot-id\":%d,"
                      "\"timestamp-ms\":%lld,\"manifest-list\":\"l\"}%s",
                      id, id, id == h.skipped + 2 ? 1 : id - 1, (long long)id * h.step_ms,
                      id > 1 ? "," : "]}");
    }
    assert_int_equal(fclose(to), 0);
    assert_int_equal(iceberg_metadata_parse(bytes_of(text, size), out, &(struct error){0}),
                     STATUS_OK);
}

static void assert_expired(struct history h, int64_t first, size_t count)
{
    AUTO(iceberg_metadata_release) struct iceberg_metadata table = {0};
    int64_t ids[EXPIRE_BATCH_MAX];
    parse_history(h, &table);
    assert_int_equal(expire_choose(&table, h.count * h.step_ms, ids), count);
    for (size_t i = 0; i < count; i++) {
        assert_int_equal(ids[i], first + (int64_t)i);
    }
}

TEST(the_defaults_keep_between_100_and_1000_snapshots)
{
    assert_expired((struct history){100, HOUR, .properties = OWN}, 0, 0);
    assert_expired((struct history){110, HOUR, .properties = OWN}, 1, 10);
    assert_expired((struct history){400, HOUR / 60, .properties = OWN}, 1, 40);
    assert_expired((struct history){1020, SECOND, .properties = OWN}, 1, 20);
    assert_expired((struct history){2000, SECOND, .properties = OWN}, 1, EXPIRE_BATCH_MAX);
}

TEST(the_default_count_keeps_a_snapshot_for_a_week_after_it_was_replaced)
{
    assert_expired((struct history){10, 24 * HOUR, .properties = OWN}, 1, 2);
    assert_expired((struct history){2, 30 * 24 * (int64_t)HOUR, .properties = OWN}, 0, 0);
    assert_expired(
        (struct history){10, 24 * HOUR,
                         .properties = OWN ",\"history.expire.min-snapshots-to-keep\":\"10\""},
        0, 0);
}

TEST(properties_keep_more)
{
    const char *const all[] = {"", OWN ",\"gc.enabled\":\"FALSE\"",
                               OWN ",\"history.expire.min-snapshots-to-keep\":\"1100\"",
                               OWN
                               ",\"history.expire.max-snapshot-age-ms\":\"9223372036854775807\""};
    for (size_t i = 0; i < sizeof(all) / sizeof(all[0]); i++) {
        assert_expired((struct history){1100, SECOND, .properties = all[i]}, 0, 0);
    }
}

TEST(tags_and_branches_stay_and_rolled_back_snapshots_do_not)
{
    assert_expired(
        (struct history){120, HOUR, OWN, "\"a\":{\"type\":\"tag\",\"snapshot-id\":1}", 3}, 2, 19);
    assert_expired(
        (struct history){120, HOUR, OWN, "\"a\":{\"type\":\"branch\",\"snapshot-id\":4}", 3}, 5,
        16);
}

TEST(a_mark_counts_only_for_its_own_lease)
{
    static const struct {
        const char *properties;
        enum mark_state state;
    } cases[] = {{OWN, MARK_MISSING},
                 {MARK("7.10.2.5.1"), MARK_REACHED},
                 {MARK("7.11.0.5.1.later"), MARK_REACHED},
                 {MARK("7.10.1.5.1"), MARK_BEHIND},
                 {MARK("8.99.0.5.1"), MARK_BEHIND},
                 {MARK(""), MARK_UNREADABLE},
                 {MARK("7.10.2.5"), MARK_UNREADABLE},
                 {MARK("7.-1.2.5.1"), MARK_UNREADABLE},
                 {MARK("7.18446744073709551616.2.5.1"), MARK_UNREADABLE}};
    for (size_t i = 0; i < sizeof(cases) / sizeof(cases[0]); i++) {
        AUTO(iceberg_metadata_release) struct iceberg_metadata table = {0};
        struct table_mark window = {1, 2, 3, UINT64_MAX, .tag = 7, .offset = 10, .sub_sequence = 2};
        parse_history((struct history){1, .properties = cases[i].properties}, &table);
        assert_int_equal(mark_look_up(&table, &window), cases[i].state);
        assert_int_equal(window.rejected, cases[i].state == MARK_REACHED ? 5 : 0);
    }
}
