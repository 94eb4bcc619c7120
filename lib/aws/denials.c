#include "lib/aws/denials.h"

#include <string.h>

#include "lib/aws/api_error.h"
#include "lib/aws/json.h"

enum { ACCOUNT_DIGITS = 12 };

#define VAIN(error, ...) error_set((error), STATUS_INVALID, __VA_ARGS__)

/* ---- a policy, as far as it matters here ---- */

#define SHAPE(id, kind, ...)                               \
    static const struct shape id = {.name = #id,           \
                                    .type = SHAPE_##kind,  \
                                    .min = SHAPE_NO_LIMIT, \
                                    .max = SHAPE_NO_LIMIT, \
                                    __VA_ARGS__}

SHAPE(word, STRING, .is_literal = true);
SHAPE(words, LIST, .element = &word, .may_be_alone = true);
static const struct shape_member who_members[] = {{"AWS", &words, false}};
SHAPE(who, STRUCTURE, .members = who_members, .member_count = 1, .may_be_alone = true);
static const struct shape_member statement_members[] = {{"Effect", &word, false},
                                                        {"Principal", &who, false},
                                                        {"NotPrincipal", &who, false},
                                                        {"Resource", &words, false}};
SHAPE(statement, STRUCTURE, .members = statement_members, .member_count = 4);
SHAPE(statements, LIST, .element = &statement, .may_be_alone = true);
static const struct shape_member policy_members[] = {{"Statement", &statements, false}};
SHAPE(policy, STRUCTURE, .members = policy_members, .member_count = 1);

static bool begins_with(struct bytes text, const char *start)
{
    size_t size = strlen(start);
    return text.size >= size && memcmp(text.data, start, size) == 0;
}

static struct bytes behind(struct bytes text, size_t size)
{
    return bytes_of(text.data + size, text.size - size);
}

/* ---- who ---- */

/* The characters that names of users and roles can have, and the slashes of their paths. */
static bool is_name(struct bytes text)
{
    bool good = text.size > 0;
    for (size_t i = 0; i < text.size; i++) {
        uint8_t c = text.data[i];
        good = good && ((c >= 'a' && c <= 'z') || (c >= 'A' && c <= 'Z') ||
                        (c >= '0' && c <= '9') || (c != 0 && strchr("+=,.@_/-", c) != NULL));
    }
    return good;
}

static bool is_account(struct bytes text)
{
    bool good = text.size == ACCOUNT_DIGITS;
    for (size_t i = 0; good && i < text.size; i++) {
        good = text.data[i] >= '0' && text.data[i] <= '9';
    }
    return good;
}

/* "arn:aws:iam::ACCOUNT:user/NAME": the account, and what is behind it. */
static bool take_arn(struct bytes text, struct bytes *out_account, struct bytes *out_rest)
{
    static const char *const starts[] = {"arn:aws:iam::", "arn:aws:sts::"};
    for (size_t i = 0; i < 2; i++) {
        size_t size = strlen(starts[i]);
        if (begins_with(text, starts[i]) && text.size > size + ACCOUNT_DIGITS &&
            text.data[size + ACCOUNT_DIGITS] == ':') {
            *out_account = bytes_of(text.data + size, ACCOUNT_DIGITS);
            *out_rest = behind(text, size + ACCOUNT_DIGITS + 1);
            return is_account(*out_account);
        }
    }
    return false;
}

static bool is_somebody(struct bytes rest)
{
    static const char *const kinds[] = {"user/", "role/", "assumed-role/", "federated-user/"};
    for (size_t i = 0; i < sizeof(kinds) / sizeof(kinds[0]); i++) {
        if (begins_with(rest, kinds[i])) {
            return is_name(behind(rest, strlen(kinds[i])));
        }
    }
    return bytes_equal(rest, bytes_of_string("root"));
}

/* `rest` is what an ARN of this account has behind it. */
NODISCARD static enum status check_user(struct bytes rest, const struct policy_place *place,
                                        struct error *error)
{
    static const char kind[] = "user/";
    if (place->user_like == NULL || !begins_with(rest, kind)) {
        return STATUS_OK;
    }
    struct bytes name = behind(rest, sizeof(kind) - 1);
    const char *like = place->user_like(place->users, name);
    if (like == NULL) {
        return VAIN(error, "there is no user \"%.*s\"", PRINT_BYTES(name));
    }
    if (!bytes_equal(name, bytes_of_string(like))) {
        return VAIN(error, "there is no user \"%.*s\"; did you mean \"arn:aws:iam::%s:user/%s\"?",
                    PRINT_BYTES(name), place->account, like);
    }
    return STATUS_OK;
}

enum status principal_check(struct bytes principal, const struct policy_place *place,
                            struct error *error)
{
    struct bytes account = principal, rest = {0};
    if (bytes_equal(principal, bytes_of_string("*"))) {
        return STATUS_OK;
    }
    if (!is_account(principal) && (!take_arn(principal, &account, &rest) || !is_somebody(rest))) {
        return VAIN(
            error,
            "the principal \"%.*s\" is invalid: use \"arn:aws:iam::%s:user/NAME\" for a user, "
            "or \"*\" for all",
            PRINT_BYTES(principal), place->account);
    }
    if (!bytes_equal(account, bytes_of_string(place->account))) {
        return VAIN(
            error,
            "the principal \"%.*s\" is of another account and never matches: the account here "
            "is %s",
            PRINT_BYTES(principal), place->account);
    }
    return check_user(rest, place, error);
}

NODISCARD static enum status check_principals(const struct value *denial, const char *member,
                                              const struct policy_place *place, struct error *error)
{
    const struct value *names = value_get(value_get(denial, member), "AWS");
    if (value_has(denial, member) && value_count(names) == 0) {
        return VAIN(error, "its %s names no supported principal: write {\"AWS\": ...}", member);
    }
    VALUE_FOR_EACH(one, names)
    {
        enum status status = principal_check(value_own_bytes(one), place, error);
        if (status != STATUS_OK) {
            return status;
        }
    }
    return STATUS_OK;
}

/* ---- what ---- */

static bool is_wild(uint8_t c)
{
    return c == '*' || c == '?' || c == '$' || c == '}';
}

/* Whether a pattern can mean the resource, or a consumer of it, by what is before its first and
 * behind its last wildcard. */
static bool can_mean(struct bytes pattern, struct bytes resource)
{
    static const char consumer[] = "/consumer/";
    size_t first = 0, last = pattern.size;
    while (first < pattern.size && !is_wild(pattern.data[first])) {
        first++;
    }
    while (last > first && !is_wild(pattern.data[last - 1])) {
        last--;
    }
    size_t common = first < resource.size ? first : resource.size;
    if (memcmp(pattern.data, resource.data, common) != 0) {
        return false;
    }
    if (first > resource.size) {
        return begins_with(behind(pattern, resource.size), consumer);
    }
    if (first == pattern.size) {
        return first == resource.size;
    }
    struct bytes end = behind(pattern, last);
    const uint8_t *of_consumer =
        end.size == 0 ? NULL : memmem(end.data, end.size, consumer, sizeof(consumer) - 1);
    if (of_consumer != NULL) {
        end.size = (size_t)(of_consumer - end.data);
    }
    return end.size <= resource.size &&
           (end.size == 0 ||
            memcmp(end.data, resource.data + resource.size - end.size, end.size) == 0);
}

NODISCARD static enum status check_resources(const struct value *denial,
                                             const struct policy_place *place, struct error *error)
{
    VALUE_FOR_EACH(one, value_get(denial, "Resource"))
    {
        if (can_mean(value_own_bytes(one), bytes_of_string(place->resource))) {
            return STATUS_OK;
        }
    }
    return !value_has(denial, "Resource")
               ? STATUS_OK
               : VAIN(error, "its Resource is not the one whose policy this is: \"%s\"",
                      place->resource);
}

/* ---- the whole ---- */

enum status denials_check(struct arena *arena, struct bytes document,
                          const struct policy_place *place, struct error *error)
{
    const struct value *read = NULL;
    struct api_error fault;
    if (json_decode(&policy, document, arena, &read, &fault) != STATUS_OK) {
        return arena->failed ? STATUS_NO_MEMORY : STATUS_OK;
    }
    uint32_t number = 0;
    VALUE_FOR_EACH(one, value_get(read, "Statement"))
    {
        struct error why;
        number++;
        if (!value_is(one, "Effect", "Deny")) {
            continue; /* what only allows is for other accounts */
        }
        if (check_principals(one, "Principal", place, &why) != STATUS_OK ||
            check_principals(one, "NotPrincipal", place, &why) != STATUS_OK ||
            check_resources(one, place, &why) != STATUS_OK) {
            return VAIN(error, "statement %u denies nothing: %s", number, why.text);
        }
    }
    return STATUS_OK;
}
