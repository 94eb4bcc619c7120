/* A request line through llhttp, where it is packaged. */
#include <llhttp.h>

#include "lib/http/http1.h"

static int on_url(llhttp_t *parser, const char *at, size_t size)
{
    struct http1_head *head = parser->data;
    head->target = bytes_of(at, size);
    return HPE_OK;
}

/* What follows is not the parser's: our own rules frame the body. */
static int on_complete(llhttp_t *parser)
{
    (void)parser;
    return HPE_PAUSED;
}

enum status http1_line_parse(struct http1_head *head, struct bytes line)
{
    llhttp_settings_t settings;
    llhttp_t parser;
    llhttp_settings_init(&settings);
    settings.on_url = on_url;
    settings.on_headers_complete = on_complete;
    llhttp_init(&parser, HTTP_REQUEST, &settings);
    parser.data = head;
    if (llhttp_execute(&parser, (const char *)line.data, line.size) != HPE_OK ||
        llhttp_execute(&parser, "\r\n", 2) != HPE_PAUSED) {
        return STATUS_INVALID;
    }
    const char *method = llhttp_method_name((llhttp_method_t)llhttp_get_method(&parser));
    head->method = bytes_of(line.data, strlen(method));
    head->version = llhttp_get_http_minor(&parser) == 0 ? HTTP_VERSION_1_0 : HTTP_VERSION_1_1;
    return STATUS_OK;
}
