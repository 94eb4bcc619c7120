/* Finds ARNs of other accounts, regions and partitions in a policy. A policy that was copied from AWS
 * has them, is valid, and matches nothing here. */
#include <stdio.h>

#include "lib/iam/internal.h"

enum { PARTITION = 1, SERVICE, REGION, ACCOUNT, FIELDS, FIELD_BYTES = 48 };

/* One of the fields between the colons of an ARN. */
struct field {
    const uint16_t *tokens;
    size_t count;
    char text[FIELD_BYTES]; /* cut when it is longer */
    bool has_variable;
};

/* False: it has fewer fields, as "*" has. */
static bool split(const struct template *pattern, struct field out[FIELDS])
{
    size_t at = 0;
    out[0] = (struct field){.tokens = pattern->tokens};
    for (uint32_t i = 0; i < pattern->count; i++) {
        uint16_t token = pattern->tokens[i];
        if (token == ':') {
            if (++at == FIELDS) {
                return true;
            }
            out[at] = (struct field){.tokens = pattern->tokens + i + 1};
            continue;
        }
        struct field *field = &out[at];
        if (field->count < FIELD_BYTES - 1) {
            field->text[field->count] = (char)(token < TOKEN_ANY ? token : '*');
        }
        field->count++;
        field->has_variable = field->has_variable || token >= TOKEN_VARIABLE;
    }
    return false;
}

static bool can_be(const struct field *field, const char *text)
{
    struct subject subject;
    subject_set(&subject, bytes_of_string(text), false);
    return field->has_variable || template_matches(field->tokens, field->count, &subject);
}

/* The ARNs for the actions of kafka-cluster have the service kafka. */
static bool is_our_service(const char *name)
{
    return strcmp(name, "kafka") == 0 || actions_have_service(bytes_of_string(name));
}

static bool describe_resource(const struct template *pattern, const struct iam_place *place,
                              char out[IAM_ADVICE_BYTES])
{
    struct field field[FIELDS];
    if (!split(pattern, field) || !is_our_service(field[SERVICE].text)) {
        return false;
    }
    const char *service = field[SERVICE].text;
    bool is_global = strcmp(service, "iam") == 0 || strcmp(service, "sts") == 0;
    const char *region = is_global ? "" : place->region;
    if (can_be(&field[PARTITION], "aws") && can_be(&field[REGION], region) &&
        (can_be(&field[ACCOUNT], place->account) ||
         (is_global && can_be(&field[ACCOUNT], "aws")))) {
        return false;
    }
    (void)snprintf(
        out, IAM_ADVICE_BYTES,
        "arn:%.12s:%.16s:%.28s:%.20s: is another account or region, and matches nothing: "
        "this cluster's ARNs begin with arn:aws:%.16s:%.32s:%.12s:",
        field[PARTITION].text, service, field[REGION].text, field[ACCOUNT].text, service, region,
        place->account);
    return true;
}

/* A principal is "*", an account, or an ARN without patterns. */
static bool describe_principal(struct bytes principal, const struct iam_place *place,
                               char out[IAM_ADVICE_BYTES])
{
    if (principal.size == 1 ||
        memmem(principal.data, principal.size, place->account, strlen(place->account)) != NULL) {
        return false;
    }
    size_t size = strlen(IAM_DELETED_PRINCIPAL);
    if (principal.size > size && principal.data[size] != ':' &&
        memcmp(principal.data, IAM_DELETED_PRINCIPAL, size) == 0) {
        (void)snprintf(out, IAM_ADVICE_BYTES,
                       "the principal %.*s is a deleted user or role, and matches no caller",
                       (int)(principal.size < 120 ? principal.size : 120),
                       (const char *)principal.data);
        return true;
    }
    (void)snprintf(
        out, IAM_ADVICE_BYTES,
        "the principal %.*s is of another account, and matches no caller: this cluster's "
        "account is %.12s",
        (int)(principal.size < 120 ? principal.size : 120), (const char *)principal.data,
        place->account);
    return true;
}

void iam_find_foreign(const struct iam_policy *policy, const struct iam_place *place,
                      void (*tell)(void *context, uint32_t statement, const char *text),
                      void *context)
{
    for (uint32_t s = 0; s < policy->count; s++) {
        const struct statement *statement = &policy->statements[s];
        char text[IAM_ADVICE_BYTES];
        bool is_found = false;
        if (!statement->is_ours ||
            (place->action != NULL && !statement_has_action(statement, place->action))) {
            continue;
        }
        for (uint32_t i = 0; i < statement->resources.count && !is_found; i++) {
            is_found = describe_resource(&statement->resources.patterns[i], place, text);
        }
        for (uint32_t i = 0; i < statement->principal_count && !is_found; i++) {
            is_found = describe_principal(statement->principals[i], place, text);
        }
        if (is_found) {
            tell(context, s, text);
        }
    }
}
