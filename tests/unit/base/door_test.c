#include "base/door.h"

#include "tests/support/test.h"

TEST(doors_have_ids_networks_and_addresses)
{
    struct doors doors;
    struct error error;
    assert_int_equal(
        doors_parse("vpce-1@vpc-7=10.1.0.5:7441,\n vpce-2=[::1]:7442;", true, &doors, &error),
        STATUS_OK);
    assert_int_equal(doors.count, 2);
    assert_string_equal(doors.door[0].id, "vpce-1");
    assert_string_equal(doors.door[0].network, "vpc-7");
    assert_string_equal(doors.at[0].host, "10.1.0.5");
    assert_int_equal(doors.at[0].port, 7441);
    assert_string_equal(doors.door[1].network, "");
    assert_string_equal(doors.at[1].host, "::1");
    assert_ptr_equal(doors_find(&doors, "vpce-2"), &doors.door[1]);
    assert_null(doors_find(&doors, "vpce-3"));
    assert_int_equal(doors_parse_files("vpce-2=/etc/weir/2.pem", &doors, &error), STATUS_OK);
    assert_int_equal(doors.file[0].size, 0);
    assert_true(bytes_equal(doors.file[1], bytes_of_string("/etc/weir/2.pem")));
    assert_int_equal(doors_parse_files("vpce-3=/a", &doors, &error), STATUS_INVALID);
    assert_int_equal(doors_parse_files("vpce-2=", &doors, &error), STATUS_INVALID);
    assert_int_equal(doors_parse(" ", true, &doors, &error), STATUS_OK);
    assert_int_equal(doors.count, 0);
}

TEST(an_address_of_this_machine_may_be_a_door)
{
    struct doors doors;
    struct error error;
    assert_int_equal(doors_parse("vpce-1=10.1.0.5, vpce-6=fd00::5", false, &doors, &error),
                     STATUS_OK);
    assert_string_equal(doors_at(&doors, "10.1.0.5")->id, "vpce-1");
    assert_string_equal(doors_at(&doors, "::ffff:10.1.0.5")->id, "vpce-1");
    assert_string_equal(doors_at(&doors, "fd00:0::5")->id, "vpce-6");
    assert_null(doors_at(&doors, "10.1.0.50"));
    assert_null(doors_at(&doors, ""));
}

TEST(what_is_no_door_is_refused_with_its_fault)
{
    static const struct {
        const char *text;
        bool with_ports;
        const char *says;
    } table[] = {
        {"10.1.0.5:7441", true, "an id is missing"},
        {"=10.1.0.5:7441", true, "an endpoint ID"},
        {"a b=10.1.0.5:7441", true, "an id is missing"},
        {"a@=10.1.0.5:7441", true, "and a VPC ID"},
        {"a=10.1.0.5", true, "a port is missing"},
        {"a=1=10.1.0.5:1", true, "one = is enough"},
        {"a=", true, "an address is missing"},
        {"a=10.1.0.5:7441", false, "without a port"},
        {"a=10.1.0.0/24", false, "without a port"},
        {"a=host", false, "in numbers"},
        {"a=h:1 b=h:1", true, "the same address"},
        {"a@x=h:1 a@y=h:2", true, "different networks"},
        {"a=h:1 a=h:2 a=h:3 a=h:4 a=h:5 a=h:6 a=h:7 a=h:8 a=h:9", true, "there can be 8"},
    };
    for (size_t i = 0; i < sizeof(table) / sizeof(table[0]); i++) {
        struct doors doors;
        struct error error = {0};
        assert_int_equal(doors_parse(table[i].text, table[i].with_ports, &doors, &error),
                         STATUS_INVALID);
        assert_non_null(strstr(error.text, table[i].says));
    }
}

TEST(an_address_lies_in_one_of_the_networks)
{
    struct networks networks;
    struct error error;
    assert_int_equal(networks_parse("10.0.0.0/24, 10.0.1.7 fd00::/8", &networks, &error),
                     STATUS_OK);
    assert_true(networks_have(&networks, "10.0.0.200"));
    assert_true(networks_have(&networks, "10.0.1.7"));
    assert_true(networks_have(&networks, "fd12::1"));
    assert_false(networks_have(&networks, "10.0.1.8"));
    assert_false(networks_have(&networks, "nobody"));
    assert_int_equal(networks_parse("10.0.0.0/33", &networks, &error), STATUS_INVALID);
    assert_non_null(strstr(error.text, "10.0.0.0/33"));
}
