/* What the body of a function's response means. Without Lambda in between, runtimes, emulators and
 * wrappers report failures in the body of a 200, each in its own spelling. */
#include <ctype.h>

#include "base/cleanup.h"
#include "base/json_reader.h"
#include "base/text.h"
#include "lib/delivery/event/event.h"

enum { SHOWN_BYTES = 160 };

/* The members of a response that tell a runtime's error report from a handler's result. */
enum member {
    MEMBER_MESSAGE = 1,
    MEMBER_TYPE = 2,
    MEMBER_OF_RUNTIME = 4, /* only a report has it */
    MEMBER_NEUTRAL = 8,
    MEMBER_STATUS = 16,
    MEMBER_OTHER = 32,
    MEMBER_TRACE = 64,
};

struct response {
    struct json_reader json;
    const char *const *ids;
    size_t count, at; /* failures are usually listed in order, so each search continues at `at` */
    bool *failed;
    bool has_identifier;  /* the present element of the list */
    unsigned members;     /* enum member */
    struct bytes failure; /* of the whole batch */
};

/* `word` is in lower case. Serializers differ in case and underscores. */
static bool is_named(struct bytes name, const char *word)
{
    for (size_t i = 0; i < name.size; i++) {
        if (name.data[i] != '_' && (*word == '\0' || tolower(name.data[i]) != *word++)) {
            return false;
        }
    }
    return *word == '\0';
}

static bool read_object(struct response *response,
                        bool (*read_member)(struct response *response, struct bytes name))
{
    struct json_reader *json = &response->json;
    if (!json_take(json, '{')) {
        return false;
    }
    for (bool more = json_peek(json) != '}'; more; more = json_take(json, ',')) {
        struct bytes name;
        if (json_read_name(json, &name) != STATUS_OK) {
            return false;
        }
        bool is_null = json_peek(json) == 'n' && json_take_word(json, "null");
        if (!is_null && !read_member(response, name)) {
            return false;
        }
    }
    return json_take(json, '}');
}

static bool read_item_member(struct response *response, struct bytes name)
{
    struct bytes id;
    if (!is_named(name, "itemidentifier")) {
        return json_skip(&response->json) == STATUS_OK;
    }
    response->has_identifier = json_read_string(&response->json, &id) == STATUS_OK;
    for (size_t tried = 0; response->has_identifier && tried < response->count; tried++) {
        if (bytes_equal(id, bytes_of_string(response->ids[response->at]))) {
            response->failed[response->at] = true;
            return true;
        }
        response->at = (response->at + 1) % response->count;
    }
    return false;
}

static bool read_failures(struct response *response)
{
    struct json_reader *json = &response->json;
    if (!json_take(json, '[')) {
        return false;
    }
    for (bool more = json_peek(json) != ']'; more; more = json_take(json, ',')) {
        response->has_identifier = false;
        if (!read_object(response, read_item_member) || !response->has_identifier) {
            return false;
        }
    }
    return json_take(json, ']');
}

static enum member member_of(struct bytes name)
{
    static const struct {
        const char *name;
        enum member member;
    } known[] = {
        {"errormessage", MEMBER_MESSAGE},  {"errortype", MEMBER_TYPE},
        {"stacktrace", MEMBER_OF_RUNTIME}, {"functionerror", MEMBER_OF_RUNTIME},
        {"requestid", MEMBER_NEUTRAL},     {"trace", MEMBER_TRACE},
        {"stack", MEMBER_TRACE},           {"cause", MEMBER_NEUTRAL},
        {"statuscode", MEMBER_STATUS},
    };
    for (size_t i = 0; i < sizeof(known) / sizeof(*known); i++) {
        if (is_named(name, known[i].name)) {
            return known[i].member;
        }
    }
    return MEMBER_OTHER;
}

/* Node.js adds the properties of the exception to its type and message. */
static bool is_result_of_handler(unsigned members)
{
    bool is_whole_report = (members & MEMBER_MESSAGE) != 0 && (members & MEMBER_TYPE) != 0;
    return (members & (MEMBER_OF_RUNTIME | MEMBER_TRACE)) == 0 &&
           ((members & MEMBER_STATUS) != 0 || ((members & MEMBER_OTHER) != 0 && !is_whole_report));
}

/* Of a JSON value: it is one of Lambda's own error types, such as "Sandbox.Timedout". */
static bool is_type_of_runtime(struct bytes value)
{
    const size_t size = strlen("\"Sandbox.");
    return value.size > size && (memcmp(value.data, "\"Sandbox.", size) == 0 ||
                                 memcmp(value.data, "\"Runtime.", size) == 0);
}

/* A handler's own result type may have these members too, and leaves them empty when it succeeds. */
static bool read_result_member(struct response *response, struct bytes name)
{
    struct json_reader *json = &response->json;
    if (response->count > 0 && is_named(name, "batchitemfailures")) {
        return read_failures(response);
    }
    const uint8_t *begin = json->at;
    if (json_skip(json) != STATUS_OK) {
        return false;
    }
    const struct bytes value = bytes_of(begin, (size_t)(json->at - begin));
    bool is_empty = value.size <= strlen("\"\"") || is_named(value, "false");
    enum member member = member_of(name);
    bool is_detail = member == MEMBER_TYPE || member == MEMBER_OF_RUNTIME;
    if (is_empty && (is_detail || member == MEMBER_MESSAGE)) {
        return true;
    }
    response->members |= member;
    if (member == MEMBER_TYPE && is_type_of_runtime(value)) {
        response->members |= MEMBER_OF_RUNTIME;
    }
    if (member == MEMBER_MESSAGE || (is_detail && response->failure.size == 0)) {
        response->failure = *begin == '"' ? bytes_of(begin + 1, value.size - 2) : value;
    }
    return true;
}

/* They may follow a time and a request ID, or a part of the result. */
static void read_text(struct response *response, struct bytes text)
{
    static const char *const phrases[] = {"timed out after",
                                          "task timed out",
                                          "status: timeout",
                                          "status: error",
                                          "sandbox.timedout",
                                          "sandbox.failure",
                                          "runtime.exiterror",
                                          "runtime.outofmemory",
                                          "runtime exited",
                                          "exited before completing",
                                          "traceback (most recent call last)",
                                          "\"errormessage\"",
                                          "\"errortype\""};
    const char *copy = (const char *)arena_copy(response->json.arena, text).data;
    for (size_t i = 0; copy != NULL && i < sizeof(phrases) / sizeof(*phrases); i++) {
        if (strcasestr(copy, phrases[i]) != NULL) {
            response->failure = text;
        }
    }
}

/* Of what only resembles JSON, such as a result with NaN. A batch's may list failures in any way. */
static bool may_hide_failure(const struct response *response)
{
    const struct json_reader *json = &response->json;
    const char *text =
        (const char *)arena_copy(json->arena, bytes_of(json->at, (size_t)(json->end - json->at)))
            .data;
    return response->count > 0 || text == NULL || strcasestr(text, "error") != NULL ||
           strcasestr(text, "fail") != NULL || strcasestr(text, "trace") != NULL ||
           strchr(text, '}') == NULL;
}

static bool read_body(struct response *response)
{
    struct json_reader *json = &response->json;
    (void)json_take_word(json, "\xef\xbb\xbf"); /* a byte order mark */
    uint8_t first = json_peek(json);
    struct json_reader ahead = *json;
    struct bytes inner;
    if (first == '"' && json_read_string(&ahead, &inner) == STATUS_OK && inner.size > 0 &&
        json_peek(&ahead) == 0) { /* serialized twice */
        json->at = inner.data;
        json->end = inner.data + inner.size;
    }
    uint8_t kind = json_peek(json);
    ahead = *json;
    bool is_json = json_skip(&ahead) == STATUS_OK;
    if (is_json ? kind == '{' : first == '{' && may_hide_failure(response)) {
        if (!read_object(response, read_result_member)) {
            return false;
        }
        if (is_result_of_handler(response->members)) {
            response->failure = (struct bytes){0};
        }
    } else if (kind == '[' && is_json) { /* the handler's data, whatever it says */
        *json = ahead;
    }
    read_text(response, bytes_of(json->at, (size_t)(json->end - json->at)));
    return !json->arena->failed;
}

enum status event_read_response(struct bytes body, const char *const *ids, size_t count,
                                bool *failed, struct error *error)
{
    AUTO(arena_release) struct arena arena = {0};
    if (body.size == 0) {
        return STATUS_OK;
    }
    struct response response = {.json = {.at = body.data,
                                         .end = body.data + body.size,
                                         .arena = &arena,
                                         .depth_max = JSON_DEPTH_MAX},
                                .ids = ids,
                                .count = count};
    response.failed = failed;
    if (!read_body(&response)) {
        return error_set(
            error, STATUS_INVALID,
            "the function's response is malformed, or has an itemIdentifier that is not in the batch");
    }
    if (response.failure.size == 0) {
        return STATUS_OK;
    }
    const struct bytes failure = utf8_cut(response.failure, SHOWN_BYTES);
    return error_set(error, STATUS_INVALID, "the function failed: %.*s", (int)failure.size,
                     (const char *)failure.data);
}
