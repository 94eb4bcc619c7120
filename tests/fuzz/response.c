/* Responses of the server that weir dev forwards to. What is accepted can be passed on, and a cut
 * response never passes for one with another body, unless only the connection marks its end. */
#include "lib/http/response.h"

#include "lib/http/http1.h"
#include "tests/fuzz/fuzz.h"

static void check_cut(struct bytes input, bool is_head, const struct http_response *whole)
{
    struct http_response cut;
    if (http_response_parse(input, is_head, &cut)) {
        CHECK(cut.status == whole->status && cut.header_count == whole->header_count);
        CHECK(cut.body.size == whole->body.size || (!whole->is_chunked && whole->length.size == 0));
        buf_release(&cut.body);
    }
}

static void check(struct bytes input, bool is_head)
{
    struct http_response response;
    if (!http_response_parse(input, is_head, &response)) {
        return;
    }
    CHECK(response.status >= 200 && response.status <= 999);
    CHECK(response.body.size <= (response.has_body ? input.size : 0));
    for (uint32_t i = 0; i < response.header_count; i++) {
        struct bytes name = response.headers[i].name;
        CHECK(http_is_token(name) && !http_is_hop_by_hop(name));
        CHECK(!response.has_body || !http_name_equals(name, "content-length"));
    }
    for (size_t missing = 1; missing < input.size; missing += 1 + missing / 4) {
        check_cut(bytes_of(input.data, input.size - missing), is_head, &response);
    }
    buf_release(&response.body);
}

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size)
{
    check(bytes_of(data, size), false);
    check(bytes_of(data, size), true);
    return 0;
}
