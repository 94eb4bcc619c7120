#include "lib/aws/xml.h"

#include "tests/support/test.h"

static void expect(struct xml *xml, const char *expected)
{
    assert_int_equal(xml_finish(xml), STATUS_OK);
    assert_int_equal(buf_append(xml->out, "", 1), STATUS_OK);
    assert_string_equal((const char *)xml->out->data, expected);
    buf_release(xml->out);
}

TEST(text_never_becomes_markup)
{
    static const char *const cases[][2] = {
        {"", "<a></a>"},
        {"</a><b c=\"d\">&amp;]]>", "<a>&lt;/a&gt;&lt;b c=&quot;d&quot;&gt;&amp;amp;]]&gt;</a>"},
        {"1\t2\r\n3", "<a>1\t2&#xD;\n3</a>"},
        {"\xc3\xa9\xef\xbf\xbd\xf0\x9f\x98\x80", "<a>\xc3\xa9\xef\xbf\xbd\xf0\x9f\x98\x80</a>"},
        {"x\x01y\xffz\xef\xbf\xbe-\xef\xbf\xbf-\xef", "<a>x?y?z?-?-?</a>"},
    };
    for (size_t i = 0; i < sizeof(cases) / sizeof(*cases); i++) {
        struct buf out = {0};
        struct xml xml = xml_writer(&out);
        xml_string(&xml, "a", cases[i][0]);
        expect(&xml, cases[i][1]);
    }
}

TEST(a_zero_byte_does_not_end_text)
{
    struct buf out = {0};
    struct xml xml = xml_writer(&out);
    xml_text(&xml, "a", bytes_of("x\0y", 3));
    xml_text(&xml, "b", (struct bytes){0});
    expect(&xml, "<a>x?y</a><b></b>");
}

TEST(a_response_has_its_result_and_its_request_id)
{
    struct buf out = {0};
    struct xml xml = xml_writer(&out);
    xml_response_begin(&xml, "Get", "urn:a&b");
    xml_result_begin(&xml, "Get");
    xml_number(&xml, "N", UINT64_MAX);
    xml_time(&xml, "T", 951782400999);
    xml_fragment(&xml, bytes_of_string("<F>&lt;</F>"));
    xml_end(&xml);
    xml_response_end(&xml, "<id>");
    expect(&xml, "<GetResponse xmlns=\"urn:a&amp;b\"><GetResult><N>18446744073709551615</N>"
                 "<T>2000-02-29T00:00:00Z</T><F>&lt;</F></GetResult><ResponseMetadata>"
                 "<RequestId>&lt;id&gt;</RequestId></ResponseMetadata></GetResponse>");
}

TEST(an_indented_response_without_a_result)
{
    struct buf out = {0};
    struct xml xml = xml_writer(&out);
    xml.indented = true;
    xml_response_begin(&xml, "Put", "urn:a");
    xml_response_end(&xml, "id");
    expect(&xml, "<PutResponse xmlns=\"urn:a\">\n  <ResponseMetadata>\n"
                 "    <RequestId>id</RequestId>\n  </ResponseMetadata>\n</PutResponse>\n");
}

TEST(a_failed_writer_leaves_the_buffer_as_it_was)
{
    struct buf out = {0};
    assert_int_equal(buf_append(&out, "kept", 4), STATUS_OK);
    struct xml xml = xml_writer(&out);
    xml_begin(&xml, "a");
    xml_fragment(&xml, bytes_of("x", SIZE_MAX)); /* no buffer can grow by this */
    xml_end(&xml);
    assert_int_equal(xml_finish(&xml), STATUS_NO_MEMORY);
    assert_true(bytes_equal(buf_bytes(&out), bytes_of_string("kept")));
    buf_release(&out);
}
