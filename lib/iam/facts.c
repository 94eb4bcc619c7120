#include "lib/iam/internal.h"

/* ---- the names of keys ---- */

static const struct {
    const char *name;
    enum key_type type;
} keys[IAM_KEYS] = {
#define KEY(id, name, type) [IAM_##id] = {name, KEY_##type},
#include "lib/iam/keys.def"
#undef KEY
};

enum key_type iam_key_type(enum iam_key key)
{
    return keys[key].type;
}

const char *iam_key_name(enum iam_key key)
{
    return keys[key].name;
}

static bool begins_with(struct bytes text, const char *name, size_t size)
{
    for (size_t i = 0; i < size; i++) {
        if (i == text.size || folded(text.data[i]) != folded((uint8_t)name[i])) {
            return false;
        }
    }
    return true;
}

enum iam_key iam_key_find(struct bytes name, struct bytes *out_tag)
{
    for (unsigned i = 0; i < IAM_KEYS; i++) {
        size_t size = strlen(keys[i].name);
        bool has_tag = keys[i].name[size - 1] == '/';
        if ((has_tag ? name.size > size : name.size == size) &&
            begins_with(name, keys[i].name, size)) {
            *out_tag = bytes_of(name.data + size, name.size - size);
            return (enum iam_key)i;
        }
    }
    return IAM_KEYS;
}

/* ---- what a request says of them ---- */

static struct bytes caller_type(const struct iam_caller *caller)
{
    return bytes_of_string(caller->kind == IAM_ROOT   ? "Account"
                           : caller->kind == IAM_USER ? "User"
                                                      : "AssumedRole");
}

/* What the caller says itself: nothing of it changes from one request to the next. */
static bool caller_value(const struct iam_caller *caller, enum iam_key key, struct bytes *out)
{
    switch ((unsigned)key) {
    case IAM_PRINCIPAL_ARN:
        *out = caller->kind == IAM_ASSUMED ? caller->role : caller->arn;
        return true;
    case IAM_PRINCIPAL_ACCOUNT:
    case IAM_RESOURCE_ACCOUNT: /* a cluster has one */
        *out = caller->account;
        return true;
    case IAM_PRINCIPAL_TYPE:
        *out = caller_type(caller);
        return true;
    case IAM_USER_NAME:
        *out = caller->name;
        return true;
    default:
        return false;
    }
}

const struct bytes *judge_values(struct judge *judge, enum iam_key key, struct bytes tag,
                                 struct bytes *room, uint32_t *out_count)
{
    const struct iam_question *question = judge->question;
    if (caller_value(question->caller, key, room)) {
        *out_count = room->size > 0;
        return room;
    }
    judge->is_fleeting = true;
    for (size_t i = 0; i < question->fact_count; i++) {
        const struct iam_fact *fact = &question->facts[i];
        /* Keys of tags are texts of their owners, but for conditions their case does not count. */
        if (fact->key == key && fact->tag.size == tag.size &&
            begins_with(fact->tag, (const char *)tag.data, tag.size)) {
            *out_count = fact->count;
            return fact->values;
        }
    }
    *out_count = 0;
    return NULL;
}
