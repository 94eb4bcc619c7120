#include "broker/kafka/addresses.h"

#include "tests/support/test.h"

static const char *outcome(uint16_t tls, uint16_t cleartext, const char *endpoints,
                           const char *advertised)
{
    static struct kafka_addresses addresses;
    static struct error error;
    const struct kafka_address_keys keys = {.listen_host = "0.0.0.0",
                                            .advertised = advertised,
                                            .endpoints = endpoints,
                                            .listen_port = tls,
                                            .cleartext_port = cleartext,
                                            .default_host = "b1"};
    return kafka_addresses_read(&keys, &addresses, &error) == STATUS_OK ? addresses.text
                                                                        : error.text;
}

TEST(listeners_are_advertised_at_the_host_or_their_own_address)
{
    assert_string_equal(outcome(0, 0, "", ""), "");
    assert_string_equal(outcome(0, 0, "", "example.com"), "");
    assert_string_equal(outcome(1, 2, "a@vpc-7=10.1.0.5:3, b=0.0.0.0:4", ""),
                        "tls=b1:1,cleartext=b1:2,a=10.1.0.5:3,b=b1:4");
}

TEST(an_entry_with_a_name_counts_before_one_without)
{
    assert_string_equal(outcome(1, 0, "", "h:9"), "tls=h:9");
    assert_string_equal(outcome(0, 2, "", "[::1]:9"), "cleartext=[::1]:9");
    assert_string_equal(outcome(1, 2, "a=10.1.0.5:3", "::1"),
                        "tls=[::1]:1,cleartext=[::1]:2,a=10.1.0.5:3");
    assert_string_equal(outcome(1, 2, "a=10.1.0.5:3", "tls=t:9, h; a=e"),
                        "tls=t:9,cleartext=h:2,a=e:3");
}

TEST(mistakes_name_their_key)
{
    const char *const cases[][3] = {
        {"", "h:9", "kafka-advertised: two listeners cannot share a port"},
        {"", "a=h", "kafka-advertised: no listener is named 'a'"},
        {"", "0.0.0.0", "kafka-advertised: clients cannot connect to '0.0.0.0'"},
        {"", "tls=", "kafka-advertised: "},
        {"", "tls=h:70000", "kafka-advertised: "},
        {"", "SSL://h:9", "kafka-advertised: "},
        {"tls=h:3", "", "kafka-endpoints: 'tls' is the name of another listener"},
        {"a=h:3, a=h:4", "", "kafka-endpoints: 'a' is the name of another listener"},
        {"h:3", "", "kafka-endpoints: "},
    };
    for (size_t i = 0; i < sizeof(cases) / sizeof(cases[0]); i++) {
        assert_memory_equal(outcome(1, 2, cases[i][0], cases[i][1]), cases[i][2],
                            strlen(cases[i][2]));
    }
    assert_non_null(strstr(outcome(1, 1, "", ""), "they must differ"));
}

TEST(another_brokers_listener_is_found_by_its_whole_name)
{
    static const char text[] = "ab=h:1,b=[::1]:2,a=i:3";
    struct address found;
    assert_true(kafka_address_in(text, "a", &found) && found.port == 3);
    assert_true(kafka_address_in(text, "b", &found) && found.port == 2);
    assert_string_equal(found.host, "::1");
    assert_false(kafka_address_in(text, "tls", &found));
    assert_false(kafka_address_in("", "tls", &found));
}
