/* The members of a request, and the condition keys that follow from them. */
#include <stdlib.h>
#include <strings.h>

#include "base/check.h"
#include "base/text.h"
#include "controller/gateway/kms/private.h"

enum { PAGE_DEFAULT = 100, PAGE_MAX = 1000 };

bool kms_refuse(struct kms_call *call, const char *code, const char *format, ...)
{
    if (call->code == NULL) {
        va_list arguments;
        va_start(arguments, format);
        call->text = kms_copy(call, arena_format_list(call->arena, format, arguments));
        call->code = code;
        va_end(arguments);
    }
    return false;
}

char *kms_copy(struct kms_call *call, struct bytes text)
{
    const void *copy = text.size == 0 ? NULL : arena_copy(call->arena, text).data;
    return (char *)(uintptr_t)(copy == NULL ? "" : copy);
}

char *kms_required(struct kms_call *call, const struct value *of, const char *name)
{
    const char *text = value_text(call->arena, of, name);
    if (text == NULL) {
        (void)kms_refuse(call, KMS_INVALID, "%s is missing, or is not a text.", name);
    }
    return (char *)(uintptr_t)text;
}

struct bytes kms_text_or(const struct value *of, const char *name, const char *fallback)
{
    return value_has(of, name) ? value_bytes(of, name) : bytes_of_string(fallback);
}

struct bytes kms_blob(struct kms_call *call, const struct value *of, const char *name, size_t max)
{
    struct bytes text = value_bytes(of, name);
    uint8_t *out = arena_take_bytes(call->arena, base64_decoded_max(text.size) + 1);
    size_t size = 0;
    if (out == NULL || text.size == 0 || base64_decode(text, out, &size) != BASE64_OK ||
        size > max) {
        (void)kms_refuse(call, KMS_INVALID, "%s has 1 to %zu bytes, in base64.", name, max);
        size = 0;
    }
    return bytes_of(out, size);
}

size_t kms_limit(struct kms_call *call, const struct value *input)
{
    int64_t limit = value_has(input, "Limit") ? value_int(input, "Limit", 0) : PAGE_DEFAULT;
    if (limit < 1 || limit > PAGE_MAX) {
        (void)kms_refuse(call, KMS_INVALID, "Limit is 1 to %d.", PAGE_MAX);
        return 0;
    }
    return (size_t)limit;
}

void kms_add_values(struct kms_call *call, struct iam_fact fact)
{
    CHECK(call->by.fact_count < KMS_FACTS_MAX);
    struct bytes *values = arena_take(call->arena, (fact.count + (size_t)1) * sizeof(*values));
    if (values != NULL && fact.count > 0) {
        fact.values = memcpy(values, fact.values, fact.count * sizeof(*values));
        call->facts[call->by.fact_count++] = fact;
    }
}

void kms_add_fact(struct kms_call *call, enum iam_key key, struct bytes value)
{
    kms_add_values(call, (struct iam_fact){.key = key, .values = &value, .count = value.size > 0});
}

static int by_key(const void *a, const void *b)
{
    return strcmp((*(Weir__Tag *const *)a)->key, (*(Weir__Tag *const *)b)->key);
}

/* A condition ignores the case of keys, and would see only the first of two that are alike. */
static bool has_context_key(const struct kms_call *call, const char *key)
{
    for (uint32_t i = 0; i < call->context_count; i++) {
        if (strcasecmp(call->context[i]->key, key) == 0) {
            return true;
        }
    }
    return false;
}

bool kms_take_context(struct kms_call *call, const struct value *map)
{
    struct bytes keys[KMS_CONTEXT_MAX];
    if (map != NULL &&
        ((map->kind != VALUE_MAP && map->kind != VALUE_STRUCT) || map->count > KMS_CONTEXT_MAX)) {
        return kms_refuse(call, KMS_INVALID, "An encryption context is a map of at most %d texts.",
                          KMS_CONTEXT_MAX);
    }
    VALUE_FOR_EACH(item, map)
    {
        struct bytes value = value_own_bytes(item);
        Weir__Tag *pair = arena_take(call->arena, sizeof(*pair));
        if (pair == NULL) {
            return false;
        }
        weir__tag__init(pair);
        pair->key = kms_copy(call, item->name);
        pair->value = kms_copy(call, value);
        if (item->kind != VALUE_STRING || strlen(pair->key) != item->name.size ||
            strlen(pair->value) != value.size) {
            return kms_refuse(call, KMS_INVALID, "An encryption context has texts without U+0000.");
        }
        if (has_context_key(call, pair->key)) {
            return kms_refuse(call, KMS_INVALID,
                              "The keys of an encryption context must differ in more than case.");
        }
        kms_add_values(call, (struct iam_fact){IAM_KMS_CONTEXT, item->name, &value, 1});
        keys[call->context_count] = item->name;
        call->context[call->context_count++] = pair;
    }
    kms_add_values(call, (struct iam_fact){IAM_KMS_CONTEXT_KEYS, .values = keys,
                                           .count = call->context_count});
    qsort(call->context, call->context_count, sizeof(Weir__Tag *), by_key);
    return true;
}
