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

/* "s3:prefix", "oidc.example.com/id/1:sub". An unknown key of our services is a mistake. */
static bool is_of_another_service(struct bytes name)
{
    const uint8_t *colon = name.size == 0 ? NULL : memchr(name.data, ':', name.size);
    size_t size = colon == NULL ? 0 : (size_t)(colon - name.data);
    return size > 0 && size + 1 < name.size && memchr(name.data, ' ', size) == NULL &&
           !begins_with(name, "aws:", 4) && !actions_have_service(bytes_of(name.data, size));
}

static bool is_named(struct bytes text, const char *name)
{
    size_t size = strlen(name);
    bool has_tag = name[size - 1] == '/' || name[size - 1] == ':';
    return (has_tag ? text.size > size : text.size == size) && begins_with(text, name, size);
}

static bool is_absent(struct bytes name)
{
    static const char *const absent[] = {
#include "lib/iam/absent_keys.def"
    };
    for (size_t i = 0; i < sizeof(absent) / sizeof(absent[0]); i++) {
        if (is_named(name, absent[i])) {
            return true;
        }
    }
    return is_of_another_service(name);
}

enum iam_key iam_key_find(struct bytes name, struct bytes *out_tag)
{
    for (unsigned i = 0; i < IAM_KEYS; i++) {
        if (i != IAM_OTHER && is_named(name, keys[i].name)) {
            size_t size = strlen(keys[i].name);
            *out_tag = bytes_of(name.data + size, name.size - size);
            return (enum iam_key)i;
        }
    }
    *out_tag = name;
    return is_absent(name) ? IAM_OTHER : IAM_KEYS;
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
    if ((caller->kind == IAM_SERVICE || caller->kind == IAM_FEDERATED) &&
        key != IAM_RESOURCE_ACCOUNT) {
        return false;
    }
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

/* Keys of tags are texts of their owners, but for conditions their case does not count. */
bool fact_is_named(const struct iam_fact *fact, enum iam_key key, struct bytes tag)
{
    return fact->key == key && fact->tag.size == tag.size &&
           begins_with(fact->tag, (const char *)tag.data, tag.size);
}

bool key_has_spellings(enum iam_key key)
{
    return key == IAM_RESOURCE_TAG || key == IAM_REQUEST_TAG || key == IAM_ENTITY_TAG;
}

/* Of several spellings the policy's own, else the first. */
static const struct iam_fact *find_fact(const struct iam_question *question, enum iam_key key,
                                        struct bytes tag)
{
    const struct iam_fact *first = NULL;
    for (size_t i = 0; i < question->fact_count; i++) {
        const struct iam_fact *fact = &question->facts[i];
        if (!fact_is_named(fact, key, tag)) {
            continue;
        }
        if (!key_has_spellings(key) || bytes_equal(fact->tag, tag)) {
            return fact;
        }
        first = first == NULL ? fact : first;
    }
    return first;
}

/* What a partial question leaves out. */
static bool takes_work(enum iam_key key)
{
    return key == IAM_RESOURCE_TAG || key == IAM_REQUEST_TAG || key == IAM_TAG_KEYS ||
           (key >= IAM_LEADING_KEYS && key <= IAM_FULL_TABLE_SCAN);
}

const struct bytes *judge_values(struct judge *judge, enum iam_key key, struct bytes tag,
                                 struct bytes *room, uint32_t *out_count)
{
    const struct iam_question *question = judge->question;
    bool is_supposed = question->is_simulated && find_fact(question, key, tag) != NULL;
    if (!is_supposed && caller_value(question->caller, key, room)) {
        *out_count = room->size > 0;
        return room;
    }
    judge->is_fleeting = true;
    judge->lacks_facts = judge->lacks_facts || (question->is_partial && takes_work(key));
    const struct iam_fact *fact = find_fact(question, key, tag);
    *out_count = fact == NULL ? 0 : fact->count;
    return fact == NULL ? NULL : fact->values;
}
