#include "controller/state/grant.h"

#include "base/json.h"

/* What limits an operation. */
enum limit { NOT_GRANTABLE, UNLIMITED, BY_CONTEXT, TO_NARROWER_GRANTS, TO_THIS_GRANT };

static enum limit limit_of(const char *operation)
{
    static const struct {
        const char *name;
        enum limit limit;
    } all[] = {
        {"CreateGrant", TO_NARROWER_GRANTS},
        {"Decrypt", BY_CONTEXT},
        {"DescribeKey", UNLIMITED},
        {"Encrypt", BY_CONTEXT},
        {"GenerateDataKey", BY_CONTEXT},
        {"GenerateDataKeyPair", BY_CONTEXT},
        {"GenerateDataKeyPairWithoutPlaintext", BY_CONTEXT},
        {"GenerateDataKeyWithoutPlaintext", BY_CONTEXT},
        {"GetPublicKey", BY_CONTEXT},
        {"ReEncryptFrom", BY_CONTEXT},
        {"ReEncryptTo", BY_CONTEXT},
        {"RetireGrant", TO_THIS_GRANT},
        {"Sign", BY_CONTEXT},
        {"Verify", BY_CONTEXT},
    };
    for (size_t i = 0; i < sizeof(all) / sizeof(*all); i++) {
        if (strcmp(operation, all[i].name) == 0) {
            return all[i].limit;
        }
    }
    return NOT_GRANTABLE;
}

bool grant_may_allow(const char *operation)
{
    return limit_of(operation) != NOT_GRANTABLE;
}

/* So that nothing in it is taken for a policy variable. */
static void write_literal(struct json *out, const char *text)
{
    struct buf escaped = {0};
    for (; *text != '\0'; text++) {
        struct bytes part = *text == '$' ? bytes_of_string("${$}") : bytes_of(text, 1);
        out->failed = out->failed || buf_append(&escaped, part.data, part.size) != STATUS_OK;
    }
    json_text(out, NULL, buf_bytes(&escaped));
    buf_release(&escaped);
}

static void write_context(struct json *out, struct arena *arena, const Weir__KeyGrant *grant)
{
    if (grant->n_context == 0) {
        if (grant->is_exact) {
            json_raw(out, "Null", bytes_of_string("{\"kms:EncryptionContextKeys\":\"true\"}"));
        }
        return;
    }
    json_object_begin(out, "StringEquals");
    for (size_t i = 0; i < grant->n_context; i++) {
        json_key(out, arena_format(arena, "kms:EncryptionContext:%s", grant->context[i]->key));
        write_literal(out, grant->context[i]->value);
    }
    json_object_end(out);
    if (grant->is_exact) {
        json_object_begin(out, "ForAllValues:StringEquals");
        json_array_begin(out, "kms:EncryptionContextKeys");
        for (size_t i = 0; i < grant->n_context; i++) {
            write_literal(out, grant->context[i]->key);
        }
        json_array_end(out);
        json_object_end(out);
    }
}

/* With other operators than write_context(), since each may appear once. */
static void write_narrowing(struct json *out, const Weir__KeyGrant *grant)
{
    json_object_begin(out, "ForAllValues:StringLike");
    json_array_begin(out, "kms:GrantOperations");
    for (size_t i = 0; i < grant->n_operations; i++) {
        json_string(out, NULL, grant->operations[i]);
    }
    json_array_end(out);
    json_object_end(out);
    if (grant->is_exact) {
        json_raw(out, "StringLike",
                 bytes_of_string("{\"kms:GrantConstraintType\":\"EncryptionContextEquals\"}"));
    }
}

static void write_statement(struct json *out, struct arena *arena, const Weir__KeyGrant *grant,
                            const char *principal, const char *operation)
{
    enum limit limit = limit_of(operation);
    json_object_begin(out, NULL);
    json_string(out, "Effect", "Allow");
    json_object_begin(out, "Principal");
    json_string(out, "AWS", principal);
    json_object_end(out);
    json_text(out, "Action", arena_format(arena, "kms:%s", operation));
    json_string(out, "Resource", "*");
    json_object_begin(out, "Condition");
    if (limit == TO_THIS_GRANT) {
        json_object_begin(out, "StringEquals");
        json_string(out, GRANT_ID_KEY, grant->id);
        json_object_end(out);
    } else if (limit != UNLIMITED) {
        write_context(out, arena, grant);
    }
    if (limit == TO_NARROWER_GRANTS) {
        write_narrowing(out, grant);
    }
    json_object_end(out);
    json_object_end(out);
}

char *grant_policy(struct arena *arena, const Weir__KeyGrant *grant)
{
    struct json out = {.compact = true};
    json_object_begin(&out, NULL);
    json_string(&out, "Version", "2012-10-17");
    json_array_begin(&out, "Statement");
    for (size_t i = 0; i < grant->n_operations; i++) {
        write_statement(&out, arena, grant, grant->grantee, grant->operations[i]);
    }
    if (grant->retiring[0] != '\0') {
        write_statement(&out, arena, grant, grant->retiring, "RetireGrant");
    }
    json_array_end(&out);
    json_object_end(&out);
    struct bytes text = arena_copy(arena, buf_bytes(&out.out));
    arena->failed = arena->failed || out.failed;
    json_release(&out);
    return arena->failed ? NULL : (char *)(uintptr_t)text.data;
}
