/* --bucket and --prefix as people type them. */
#include "lib/archive/location.h"

#include "tests/support/test.h"

static void reads_as(const char *bucket, const char *prefix, const char *wanted_bucket,
                     const char *wanted_prefix)
{
    struct archive_location location;
    struct error error;
    assert_int_equal(archive_location_read(bucket, prefix, &location, &error), STATUS_OK);
    assert_string_equal(location.bucket, wanted_bucket);
    assert_string_equal(location.prefix, wanted_prefix);
}

static enum status status_of(const char *bucket, const char *prefix)
{
    struct archive_location location;
    struct error error;
    return archive_location_read(bucket, prefix, &location, &error);
}

TEST(a_url_names_bucket_and_prefix)
{
    reads_as("weir", "/prod/eu/", "weir", "prod/eu");
    reads_as("s3://weir/prod/eu/", NULL, "weir", "prod/eu");
    reads_as("s3://weir/", "prod", "weir", "prod");
    reads_as(NULL, NULL, "", "");
}

TEST(what_could_mean_two_places_is_rejected)
{
    assert_int_equal(status_of("s3://weir/prod", "eu"), STATUS_INVALID);
    assert_int_equal(status_of("https://store.example/weir", NULL), STATUS_INVALID);
    assert_int_equal(status_of("weir", "s3://weir/prod"), STATUS_INVALID);
    assert_int_equal(status_of("", NULL), STATUS_INVALID);
}
