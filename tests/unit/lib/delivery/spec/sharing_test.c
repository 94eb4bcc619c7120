/* Which URLs a store's list admits, and which prefixes lie in the archive. */
#include "lib/delivery/spec/sharing.h"

#include "tests/support/test.h"

static bool admits(const char *url)
{
    static const struct target store = {.share_with = "db.example:5439,search.example,[::1]"};
    return sharing_check(&store, url, &(struct error){0}) == STATUS_OK;
}

TEST(every_server_of_a_url_must_be_listed)
{
    assert_true(admits("postgresql://DB.example:5439/d?sslmode=require"));
    assert_true(admits("postgresql://db.example:5439,[::1]:7/d"));
    assert_true(admits("https://search.example:9200/path"));
    assert_false(admits("postgresql://db.example:54390/d"));
    assert_false(admits("postgresql://db.example:5439,other.example/d"));
    assert_false(admits("postgresql://db.example:5439/d?host=other.example"));
    assert_false(admits("postgresql://db.example:5439/d?%68ost=other.example"));
    assert_false(admits("postgresql://db.example:5439/d?port=1"));
    assert_false(admits("https://search.example.other.example"));
    assert_false(admits("https://search.example:1@other.example"));
    assert_false(admits(""));
}

TEST(another_path_is_the_same_server)
{
    assert_true(sharing_is_same_server("https://a.example/x", "https://a.example/y?host=b"));
    assert_false(
        sharing_is_same_server("https://a.example/x,https://b.example", "https://a.example/x"));
    assert_false(sharing_is_same_server("http://a.example/x", "https://a.example/x"));
    assert_false(sharing_is_same_server("https://a.example:1/x", "https://a.example/x"));
    assert_false(sharing_is_same_server("postgresql://a/d?host=b", "postgresql://a/d"));
    assert_false(sharing_is_same_server("postgresql://a/d?host=b", ""));
}

TEST(only_the_archives_own_prefix_counts)
{
    static const struct spec spec = {.target = "lake", .bucket = "raw", .prefix = "weir2/"};
    assert_true(sharing_writes_into(&spec, (struct store_area){"lake", "raw", ""}));
    assert_true(sharing_writes_into(&spec, (struct store_area){"lake", "", "raw/weir2"}));
    assert_false(sharing_writes_into(&spec, (struct store_area){"lake", "raw", "weir"}));
    assert_false(sharing_writes_into(&spec, (struct store_area){"lake", "ra", ""}));
    assert_false(sharing_writes_into(&spec, (struct store_area){"cold", "raw", ""}));
}

TEST(the_error_prefix_of_each_table_counts)
{
    static const struct spec spec = {.target = "catalog",
                                     .backup = "lake",
                                     .backup_bucket = "raw",
                                     .error_prefix = "errors/",
                                     .tables = "db.a\t\t\t\ndb.b\t\t\tweir/b/\n"};
    assert_true(sharing_writes_into(&spec, (struct store_area){"lake", "raw", "weir"}));
    assert_false(sharing_writes_into(&spec, (struct store_area){"lake", "raw", "other"}));
}
