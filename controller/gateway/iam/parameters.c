/* What a request says, checked; and how it is refused. */
#include <inttypes.h>
#include <stdarg.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include "controller/gateway/iam/internal.h"

enum { PAGE_MAX = 1000, PAGE_DEFAULT = 100, TAGS_MAX = 50 };

const char *parameter(struct iam_call *call, const char *name)
{
    struct bytes value = form_get(call->form, name);
    struct bytes copy = arena_copy(call->arena, value);
    return copy.data == NULL ? "" : (const char *)copy.data;
}

const char *member(struct iam_call *call, const char *list, unsigned number, const char *field)
{
    char name[96];
    (void)snprintf(name, sizeof(name), "%s.member.%u%s%s", list, number,
                   field[0] == '\0' ? "" : ".", field);
    struct bytes value = form_get(call->form, name);
    return value.data == NULL ? NULL : (const char *)arena_copy(call->arena, value).data;
}

bool refuse(struct iam_call *call, uint16_t http, const char *code, const char *format, ...)
{
    va_list arguments;
    va_start(arguments, format);
    (void)vsnprintf(call->text, sizeof(call->text), format, arguments);
    va_end(arguments);
    call->http = http;
    call->code = code;
    return false;
}

bool refuse_missing(struct iam_call *call, Weir__RightsRow__Kind of, const char *name)
{
    return refuse(call, 404, "NoSuchEntity", "The %s with name %.128s cannot be found.",
                  kind_facts[of].lower, name);
}

bool number_parameter(struct iam_call *call, const char *name, uint64_t min, uint64_t max,
                      uint64_t otherwise, uint64_t *out)
{
    const char *text = parameter(call, name);
    char *end;
    *out = otherwise;
    if (text[0] == '\0') {
        return true;
    }
    uint64_t value = strtoull(text, &end, 10);
    if (*end != '\0' || text[0] == '-' || value < min || value > max) {
        return refuse(call, 400, "ValidationError",
                      "%s must be between %" PRIu64 " and %" PRIu64 ".", name, min, max);
    }
    *out = value;
    return true;
}

bool read_tags(struct iam_call *call, Weir__RightsRow *row)
{
    Weir__Tag **tags = arena_take(call->arena, (row->n_tags + TAGS_MAX + 1) * sizeof(*tags));
    if (tags == NULL) {
        return false;
    }
    for (size_t i = 0; i < row->n_tags; i++) {
        tags[i] = row->tags[i];
    }
    size_t count = row->n_tags;
    const char *key;
    for (unsigned i = 1; i <= TAGS_MAX && (key = member(call, "Tags", i, "Key")) != NULL; i++) {
        const char *value = member(call, "Tags", i, "Value");
        Weir__Tag *tag = arena_take(call->arena, sizeof(*tag));
        size_t at = 0;
        if (tag == NULL) {
            return false;
        }
        if (key[0] == '\0' || strlen(key) > 128 || (value != NULL && strlen(value) > 256)) {
            return refuse(call, 400, "InvalidInput",
                          "A tag has a key of 1 to 128 characters and a value of up to 256.");
        }
        while (at < count && strcmp(tags[at]->key, key) != 0) {
            at++;
        }
        weir__tag__init(tag);
        tag->key = (char *)(uintptr_t)key;
        tag->value = (char *)(uintptr_t)(value == NULL ? "" : value);
        tags[at] = tag;
        count += at == count;
    }
    if (count > TAGS_MAX) {
        return refuse(call, 409, "LimitExceeded", "Cannot exceed quota for TagsPerResource: %d",
                      TAGS_MAX);
    }
    row->tags = tags;
    row->n_tags = count;
    return true;
}

bool read_document(struct iam_call *call, const char *name, enum iam_kind kind, const char **out)
{
    struct iam_policy *policy = NULL;
    struct error error;
    *out = parameter(call, name);
    enum status status = iam_compile(bytes_of_string(*out), kind, &policy, &error);
    iam_policy_free(policy);
    return status == STATUS_OK || refuse(call, 400, "MalformedPolicyDocument", "%s", error.text);
}

bool policy_is_there(struct iam_call *call, const char *arn)
{
    const char *name = rights_policy_name(arn);
    const Weir__RightsRow *row = name == NULL ? NULL : rights_find(call->rights, POLICY, name);
    if (rights_builtin(arn) != NULL || (row != NULL && strcmp(row_arn(call, row), arn) == 0)) {
        return true;
    }
    return refuse(call, 404, "NoSuchEntity", "Policy %.600s does not exist or is not attachable.",
                  arn);
}

/* ---- pages ---- */

bool page_begin(struct iam_call *call, struct page *page)
{
    *page = (struct page){.after = parameter(call, "Marker"), .last = ""};
    return number_parameter(call, "MaxItems", 1, PAGE_MAX, PAGE_DEFAULT, &page->most);
}

bool page_takes(struct page *page, const char *name)
{
    if ((page->after[0] != '\0' && strcmp(name, page->after) <= 0) || page->is_truncated) {
        return false;
    }
    if (page->count == page->most) {
        page->is_truncated = true;
        return false;
    }
    page->count++;
    page->last = name;
    return true;
}

void page_end(struct iam_call *call, const struct page *page)
{
    answer_bool(&call->answer, "IsTruncated", page->is_truncated);
    if (page->is_truncated) {
        answer_text(&call->answer, "Marker", page->last);
    }
}
