/* The keys of an erasure, and what becomes of an aggregate. */
#include "proto/wire/erased_keys.h"
#include "tests/support/test.h"

static const uint8_t salt[ERASED_KEY_BYTES] = {7};

static struct erased_keys keys_of_ann(uint8_t room[ERASED_KEY_BYTES])
{
    erased_key_digest(bytes_of_string("ann"), room);
    erased_key_fingerprint(salt, room, room);
    return (struct erased_keys){salt, bytes_of(room, ERASED_KEY_BYTES)};
}

static struct bytes aggregate_of(struct kpl_builder *builder, const char *first, const char *second)
{
    struct bytes all;
    const struct record records[] = {{bytes_of_string(first), bytes_of_string("1"), {0}, false},
                                     {bytes_of_string(second), bytes_of_string("2"), {0}, false}};
    kpl_builder_reset(builder);
    assert_int_equal(kpl_builder_add(builder, &records[0], SIZE_MAX), STATUS_OK);
    assert_int_equal(kpl_builder_add(builder, &records[1], SIZE_MAX), STATUS_OK);
    assert_int_equal(kpl_builder_finish(builder, &all), STATUS_OK);
    return all;
}

TEST(a_key_is_found_as_it_is_and_by_its_label)
{
    uint8_t room[ERASED_KEY_BYTES];
    char label[ERASED_LABEL_BYTES];
    const struct erased_keys keys = keys_of_ann(room);
    assert_true(erased_keys_have(&keys, bytes_of_string("ann")));
    assert_false(erased_keys_have(&keys, bytes_of_string("Ann")));
    erased_key_label(bytes_of_string("ann"), label);
    assert_true(erased_keys_have_label(&keys, bytes_of_string(label)));
    assert_false(erased_keys_have_label(&keys, bytes_of_string("ann")));
}

TEST(a_blanked_record_stays_inside_or_outside_of_its_shard)
{
    uint8_t room[ERASED_KEY_BYTES];
    struct kpl_builder from = {0}, to = {0};
    struct bytes out;
    const struct erased_keys keys = keys_of_ann(room);
    const struct hash_key ann = hash_key_of_partition_key(bytes_of_string("ann")),
                          bob = hash_key_of_partition_key(bytes_of_string("bob")), zero = {0};
    const struct hash_range ranges[] = {{ann, ann}, {bob, bob}, {zero, zero}};
    for (size_t i = 0; i < 3; i++) {
        struct kpl_view view;
        struct kpl_record user;
        assert_int_equal(
            erased_keys_blank(&keys, aggregate_of(&from, "ann", "bob"), ranges[i], &to, &out),
            STATUS_OK);
        assert_int_equal(kpl_open(out, &view), STATUS_OK);
        assert_true(kpl_next(&view, &user) && bytes_equal(user.key, bytes_of_string(ERASED_KEY)));
        assert_true(user.data.size == 0 && kpl_in_range(&user, ranges[i]) == (i == 0));
        assert_true(kpl_next(&view, &user) && bytes_equal(user.data, bytes_of_string("2")));
        kpl_release(&view);
    }
    assert_int_equal(
        erased_keys_blank(&keys, aggregate_of(&from, "ann", "ann"), ranges[0], &to, &out),
        STATUS_NOT_FOUND);
    assert_int_equal(
        erased_keys_blank(&keys, aggregate_of(&from, "bob", "eve"), ranges[0], &to, &out),
        STATUS_EXISTS);
    assert_int_equal(erased_keys_blank(&keys, bytes_of_string("ann"), ranges[0], &to, &out),
                     STATUS_INVALID);
    kpl_builder_release(&from);
    kpl_builder_release(&to);
}
