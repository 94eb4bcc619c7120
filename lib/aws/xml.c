#include "lib/aws/xml.h"

#include <inttypes.h>
#include <stdio.h>

#include "base/check.h"
#include "base/text.h"
#include "lib/aws/api_time.h"

struct xml xml_writer(struct buf *out)
{
    return (struct xml){.out = out, .start = out->size};
}

enum status xml_finish(struct xml *xml)
{
    CHECK(xml->depth == 0);
    if (xml->failed) {
        xml->out->size = xml->start;
    }
    return xml->failed ? STATUS_NO_MEMORY : STATUS_OK;
}

static void put_bytes(struct xml *xml, const void *data, size_t size)
{
    xml->failed = xml->failed || (size > 0 && buf_append(xml->out, data, size) != STATUS_OK);
}

static void put(struct xml *xml, const char *text)
{
    put_bytes(xml, text, strlen(text));
}

/* ---- text ---- */

/* What replaces the first character of valid UTF-8, or NULL; *size is the bytes it replaces. */
static const char *replacement(const uint8_t *text, size_t *size)
{
    *size = 1;
    switch (text[0]) {
    case '<':
        return "&lt;";
    case '>':
        return "&gt;";
    case '&':
        return "&amp;";
    case '"':
        return "&quot;";
    case '\r': /* parsers turn a literal one into '\n' */
        return "&#xD;";
    case '\t':
    case '\n':
        return NULL;
    default:
        break;
    }
    if (text[0] == 0xef && text[1] == 0xbf && text[2] >= 0xbe) { /* U+FFFE, U+FFFF */
        *size = 3;
        return "?";
    }
    return text[0] < ' ' ? "?" : NULL;
}

static void put_valid_text(struct xml *xml, const uint8_t *text, size_t size)
{
    size_t written = 0, step = 0;
    for (size_t at = 0; at < size; at += step) {
        const char *other = replacement(text + at, &step);
        if (other != NULL) {
            put_bytes(xml, text + written, at - written);
            put(xml, other);
            written = at + step;
        }
    }
    put_bytes(xml, text + written, size - written);
}

static void put_text(struct xml *xml, struct bytes text)
{
    for (size_t at = 0; at < text.size; at++) {
        size_t valid = utf8_valid(bytes_of(text.data + at, text.size - at));
        put_valid_text(xml, text.data + at, valid);
        at += valid;
        if (at < text.size) {
            put(xml, "?");
        }
    }
}

/* ---- elements ---- */

static void begin_line(struct xml *xml)
{
    for (unsigned i = 0; xml->indented && i < xml->depth; i++) {
        put(xml, "  ");
    }
}

static void end_line(struct xml *xml)
{
    put(xml, xml->indented ? "\n" : "");
}

static void put_end_tag(struct xml *xml, const char *name, const char *suffix)
{
    put(xml, "</");
    put(xml, name);
    put(xml, suffix);
    put(xml, ">");
    end_line(xml);
}

static void begin(struct xml *xml, const char *name, const char *suffix, const char *xmlns)
{
    CHECK(xml->depth < XML_DEPTH_MAX);
    begin_line(xml);
    put(xml, "<");
    put(xml, name);
    put(xml, suffix);
    if (xmlns != NULL) {
        put(xml, " xmlns=\"");
        put_text(xml, bytes_of_string(xmlns));
        put(xml, "\"");
    }
    put(xml, ">");
    end_line(xml);
    xml->open[xml->depth].name = name;
    xml->open[xml->depth++].suffix = suffix;
}

void xml_begin(struct xml *xml, const char *name)
{
    begin(xml, name, "", NULL);
}

void xml_end(struct xml *xml)
{
    CHECK(xml->depth > 0);
    xml->depth--;
    begin_line(xml);
    put_end_tag(xml, xml->open[xml->depth].name, xml->open[xml->depth].suffix);
}

static void put_start_tag(struct xml *xml, const char *name)
{
    begin_line(xml);
    put(xml, "<");
    put(xml, name);
    put(xml, ">");
}

void xml_base64(struct xml *xml, const char *name, struct bytes bytes)
{
    size_t size = base64_encoded_size(bytes.size);
    put_start_tag(xml, name);
    xml->failed = xml->failed || buf_reserve(xml->out, size) != STATUS_OK;
    if (!xml->failed) {
        base64_encode(bytes, xml->out->data + xml->out->size);
        xml->out->size += size;
    }
    put_end_tag(xml, name, "");
}

void xml_text(struct xml *xml, const char *name, struct bytes text)
{
    put_start_tag(xml, name);
    put_text(xml, text);
    put_end_tag(xml, name, "");
}

void xml_string(struct xml *xml, const char *name, const char *text)
{
    xml_text(xml, name, bytes_of_string(text));
}

void xml_number(struct xml *xml, const char *name, uint64_t value)
{
    char text[24];
    (void)snprintf(text, sizeof(text), "%" PRIu64, value);
    xml_string(xml, name, text);
}

void xml_time(struct xml *xml, const char *name, uint64_t time_ms)
{
    char text[MOMENT_TEXT_BYTES];
    moment_text(time_ms, text);
    xml_string(xml, name, text);
}

void xml_fragment(struct xml *xml, struct bytes elements)
{
    put_bytes(xml, elements.data, elements.size);
}

/* ---- the query protocol's envelope ---- */

void xml_response_begin(struct xml *xml, const char *operation, const char *xmlns)
{
    CHECK(xml->depth == 0);
    begin(xml, operation, "Response", xmlns);
}

void xml_result_begin(struct xml *xml, const char *operation)
{
    CHECK(xml->depth == 1);
    begin(xml, operation, "Result", NULL);
}

void xml_response_end(struct xml *xml, const char *request_id)
{
    CHECK(xml->depth == 1);
    xml_begin(xml, "ResponseMetadata");
    xml_string(xml, "RequestId", request_id);
    xml_end(xml);
    xml_end(xml);
}
