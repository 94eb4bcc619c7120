#include "lib/record/time_units.h"

#include <stdio.h>

#include "base/split.h"
#include "tests/support/test.h"

/* The year of each value between blanks, or "?" if its unit rejects it. */
static const char *years_in(struct time_units *units, uint64_t column, const char *values)
{
    static char years[256];
    size_t size = 0;
    for (struct bytes rest = bytes_of_string(values); rest.size > 0;) {
        char iso[TIMES_ISO_BYTES] = "?";
        struct iso_time time = {.has_date = true};
        const char *why =
            time_units_read(units, column, bytes_split(&rest, ' '), false, false, &time.local_us);
        assert_true(why == NULL || time_units_has_rejected(why));
        size += (size_t)snprintf(years + size, sizeof(years) - size, "%s%.4s", size > 0 ? " " : "",
                                 why == NULL ? times_write_iso(&time, iso) : iso);
    }
    return years;
}

TEST(a_column_has_one_unit_and_a_value_has_one_outcome)
{
    static const char *const cases[][2] = {
        {"486432000000 47260800000 -47433600000 1769940000 0", "1985 1971 1968 ? 1970"},
        {"486432000 47260800 -47433600 1769940000000 47260800000", "1985 1971 1968 ? ?"},
        {"523417 1769940000000 523417", "? 2026 ?"},
        {"-3600000 864000000 -1728000000 486432000000", "? ? ? 1985"},
        {"864000000000 486432000000000", "? 1985"},
        {"486432000000 523417 864000000 1728000000", "1985 1970 1970 ?"},
        {"1728000000 523417 864000000", "2024 1970 1997"},
        {"486432000000000 47260800000000 -47433600000000 486432000000", "1985 1971 1968 ?"},
        {"486432000000000000 47260800000000000 1769940000.5", "1985 1971 ?"},
        {"47260800000 486432000000 47260800000", "? 1985 ?"},
        {"0 2026-02-01 1769940000000 32503680000000 202602011000", "1970 2026 2026 3000 1976"},
        {"253402300799999 -62135596800000 1769940000000", "9999 0001 2026"},
        {"-62135596800 253402300799 9999999999 1769940000", "0001 9999 2286 2026"},
        {"-1 1 1769940000000 -1 1 1769940000", "1969 1970 2026 1969 1970 ?"},
        {"20260201100000 1769940000", "2026 ?"},
        {"1769940000000000 20260201100000", "2026 ?"},
    };
    struct time_units *units = time_units_new();
    for (int round = 0; round < 2; round++) {
        for (size_t i = 0; i < sizeof(cases) / sizeof(cases[0]); i++) {
            assert_string_equal(years_in(units, i * 64, cases[i][0]), cases[i][1]);
        }
    }
    time_units_drop(units);
    assert_string_equal(years_in(&time_units_none, 0, "486432000000 47260800000 1769940000"),
                        "1985 ? 2026");
}

struct store {
    enum status status;
    struct time_decision decision;
    unsigned calls;
};

static enum status settle(void *context, uint64_t column, struct time_decision *decision)
{
    struct store *store = *(struct store **)context;
    (void)column;
    store->calls++;
    if (store->status == STATUS_OK) {
        *decision = store->decision = time_decision_merge(store->decision, *decision);
    }
    return store->status;
}

TEST(workers_agree_through_their_store)
{
    struct store store = {.status = STATUS_UNSUPPORTED}, *shared = &store;
    struct time_units *first = time_units_new(), *second = time_units_new();
    assert_true(time_units_use_store(first, settle, &shared, sizeof(void *)));
    assert_true(time_units_use_store(second, settle, &shared, sizeof(void *)));
    assert_string_equal(years_in(first, 1, "1769940000 486432000000"), "2026 1985");
    store.status = STATUS_UNAVAILABLE;
    assert_true(time_units_has_failed(
        time_units_read(first, 1, bytes_of_string("1769940000"), false, false, &(int64_t){0})));
    store = (struct store){.status = STATUS_OK};
    assert_string_equal(years_in(first, 1, "486432000000 47260800000"), "1985 1971");
    assert_string_equal(years_in(second, 1, "47260800000 1769940000 486432000000"), "1971 ? 1985");
    assert_int_equal(store.calls, 2);
    time_units_drop(first);
    time_units_drop(second);
}

TEST(a_key_is_stable_and_may_come_in_pieces)
{
    assert_int_equal(time_column_key(0, bytes_of_string("a")), 97 * UINT64_C(0x100000001b3));
    assert_int_equal(
        time_column_key(time_column_key(0, bytes_of_string("Row.")), bytes_of_string("TS")),
        time_column_key(0, bytes_of_string("row.ts")));
}
