#include "lib/http/plaintext.h"

#include <stdio.h>
#include <string.h>

#define CODE    "HttpsRequired"
#define MESSAGE "This port needs TLS: use https:// in place of http://, with the CA of the cluster."

static const char json_body[] = "{\"__type\":\"" CODE "\",\"message\":\"" MESSAGE "\"}\n";
static const char xml_body[] = "<ErrorResponse><Error><Type>Sender</Type><Code>" CODE
                               "</Code><Message>" MESSAGE "</Message></Error></ErrorResponse>\n";

static bool begins_with(struct bytes text, const char *start)
{
    return text.size >= strlen(start) && memcmp(text.data, start, strlen(start)) == 0;
}

/* The headers are for clients that expect CBOR. */
static enum status refuse_http1(struct bytes first, struct buf *out)
{
    static const char form[] = "application/x-www-form-urlencoded";
    bool is_query = memmem(first.data, first.size, form, strlen(form)) != NULL;
    const char *body = is_query ? xml_body : json_body;
    char text[1024];
    int size = snprintf(text, sizeof(text),
                        "HTTP/1.1 400 Bad Request\r\nConnection: close\r\nContent-Type: %s\r\n"
                        "Content-Length: %zu\r\nx-amzn-ErrorType: " CODE "\r\n"
                        "x-amzn-error-message: " MESSAGE "\r\n\r\n%s",
                        is_query ? "text/xml" : "application/json", strlen(body),
                        begins_with(first, "HEAD ") ? "" : body);
    return buf_append(out, text, (size_t)size);
}

/* A client's first request has stream 1. */
static enum status refuse_http2(struct buf *out)
{
    enum { DATA = 0, HEADERS = 1, SETTINGS = 4, END_STREAM = 1, END_HEADERS = 4 };
    enum { STATUS_400 = 0x8c, BODY_BYTES = sizeof(json_body) - 1 };
    static const uint8_t settings[] = {0, 0, 0, SETTINGS, 0, 0, 0, 0, 0};
    static const uint8_t headers[] = {0, 0, 1, HEADERS, END_HEADERS, 0, 0, 0, 1, STATUS_400};
    static const uint8_t data[] = {0, 0, BODY_BYTES, DATA, END_STREAM, 0, 0, 0, 1};
    enum status status = buf_append(out, settings, sizeof(settings));
    status = status == STATUS_OK ? buf_append(out, headers, sizeof(headers)) : status;
    status = status == STATUS_OK ? buf_append(out, data, sizeof(data)) : status;
    return status == STATUS_OK ? buf_append(out, json_body, BODY_BYTES) : status;
}

enum status http_refuse_plaintext(struct bytes first, struct buf *out)
{
    static const char *const methods[] = {"GET ", "HEAD ", "POST ", "PUT ", "DELETE "};
    for (size_t i = 0; i < sizeof(methods) / sizeof(methods[0]); i++) {
        if (begins_with(first, methods[i])) {
            return refuse_http1(first, out);
        }
    }
    return begins_with(first, "PRI * HTTP/2.0") ? refuse_http2(out) : STATUS_NOT_FOUND;
}
