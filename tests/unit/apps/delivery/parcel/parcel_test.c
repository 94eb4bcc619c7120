/* Records on their way to targets without objects: which go together, and what they are called. */
#include "apps/delivery/parcel/parcel.h"

#include "base/cleanup.h"
#include "tests/support/test.h"

static void add(struct bundle *bundle, uint64_t index, uint32_t sub_sequence, const char *text)
{
    const struct item item = {.index = index, .sub_sequence = sub_sequence, .arrival_ms = 1000};
    struct group *group = bundle_group(bundle, NULL, NULL, 0, 1000);
    assert_non_null(group);
    assert_int_equal(bundle_add(bundle, group, bytes_of_string(text), bytes_of("\n", 1), &item),
                     STATUS_OK);
}

TEST(a_request_has_as_many_records_as_fit_and_one_at_least)
{
    AUTO(bundle_release) struct bundle bundle = {0};
    add(&bundle, 1, 0, "aaaa");
    add(&bundle, 2, 0, "bb");
    add(&bundle, 3, 0, "cc");
    struct parcel parcel = {.group = &bundle.groups[0]};
    assert_int_equal(parcel_count(&parcel, 10, 6), 2);
    assert_int_equal(parcel_count(&parcel, 10, 1), 1);
    assert_int_equal(parcel_count(&parcel, 1, 100), 1);
    parcel.most = 2;
    assert_int_equal(parcel_count(&parcel, 10, 100), 2);
    parcel.first = 2;
    assert_int_equal(parcel_count(&parcel, 10, 100), 1);
}

/* Half of a request that was too large is another request: an endpoint that has it would take the
 * whole for a repetition. */
TEST(a_request_of_other_records_has_another_id)
{
    AUTO(bundle_release) struct bundle bundle = {0};
    char whole[PARCEL_ID_BYTES], half[PARCEL_ID_BYTES], again[PARCEL_ID_BYTES];
    add(&bundle, 1, 0, "a");
    const struct parcel parcel = {.group = &bundle.groups[0], .origin = {.delivery = 7}};
    parcel_id(&parcel, 2, whole);
    parcel_id(&parcel, 1, half);
    parcel_id(&parcel, 2, again);
    assert_string_not_equal(whole, half);
    assert_string_equal(whole, again);
}

TEST(each_part_of_a_record_has_a_name_of_its_own_wherever_a_request_begins)
{
    AUTO(bundle_release) struct bundle bundle = {0};
    char names[4][PARCEL_DOCUMENT_BYTES], again[PARCEL_DOCUMENT_BYTES];
    uint32_t part = UINT32_MAX;
    add(&bundle, 1, 0, "a");
    add(&bundle, 1, 0, "b");
    add(&bundle, 1, 0, "c");
    add(&bundle, 1, 1, "d");
    const struct parcel parcel = {.group = &bundle.groups[0], .shard_created_s = 1};
    for (size_t i = 0; i < 4; i++) {
        document_name(&parcel, i, &part, names[i]);
        for (size_t j = 0; j < i; j++) {
            assert_string_not_equal(names[i], names[j]);
        }
    }
    for (size_t i = 0; i < 4; i++) {
        part = UINT32_MAX;
        document_name(&parcel, i, &part, again);
        assert_string_equal(again, names[i]);
    }
}

TEST(a_request_with_other_records_of_a_function_has_another_id)
{
    static const struct spec transforming = {.function = "f"};
    struct item accepted[] = {{.index = 1}, {.index = 3}};
    const struct group passed = {.items = accepted, .records = 2};
    const struct parcel request = {.spec = &transforming, .group = &passed};
    char first[PARCEL_ID_BYTES], again[PARCEL_ID_BYTES];
    parcel_id(&request, 2, first);
    accepted[1].size = 7;
    parcel_id(&request, 2, again);
    assert_string_equal(first, again);
    accepted[1].index = 2;
    parcel_id(&request, 2, again);
    assert_string_not_equal(first, again);
}

TEST(a_function_that_leaves_nothing_out_changes_no_id)
{
    static const struct spec transforming = {.function = "f"};
    struct item accepted[] = {{.index = 5}, {.index = 6}};
    const struct group passed = {.items = accepted, .records = 2};
    struct parcel request = {.group = &passed, .origin = {.offset = 5}};
    char plain[PARCEL_ID_BYTES], id[PARCEL_ID_BYTES];
    parcel_id(&request, 2, plain);
    request.spec = &transforming;
    parcel_id(&request, 2, id);
    assert_string_equal(plain, id);
    accepted[1].index = 7;
    parcel_id(&request, 2, id);
    assert_string_not_equal(plain, id);
}
