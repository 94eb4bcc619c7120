#include "proto/net/relayed.h"

#include <arpa/inet.h>
#include <netinet/in.h>

#include "tests/support/test.h"

#define BEGINS "\r\n\r\n\0\r\nQUIT\n"
/* 10.1.2.3:1000 to 10.1.0.5:443 */
#define FROM_V4 "\x0a\x01\x02\x03\x0a\x01\x00\x05\x03\xe8\x01\xbb"
#define TEXT(literal)                                                   \
    {                                                                   \
        .data = (const uint8_t *)(literal), .size = sizeof(literal) - 1 \
    }

TEST(a_header_tells_the_client_and_its_endpoint)
{
    /* With a CRC and a name that nobody needs, as AWS's load balancers send them. */
    static const struct bytes header = TEXT(BEGINS "\x21\x11\0\x20" FROM_V4 "\x03\0\x04"
                                                   "abcd"
                                                   "\xea\0\x07\x01"
                                                   "vpce-1"
                                                   "\x04\0\0"
                                                   "GET");
    struct relayed told;
    assert_int_equal(relayed_read(header, &told), RELAYED_GOOD);
    assert_int_equal(told.size, header.size - 3);
    assert_string_equal(told.endpoint, "vpce-1");
    const struct sockaddr_in *source = (const struct sockaddr_in *)(const void *)&told.source;
    assert_int_equal(source->sin_family, AF_INET);
    assert_int_equal(ntohl(source->sin_addr.s_addr), 0x0a010203);
    assert_int_equal(ntohs(source->sin_port), 1000);
    for (size_t size = 0; size < told.size; size++) {
        struct relayed part;
        assert_int_equal(relayed_read(bytes_of(header.data, size), &part), RELAYED_SHORT);
    }
}

TEST(version_1_is_a_line)
{
    static const struct bytes header = TEXT("PROXY TCP4 10.1.2.3 10.1.0.5 1000 443\r\nGET");
    struct relayed told;
    for (size_t size = 0; size < header.size - 3; size++) {
        assert_int_equal(relayed_read(bytes_of(header.data, size), &told), RELAYED_SHORT);
    }
    assert_int_equal(relayed_read(header, &told), RELAYED_GOOD);
    assert_int_equal(told.size, header.size - 3);
    const struct sockaddr_in *source = (const struct sockaddr_in *)(const void *)&told.source;
    assert_int_equal(ntohl(source->sin_addr.s_addr), 0x0a010203);
    assert_int_equal(ntohs(source->sin_port), 1000);
    assert_int_equal(relayed_read(bytes_of_string("PROXY TCP6 fd00::1 fd00::2 1 2\r\n"), &told),
                     RELAYED_GOOD);
    assert_int_equal(told.source.ss_family, AF_INET6);
    assert_int_equal(relayed_read(bytes_of_string("PROXY UNKNOWN\r\n"), &told), RELAYED_GOOD);
    assert_int_equal(told.source.ss_family, 0);
}

TEST(a_health_check_speaks_for_the_load_balancer_itself)
{
    static const struct bytes check = TEXT(BEGINS "\x20\0\0\0");
    struct relayed told;
    assert_int_equal(relayed_read(check, &told), RELAYED_GOOD);
    assert_int_equal(told.size, 16);
    assert_int_equal(told.source.ss_family, 0);
}

TEST(what_cannot_be_read_is_no_header)
{
    static const struct bytes bad[] = {
        TEXT("GET / HTTP/1.1\r\n"),
        TEXT("POST / HTTP/1.1\r\n"),
        TEXT("PROXY TCP6 10.1.2.3 10.1.0.5 1000 443\r\n"),
        TEXT("PROXY TCP4 10.1.2.3 10.1.0.5 65536 443\r\n"),
        TEXT("PROXY TCP4 10.1.2.3 10.1.0.5 1000\r\n443\r\n"),
        TEXT(BEGINS "\x11\x11\0\x0c" FROM_V4),
        TEXT(BEGINS "\x21\x12\0\x0c" FROM_V4),              /* UDP */
        TEXT(BEGINS "\x21\x21\0\x0c" FROM_V4),              /* too short for IPv6 */
        TEXT(BEGINS "\x21\x11\xff\xff" FROM_V4),            /* too long */
        TEXT(BEGINS "\x21\x11\0\x0f" FROM_V4 "\xea\0\x01"), /* an extension without its end */
        TEXT(BEGINS "\x21\x11\0\x13" FROM_V4 "\xea\0\x04\x01"
                    "a b"),                                     /* no id */
        TEXT(BEGINS "\x21\x11\0\x10" FROM_V4 "\xea\0\x01\x01"), /* an empty one */
    };
    for (size_t i = 0; i < sizeof(bad) / sizeof(bad[0]); i++) {
        struct relayed told;
        assert_int_equal(relayed_read(bad[i], &told), RELAYED_BAD);
    }
}
