/* What a request says, checked; and how it is refused. */
#include <inttypes.h>
#include <stdarg.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include "controller/gateway/iam/internal.h"
#include "lib/iam/claims.h"
#include "lib/iam/github.h"

enum { PAGE_MAX = 1000, PAGE_DEFAULT = 100 };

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

unsigned member_count(struct iam_call *call, const char *list, const char *field)
{
    unsigned count = 0;
    while (member(call, list, count + 1, field) != NULL) {
        count++;
    }
    return count;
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
    if (*end != '\0' || text[0] < '0' || text[0] > '9' || value < min || value > max) {
        return refuse(call, 400, "ValidationError",
                      "%s must be between %" PRIu64 " and %" PRIu64 ".", name, min, max);
    }
    *out = value;
    return true;
}

NODISCARD static enum status check_trust(const struct iam_policy *policy, struct error *error)
{
    struct bytes key = iam_unsupported_claim(policy);
    if (iam_flaw(policy) != NULL) {
        return error_set(error, STATUS_INVALID, "%s", iam_flaw(policy));
    }
    return key.size == 0
               ? STATUS_OK
               : error_set(
                     error, STATUS_INVALID,
                     "the condition key %.*s is not supported: a trust policy can test groups, and the claims for which AWS has a key",
                     (int)key.size, (const char *)key.data);
}

bool read_document(struct iam_call *call, const char *name, enum iam_kind kind, const char **out)
{
    struct iam_policy *policy = NULL;
    struct error error;
    *out = parameter(call, name);
    enum status status = iam_compile(bytes_of_string(*out), kind, &policy, &error);
    /* Release 1.1 accepted any condition on a web identity. Without providers that does no harm. */
    if (status == STATUS_OK && kind == IAM_TRUST && rights_count(call->rights, PROVIDER) > 0) {
        status = check_trust(policy, &error);
    }
    if (status == STATUS_OK && kind == IAM_TRUST && iam_trusts_all_of_github(*out)) {
        status = error_set(&error, STATUS_INVALID, "%s",
                           "the trust policy admits everybody on GitHub: " IAM_GITHUB_ADVICE);
    }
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

bool page_takes_at(struct iam_call *call, struct page *page, size_t index)
{
    struct bytes marker = arena_format(call->arena, "%08zu", index);
    return marker.data != NULL && page_takes(page, (const char *)marker.data);
}

void page_end(struct iam_call *call, const struct page *page)
{
    answer_bool(&call->answer, "IsTruncated", page->is_truncated);
    if (page->is_truncated) {
        answer_text(&call->answer, "Marker", page->last);
    }
}
