/* Responses in the two encodings of Kinesis. */
#include <string.h>

#include "broker/gateway/kinesis/internal.h"

enum api_encoding request_encoding(const struct gateway_request *r)
{
    return r->protocol == AWS_CBOR ? API_CBOR : API_JSON;
}

enum status kinesis_encode_error(const struct gateway_request *r, const struct api_error *error,
                                 struct buf *out)
{
    return api_encode_error(request_encoding(r), error, out);
}

void answer_plain(struct gateway_request *r, uint16_t status, const char *type, const char *text)
{
    struct buf body = {0};
    if (buf_append(&body, text, strlen(text)) != STATUS_OK) {
        buf_release(&body);
    }
    r->content_type = type;
    gateway_respond(r, status, &body);
}

void answer(struct gateway_request *r, const struct value *output)
{
    struct buf body = {0};
    enum status status =
        r->arena.failed ? STATUS_NO_MEMORY : api_encode(request_encoding(r), output, &body);
    if (status != STATUS_OK) {
        buf_release(&body);
        gateway_reject_status(r, status, NULL);
        return;
    }
    gateway_respond(r, 200, &body);
}

void answer_empty(struct gateway_request *r)
{
    gateway_respond(r, 200, &(struct buf){0});
}
