#include "lib/topics/endpoint.h"

#include "tests/support/test.h"

TEST(a_password_is_kept_apart_from_its_url)
{
    static const char *const cases[][4] = {
        {"http://h:1/a@b?c", "http://h:1/a@b?c", "http://h:1/a@b?c", ""},
        {"http://u:p%40+@[::1]/", "http://u:****@[::1]/", "http://[::1]/", "u:p@+"},
        {"http://u:a@b@h", "http://u:****@h", "http://h", "u:a@b"},
        {"http://good.example@h#", "http://good.example:****@h#", "http://h#", "good.example:"},
    };
    struct arena arena = {0};
    struct endpoint e;
    for (size_t i = 0; i < sizeof(cases) / sizeof(*cases); i++) {
        assert_null(endpoint_parse(bytes_of_string(cases[i][0]), "http", &arena, &e));
        assert_true(bytes_equal(e.shown, bytes_of_string(cases[i][1])));
        assert_true(bytes_equal(e.bare, bytes_of_string(cases[i][2])));
        assert_true(bytes_equal(e.secret, bytes_of_string(cases[i][3])));
    }
    arena_release(&arena);
}

TEST(urls_that_parsers_could_read_differently_are_rejected)
{
    static const char *const urls[] = {
        "",           "http",          "https://h",     "http:///h",
        "http://:1",  "http://u@",     "http://h\\@i",  "http://h/\r\n",
        "http://%68", "http://u:%4@h", "http://u:%0a@h"};
    struct arena arena = {0};
    struct endpoint e;
    for (size_t i = 0; i < sizeof(urls) / sizeof(*urls); i++) {
        assert_non_null(endpoint_parse(bytes_of_string(urls[i]), "http", &arena, &e));
    }
    arena_release(&arena);
}
