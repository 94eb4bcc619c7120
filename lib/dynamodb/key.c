#include "lib/dynamodb/key.h"

#include "base/cleanup.h"
#include "base/crc32c.h"
#include "lib/dynamodb/program.h"

/* ---- values ---- */

/* A zero byte becomes 0 255, the end is 0 1: no value's bytes begin with another's. */
static enum status append_marked(struct buf *out, struct bytes bytes)
{
    enum status status = STATUS_OK;
    while (bytes.size > 0 && status == STATUS_OK) {
        const uint8_t *zero = memchr(bytes.data, 0, bytes.size);
        size_t plain = zero == NULL ? bytes.size : (size_t)(zero - bytes.data);
        status = buf_append(out, bytes.data, plain);
        if (zero != NULL && status == STATUS_OK) {
            status = buf_append(out, "\0\xff", 2);
            plain++;
        }
        bytes = bytes_of(bytes.data + plain, bytes.size - plain);
    }
    return status == STATUS_OK ? buf_append(out, "\0\x01", 2) : status;
}

/* In the order of its kind. */
static struct bytes sorted_bytes(const struct attribute *value, uint8_t room[NUMBER_SORTED_MAX])
{
    struct number number;
    if (value->kind != ATTRIBUTE_N || number_parse(value->bytes, &number) != NULL) {
        return value->bytes;
    }
    return bytes_of(room, number_sorted(&number, room));
}

static enum status encode_hash(const struct attribute *hash, struct buf *out)
{
    uint8_t room[NUMBER_SORTED_MAX], slot[KEY_SLOT_BYTES];
    struct bytes bytes = sorted_bytes(hash, room);
    uint32_t crc = crc32c(0, bytes.data, bytes.size);
    for (int i = 0; i < KEY_SLOT_BYTES; i++) {
        slot[i] = (uint8_t)(crc >> (24 - 8 * i));
    }
    enum status status = buf_append(out, slot, sizeof(slot));
    return status == STATUS_OK ? append_marked(out, bytes) : status;
}

static enum status encode_range(const struct attribute *range, struct buf *out)
{
    uint8_t room[NUMBER_SORTED_MAX];
    return append_marked(out, sorted_bytes(range, room));
}

/* ---- items ---- */

NODISCARD static enum status check(struct bytes name, enum attribute_kind kind, size_t most,
                                   const struct attribute *item, struct arena *arena,
                                   const struct attribute **out, struct bytes *why)
{
    const struct attribute *found = attribute_get(item, name);
    *out = found;
    if (found == NULL) {
        *why = arena_format(arena,
                            "One or more parameter values were invalid: Missing the key %.*s in "
                            "the item",
                            (int)name.size, (const char *)name.data);
    } else if (found->kind != kind) {
        *why = arena_format(arena,
                            "One or more parameter values were invalid: Type mismatch for key "
                            "%.*s expected: %s actual: %s",
                            (int)name.size, (const char *)name.data, attribute_kind_name(kind),
                            attribute_kind_name(found->kind));
    } else if (found->bytes.size == 0) {
        *why = arena_format(arena,
                            "One or more parameter values are not valid. The AttributeValue for a "
                            "key attribute cannot contain an empty %s value. Key: %.*s",
                            kind == ATTRIBUTE_B ? "binary" : "string", (int)name.size,
                            (const char *)name.data);
    } else if (found->bytes.size > most) {
        *why = arena_format(arena,
                            "One or more parameter values were invalid: Size of key %.*s has "
                            "exceeded the maximum size limit of %zu bytes",
                            (int)name.size, (const char *)name.data, most);
    } else {
        return STATUS_OK;
    }
    return STATUS_VALIDATION;
}

enum status key_encode(const struct key_schema *schema, const struct attribute *item,
                       struct arena *arena, struct buf *out, struct bytes *why)
{
    const struct attribute *hash, *range = NULL;
    enum status status =
        check(schema->hash, schema->hash_kind, KEY_HASH_MAX, item, arena, &hash, why);
    if (status == STATUS_OK && schema->range.size > 0) {
        status = check(schema->range, schema->range_kind, KEY_RANGE_MAX, item, arena, &range, why);
    }
    if (status == STATUS_OK) {
        status = encode_hash(hash, out);
    }
    return status == STATUS_OK && range != NULL ? encode_range(range, out) : status;
}

bool key_is_there(const struct key_schema *schema, const struct attribute *item)
{
    return attribute_get(item, schema->hash) != NULL &&
           (schema->range.size == 0 || attribute_get(item, schema->range) != NULL);
}

void key_of_item(struct arena *arena, const struct key_schema *schema, const struct attribute *item,
                 struct attribute *out)
{
    const struct bytes names[] = {schema->hash, schema->range};
    out->kind = ATTRIBUTE_M;
    for (int i = 0; i < 2; i++) {
        const struct attribute *found = names[i].size == 0 ? NULL : attribute_get(item, names[i]);
        if (found != NULL) {
            attribute_put(arena, out, names[i], found);
        }
    }
}

uint64_t key_segment_slot(uint32_t segment, uint32_t total)
{
    return (((uint64_t)segment << 32) + total - 1) / total;
}

enum status key_of_slot(uint64_t slot, struct buf *out)
{
    uint8_t bytes[KEY_SLOT_BYTES + KEY_HASH_MAX + 1]; /* of the end: longer than any value */
    if (slot >= KEY_SLOTS) {
        memset(bytes, 0xff, sizeof(bytes));
        return buf_append(out, bytes, sizeof(bytes));
    }
    for (int i = 0; i < KEY_SLOT_BYTES; i++) {
        bytes[i] = (uint8_t)(slot >> (24 - 8 * i));
    }
    return buf_append(out, bytes, KEY_SLOT_BYTES);
}

/* ---- queries ---- */

#define NOT_SUPPORTED "Query key condition not supported"

/* What comes behind everything that begins like this: there is always a byte below 255. */
static void step_over(struct buf *key)
{
    while (key->size > 0 && key->data[key->size - 1] == 0xff) {
        key->size--;
    }
    if (key->size > 0) {
        key->data[key->size - 1]++;
    }
}

static enum status refuse(struct bytes *why, const char *text)
{
    *why = bytes_of_string(text);
    return STATUS_VALIDATION;
}

/* Which of the two conditions is the hash key's. */
static enum status put_in_order(const struct key_schema *schema, struct key_query *query,
                                struct arena *arena, struct bytes *why)
{
    if (!bytes_equal(query->hash_name, schema->hash) && query->step == STEP_EQUAL &&
        bytes_equal(query->range_name, schema->hash)) {
        const struct key_query given = *query;
        query->hash = given.low;
        query->hash_name = given.range_name;
        query->low = given.hash;
        query->range_name = given.hash_name;
    }
    if (!bytes_equal(query->hash_name, schema->hash)) {
        *why = arena_format(arena, "Query condition missed key schema element: %.*s",
                            (int)schema->hash.size, (const char *)schema->hash.data);
        return STATUS_VALIDATION;
    }
    if (query->range_name.size > 0 && !bytes_equal(query->range_name, schema->range)) {
        return refuse(why, NOT_SUPPORTED);
    }
    bool fits = query->hash.kind == schema->hash_kind &&
                (query->range_name.size == 0 || query->low.kind == schema->range_kind) &&
                (query->step != STEP_BETWEEN || query->high.kind == schema->range_kind);
    return fits ? STATUS_OK
                : refuse(why, "One or more parameter values were invalid: Condition parameter type "
                              "does not match schema type");
}

/* All that begin with the text: its end is not marked. */
static enum status append_start(struct buf *out, const struct attribute *start)
{
    enum status status = append_marked(out, start->bytes);
    out->size -= status == STATUS_OK ? 2 : 0;
    return status;
}

static enum status narrow(const struct key_query *query, struct buf *from, struct buf *to)
{
    bool begins = query->step == STEP_BEGINS_WITH;
    AUTO(buf_release) struct buf low = {0};
    enum status status = buf_append(&low, from->data, from->size);
    if (status == STATUS_OK) {
        status = begins ? append_start(&low, &query->low) : encode_range(&query->low, &low);
    }
    bool has_floor = query->step != STEP_LESS && query->step != STEP_AT_MOST;
    bool has_ceiling = query->step != STEP_GREATER && query->step != STEP_AT_LEAST;
    if (status == STATUS_OK && has_ceiling) {
        to->size = 0;
        if (query->step == STEP_BETWEEN) {
            status = buf_append(to, from->data, from->size);
            status = status == STATUS_OK ? encode_range(&query->high, to) : status;
        } else {
            status = buf_append(to, low.data, low.size);
        }
        if (query->step != STEP_LESS) {
            step_over(to);
        }
    }
    if (status == STATUS_OK && has_floor) {
        from->size = 0;
        status = buf_append(from, low.data, low.size);
        if (query->step == STEP_GREATER) {
            step_over(from);
        }
    }
    return status;
}

enum status key_bounds(const struct key_schema *schema, const struct key_query *given,
                       struct arena *arena, struct buf *from, struct buf *to, struct bytes *why)
{
    struct key_query query = *given;
    enum status status = put_in_order(schema, &query, arena, why);
    if (status == STATUS_OK && query.range_name.size > 0 &&
        (query.step < STEP_EQUAL || query.step > STEP_BETWEEN || query.step == STEP_DIFFERENT ||
         query.step == STEP_CONTAINS || query.step == STEP_IS_KIND ||
         (query.step == STEP_BEGINS_WITH && query.low.kind == ATTRIBUTE_N))) {
        return refuse(why, NOT_SUPPORTED);
    }
    status = status == STATUS_OK ? encode_hash(&query.hash, from) : status;
    status = status == STATUS_OK ? buf_append(to, from->data, from->size) : status;
    if (status == STATUS_OK) {
        step_over(to);
    }
    return status == STATUS_OK && query.range_name.size > 0 ? narrow(&query, from, to) : status;
}
