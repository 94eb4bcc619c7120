#include "controller/gateway/iam/answer.h"

#include <inttypes.h>
#include <stdio.h>
#include <string.h>

#include "base/check.h"
#include "lib/aws/api_time.h"
#include "lib/aws/protocol.h"

static void put(struct answer *answer, const char *text)
{
    answer->failed = buf_append(&answer->xml, text, strlen(text)) != STATUS_OK || answer->failed;
}

static void tag(struct answer *answer, const char *before, const char *name)
{
    put(answer, before);
    put(answer, name == NULL ? "member" : name);
    put(answer, ">");
}

static void begin(struct answer *answer, const char *name, bool is_list)
{
    CHECK(answer->depth < ANSWER_DEPTH_MAX);
    answer->open[answer->depth].name = name;
    answer->open[answer->depth++].is_list = is_list;
    if (!answer->is_json) {
        tag(answer, "<", name);
    } else if (is_list) {
        json_array_begin(&answer->json, name);
    } else {
        json_object_begin(&answer->json, name);
    }
}

void answer_object(struct answer *answer, const char *name)
{
    begin(answer, name, false);
}

void answer_list(struct answer *answer, const char *name)
{
    begin(answer, name, true);
}

void answer_end(struct answer *answer)
{
    CHECK(answer->depth > 0);
    answer->depth--;
    if (!answer->is_json) {
        tag(answer, "</", answer->open[answer->depth].name);
    } else if (answer->open[answer->depth].is_list) {
        json_array_end(&answer->json);
    } else {
        json_object_end(&answer->json);
    }
}

void answer_text(struct answer *answer, const char *name, const char *text)
{
    if (answer->is_json) {
        json_string(&answer->json, name, text);
        return;
    }
    tag(answer, "<", name);
    answer->failed = xml_text(&answer->xml, bytes_of_string(text)) != STATUS_OK || answer->failed;
    tag(answer, "</", name);
}

void answer_number(struct answer *answer, const char *name, uint64_t value)
{
    char text[24];
    if (answer->is_json) {
        json_number(&answer->json, name, value);
        return;
    }
    (void)snprintf(text, sizeof(text), "%" PRIu64, value);
    answer_text(answer, name, text);
}

void answer_bool(struct answer *answer, const char *name, bool value)
{
    if (answer->is_json) {
        json_bool(&answer->json, name, value);
    } else {
        answer_text(answer, name, value ? "true" : "false");
    }
}

void answer_time(struct answer *answer, const char *name, uint64_t time_ms)
{
    char text[80];
    struct moment m = moment_of(time_ms);
    (void)snprintf(text, sizeof(text), "%04d-%02d-%02dT%02d:%02d:%02dZ", m.year, m.month, m.day,
                   m.hour, m.minute, m.second);
    answer_text(answer, name, text);
}

void answer_document(struct answer *answer, const char *name, const char *text)
{
    static const char plain[] =
        "ABCDEFGHIJKLMNOPQRSTUVWXYZabcdefghijklmnopqrstuvwxyz0123456789-_.~";
    if (answer->is_json) {
        json_raw(&answer->json, name, bytes_of_string(text));
        return;
    }
    tag(answer, "<", name);
    while (*text != '\0') {
        size_t size = strspn(text, plain);
        answer->failed = buf_append(&answer->xml, text, size) != STATUS_OK || answer->failed;
        text += size;
        if (*text != '\0') {
            char code[4];
            (void)snprintf(code, sizeof(code), "%%%02X", (unsigned char)*text++);
            put(answer, code);
        }
    }
    tag(answer, "</", name);
}

void answer_release(struct answer *answer)
{
    buf_release(&answer->xml);
    json_release(&answer->json);
    *answer = (struct answer){0};
}
