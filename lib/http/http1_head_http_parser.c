/* A request line through http-parser, where llhttp is not packaged. It reads more than we accept; http1.c
 * has refused the rest before. */
#include <http_parser.h>

#include "lib/http/http1.h"

static int on_url(http_parser *parser, const char *at, size_t size)
{
    struct http1_head *head = parser->data;
    head->target = bytes_of(at, size);
    return 0;
}

/* What follows is not the parser's: our own rules frame the body. */
static int on_complete(http_parser *parser)
{
    http_parser_pause(parser, 1);
    return 0;
}

enum status http1_line_parse(struct http1_head *head, struct bytes line)
{
    static const http_parser_settings settings = {
        .on_url = on_url,
        .on_headers_complete = on_complete,
    };
    http_parser parser;
    http_parser_init(&parser, HTTP_REQUEST);
    parser.data = head;
    (void)http_parser_execute(&parser, &settings, (const char *)line.data, line.size);
    (void)http_parser_execute(&parser, &settings, "\r\n", 2); /* an earlier error stays */
    if (HTTP_PARSER_ERRNO(&parser) != HPE_PAUSED) {
        return STATUS_INVALID;
    }
    const char *method = http_method_str((enum http_method)parser.method);
    head->method = bytes_of(line.data, strlen(method));
    head->version = parser.http_minor == 0 ? HTTP_VERSION_1_0 : HTTP_VERSION_1_1;
    return STATUS_OK;
}
