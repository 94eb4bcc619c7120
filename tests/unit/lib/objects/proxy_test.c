/* Which hosts are reached through the proxy. */
#include "lib/objects/proxy.h"

#include <string.h>

#include "tests/support/test.h"

TEST(a_listed_name_stands_for_itself_and_its_subdomains)
{
    proxy_configure("http://proxy.example:3128", "store.example, *.hooks.example,10.0.0.7");
    assert_true(proxy_serves("https://store.example"));
    assert_true(proxy_serves("https://Raw.STORE.example:9000/key?x=1"));
    assert_true(proxy_serves("http://user:secret@a.hooks.example/"));
    assert_true(proxy_serves("http://10.0.0.7:9000"));
    proxy_configure("", "");
    assert_false(proxy_serves("https://store.example"));
}

TEST(only_the_host_of_a_url_counts)
{
    static const char *const urls[] = {"https://mystore.example",
                                       "https://store.example.other",
                                       "https://store.example@localhost/",
                                       "https://localhost#.store.example",
                                       "https://localhost?.store.example",
                                       "https://localhost\\.store.example",
                                       "https://localhost%2f.store.example",
                                       "https://[::1]/store.example",
                                       "http://127.0.0.1",
                                       ""};
    proxy_configure("http://proxy.example:3128", "store.example,0.1");
    for (size_t i = 0; i < sizeof(urls) / sizeof(*urls); i++) {
        assert_false(proxy_serves(urls[i]));
    }
    proxy_configure("", "");
}

TEST(settings_are_checked_and_no_password_is_shown)
{
    static const char *const bad[][2] = {{"http://u:secret@proxy:3128", ""},
                                         {"", "store.example"},
                                         {"http://u:secret@proxy", "store.example"},
                                         {"socks5://u:secret@proxy:1080", "store.example"},
                                         {"http://proxy:3128", "*"},
                                         {"http://proxy:3128", "."},
                                         {"http://proxy:3128", "https://store.example"}};
    struct error error;
    assert_int_equal(proxy_check("", "", &error), STATUS_OK);
    assert_int_equal(proxy_check("http://u:secret@[::1]:80", ".a.example, b", &error), STATUS_OK);
    for (size_t i = 0; i < sizeof(bad) / sizeof(*bad); i++) {
        assert_int_equal(proxy_check(bad[i][0], bad[i][1], &error), STATUS_INVALID);
        assert_null(strstr(error.text, "secret"));
    }
}
