#include "apps/console/request/guard.h"
#include "tests/support/test.h"

TEST(a_public_url_becomes_the_origin_that_browsers_send)
{
    static const char *const cases[][3] = {
        {"HTTPS://Console.Example:443/", "https://console.example", "__Host-weir"},
        {"https://a.example:8443", "https://a.example:8443", "__Host-weir"},
        {"http://localhost", "http://localhost", "weir-80"},
        {"http://[::1]:7380", "http://[::1]:7380", "weir-7380"},
        {"http://a.example"},
        {"http://127.0.0.1.example"},
        {"https://a.example/weir"},
        {"https://u@a.example"},
        {"a.example"},
        {"https://"},
    };
    for (size_t i = 0; i < sizeof(cases) / sizeof(cases[0]); i++) {
        struct site site;
        struct error error;
        assert_int_equal(site_parse(cases[i][0], &site, &error),
                         cases[i][1] == NULL ? STATUS_INVALID : STATUS_OK);
        if (cases[i][1] != NULL) {
            assert_string_equal(site.origin, cases[i][1]);
            assert_string_equal(site.cookie, cases[i][2]);
        }
    }
}

TEST(the_source_is_the_last_address_that_is_no_trusted_proxy)
{
    static const char *const cases[][3] = {
        {"192.0.2.1", "192.0.2.9", "192.0.2.1"},
        {"10.0.0.1", "192.0.2.8, 192.0.2.9 ,10.0.0.2", "192.0.2.9"},
        {"10.0.0.1", "192.0.2.8, unknown", "10.0.0.1"},
        {"10.0.0.1", "0.0.0.0/0", "10.0.0.1"},
    };
    struct networks proxies;
    assert_int_equal(networks_parse("10.0.0.0/8", &proxies, NULL), STATUS_OK);
    for (size_t i = 0; i < sizeof(cases) / sizeof(cases[0]); i++) {
        const struct http_header header = {bytes_of_string("x-forwarded-for"),
                                           bytes_of_string(cases[i][1])};
        char source[HTTP_SOURCE_BYTES];
        guard_source(&proxies,
                     &(const struct http_request){
                         .source = cases[i][0], .headers = &header, .header_count = 1},
                     source);
        assert_string_equal(source, cases[i][2]);
    }
}

TEST(the_cookie_is_found_by_its_whole_name_in_any_cookie_header)
{
    const struct http_header headers[] = {
        {bytes_of_string("cookie"), bytes_of_string("weir-800=a; xweir-80=b")},
        {bytes_of_string("cookie"), bytes_of_string("c; weir-80=d")}};
    const struct http_request request = {.headers = headers, .header_count = 2};
    assert_true(bytes_equal(guard_cookie(&(const struct site){.cookie = "weir-80"}, &request),
                            bytes_of_string("d")));
}

TEST(ten_failures_block_a_network_for_a_minute_and_successes_do_not_reset_them)
{
    static struct throttle throttle;
    for (int i = 0; i < THROTTLE_ATTEMPTS; i++) {
        assert_true(throttle_take(&throttle, "2001:db8::1", 1));
        throttle_refund(&throttle, "2001:db8::1", 1);
        assert_true(throttle_take(&throttle, "2001:db8::1", 1));
        assert_true(throttle_take(&throttle, "192.0.2.1", 1));
    }
    assert_false(throttle_take(&throttle, "2001:db8::2", THROTTLE_MS));
    assert_true(throttle_take(&throttle, "192.0.2.2", THROTTLE_MS));
    assert_true(throttle_take(&throttle, "2001:db8::1", THROTTLE_MS + 1));
}
