#include <stdlib.h>

#include "base/sources.h"
#include "tests/support/test.h"

static struct source *connect_from(struct sources *sources, const char *address)
{
    struct source *source;
    assert_int_equal(sources_connect(sources, address, 2, &source), STATUS_OK);
    return source;
}

TEST(an_address_has_so_many_connections)
{
    struct sources sources;
    struct source *more;
    sources_init(&sources, 1);
    struct source *a = connect_from(&sources, "10.0.0.1");
    assert_ptr_equal(connect_from(&sources, "10.0.0.1"), a);
    assert_int_equal(sources_connect(&sources, "10.0.0.1", 2, &more), STATUS_BUSY);
    struct source *b = connect_from(&sources, "10.0.0.2");
    assert_ptr_not_equal(a, b);
    sources_disconnect(a);
    assert_ptr_equal(connect_from(&sources, "10.0.0.1"), a);
    sources_disconnect(a);
    sources_disconnect(a);
    sources_disconnect(b);
    sources_release(&sources);
}

TEST(a_customers_whole_network_is_one_source)
{
    struct sources sources;
    sources_init(&sources, 7);
    struct source *a = connect_from(&sources, "2001:db8:1:2:3:4:5:6");
    assert_ptr_equal(connect_from(&sources, "2001:db8:1:2::1"), a);
    struct source *b = connect_from(&sources, "2001:db8:1:3::1");
    assert_ptr_not_equal(a, b);
    sources_disconnect(a);
    sources_disconnect(a);
    sources_disconnect(b);
    sources_release(&sources);
}

/* As a listener on "::" sees who comes by IPv4. */
TEST(addresses_of_ipv4_within_ipv6_are_sources_of_their_own)
{
    struct sources sources;
    sources_init(&sources, 7);
    struct source *a = connect_from(&sources, "::ffff:10.0.0.1");
    struct source *b = connect_from(&sources, "::ffff:10.0.0.2");
    assert_ptr_not_equal(a, b);
    assert_ptr_equal(connect_from(&sources, "10.0.0.1"), a);
    sources_disconnect(a);
    sources_disconnect(a);
    sources_disconnect(b);
    sources_release(&sources);
}

/* Names of up to 64 characters are counted, too. */
TEST(names_that_differ_at_their_end_are_sources_of_their_own)
{
    struct sources sources;
    sources_init(&sources, 7);
    struct source *a =
        connect_from(&sources, "analytics-pipeline.eu-central-1.production.customer@example.com1");
    struct source *b =
        connect_from(&sources, "analytics-pipeline.eu-central-1.production.customer@example.com2");
    assert_ptr_not_equal(a, b);
    sources_disconnect(a);
    sources_disconnect(b);
    sources_release(&sources);
}

TEST(a_source_stays_until_its_bytes_are_gone)
{
    struct sources sources;
    sources_init(&sources, 0);
    struct source *a = connect_from(&sources, "10.0.0.1");
    sources_hold(a)->unverified = 100;
    sources_disconnect(a);
    assert_int_equal(a->unverified, 100);
    assert_ptr_equal(connect_from(&sources, "10.0.0.1"), a);
    sources_drop(a);
    sources_disconnect(a);
    sources_release(&sources);
}

static uint32_t taken(struct source_rates *rates, const char *address, uint64_t now_ms)
{
    uint32_t count = 0;
    while (count < 10000 && source_rates_take(rates, 3, address, now_ms, 20)) {
        count++;
    }
    return count;
}

TEST(an_address_may_come_so_often_and_no_oftener)
{
    struct source_rates *rates = calloc(1, sizeof(*rates));
    assert_non_null(rates);
    assert_int_equal(taken(rates, "10.0.0.1", 5), 20 * SOURCE_BURST_S);
    assert_int_equal(taken(rates, "10.0.0.1", 5), 0);
    assert_int_equal(taken(rates, "10.0.0.2", 5), 20 * SOURCE_BURST_S); /* not its fault */
    assert_int_equal(taken(rates, "10.0.0.1", 54), 0);
    assert_int_equal(taken(rates, "10.0.0.1", 55), 1);
    assert_int_equal(taken(rates, "10.0.0.1", 1055), 20);
    assert_int_equal(taken(rates, "10.0.0.1", UINT64_C(1) << 50), 20 * SOURCE_BURST_S);
    /* One customer's IPv6 addresses are one source. */
    assert_int_equal(taken(rates, "2001:db8:1:2::1", 5), 20 * SOURCE_BURST_S);
    assert_int_equal(taken(rates, "2001:db8:1:2:ffff::9", 5), 0);
    assert_int_equal(taken(rates, "2001:db8:1:3::1", 5), 20 * SOURCE_BURST_S);
    free(rates);
}
