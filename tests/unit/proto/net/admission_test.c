#include "proto/net/admission.h"

#include "tests/support/test.h"

enum { PLACES = 12, GUESTS = 40 };

struct entry {
    struct admission admission;
    struct guest guest[GUESTS];
    uint32_t come;
    struct guest *left;
    const char *why;
};

static void open_door(struct entry *door, const struct net_source_limits *limits)
{
    *door = (struct entry){0};
    admission_init(&door->admission, PLACES, limits, 7);
}

static struct guest *comes(struct entry *door, const char *address)
{
    struct guest *guest = &door->guest[door->come++];
    door->why = admission_take(&door->admission, address, 1000, guest, &door->left);
    return guest;
}

static void close_door(struct entry *door)
{
    for (uint32_t i = 0; i < door->come; i++) {
        admission_leave(&door->admission, &door->guest[i]);
    }
    admission_release(&door->admission);
}

TEST(clients_that_sign_may_take_every_place_from_one_address)
{
    struct entry door;
    open_door(&door, &(struct net_source_limits){0});
    for (int i = 0; i < PLACES; i++) {
        struct guest *guest = comes(&door, "10.0.0.1");
        assert_null(door.why);
        assert_null(door.left);
        admission_know(&door.admission, guest, 1000);
    }
    assert_true(admission_is_full(&door.admission));
    (void)comes(&door, "10.0.0.2");
    assert_non_null(door.why);
    close_door(&door);
}

TEST(strangers_of_one_address_take_half_of_the_places_and_replace_their_own)
{
    struct entry door;
    open_door(&door, &(struct net_source_limits){0});
    struct guest *first = comes(&door, "10.0.0.1");
    for (int i = 1; i < PLACES / 2; i++) {
        (void)comes(&door, "10.0.0.1");
        assert_null(door.left);
    }
    struct guest *other = comes(&door, "10.0.0.2");
    assert_null(door.left);
    (void)comes(&door, "10.0.0.1");
    assert_null(door.why);
    assert_ptr_equal(door.left, first);
    assert_non_null(other->source);
    close_door(&door);
}

TEST(whoever_comes_to_a_full_house_gets_the_place_of_its_oldest_stranger)
{
    struct entry door;
    open_door(&door, &(struct net_source_limits){0});
    static const char *const crowd[] = {"10.0.1.1", "10.0.1.2", "10.0.1.3", "10.0.1.4",
                                        "10.0.1.5", "10.0.1.6", "10.0.1.7", "10.0.1.8",
                                        "10.0.1.9", "10.0.2.1", "10.0.2.2", "10.0.2.3"};
    for (int i = 0; i < PLACES; i++) {
        (void)comes(&door, crowd[i]);
        assert_null(door.left);
    }
    (void)comes(&door, "10.0.0.1");
    assert_null(door.why);
    assert_ptr_equal(door.left, &door.guest[0]);
    close_door(&door);
}

TEST(an_administrators_limits_hold_for_everybody)
{
    struct entry door;
    open_door(&door, &(struct net_source_limits){.connections = 2});
    admission_know(&door.admission, comes(&door, "10.0.0.1"), 1000);
    admission_know(&door.admission, comes(&door, "10.0.0.1"), 1000);
    (void)comes(&door, "10.0.0.1");
    assert_non_null(strstr(door.why, "source-connections"));
    close_door(&door);
    open_door(&door, &(struct net_source_limits){.handshakes = 1});
    for (int i = 0; i < SOURCE_BURST_S; i++) {
        admission_know(&door.admission, comes(&door, "10.0.0.1"), 1000);
        assert_null(door.why);
    }
    (void)comes(&door, "10.0.0.1");
    assert_non_null(strstr(door.why, "source-handshakes"));
    close_door(&door);
}

TEST(an_address_is_known_for_ten_minutes)
{
    struct entry door;
    open_door(&door, &(struct net_source_limits){0});
    struct guest *guest = comes(&door, "10.0.0.1");
    assert_false(admission_knows(&door.admission, "10.0.0.1", 1000));
    admission_know(&door.admission, guest, 1000);
    admission_leave(&door.admission, guest);
    assert_true(admission_knows(&door.admission, "10.0.0.1", 1000));
    assert_false(admission_knows(&door.admission, "10.0.0.2", 1000));
    assert_false(admission_knows(&door.admission, "10.0.0.1", 1000 + ADMISSION_KNOWN_MS));
    close_door(&door);
}
