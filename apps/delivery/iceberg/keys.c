#include "apps/delivery/iceberg/keys.h"

#include "apps/delivery/iceberg/value.h"
#include "base/array.h"
#include "base/hash.h"
#include "base/sha256.h"
#include "base/varint.h"

enum { EXACT_KEY_BYTES = sizeof(struct row_key) - 1 }; /* the last byte has the size, or 0xff */

struct key_writer {
    uint8_t bytes[SHA256_BYTES];
    size_t size;
    struct sha256 hash; /* once the size is above EXACT_KEY_BYTES */
};

static void extend_key(struct key_writer *w, struct bytes more)
{
    if (w->size + more.size > EXACT_KEY_BYTES) {
        if (w->size <= EXACT_KEY_BYTES) {
            w->hash = sha256_begin();
            sha256_add(&w->hash, bytes_of(w->bytes, w->size));
        }
        sha256_add(&w->hash, more);
    } else if (more.size > 0) {
        memcpy(w->bytes + w->size, more.data, more.size);
    }
    w->size += more.size;
}

/* The bytes of a number do not depend on its type, which may have been widened since. */
struct row_key row_key_of(const struct columns *columns, const struct cell *cells)
{
    struct key_writer w;
    struct row_key key = {0};
    w.size = 0;
    memset(w.bytes, 0, sizeof(key));
    for (size_t i = 0; i < columns->count; i++) {
        const struct column *column = &columns->column[i];
        uint8_t room[ICEBERG_VALUE_BYTES], head[VARINT_BYTES_MAX];
        if (!cells[i].is_set) {
            return key;
        }
        bool is_number = !value_is_text(column) && column->type != COLUMN_DECIMAL;
        struct bytes text =
            is_number ? (struct bytes){0} : value_serialize(column, &cells[i], room);
        const uint8_t *end = put_varint(head, is_number ? zigzag(cells[i].number) : text.size);
        extend_key(&w, bytes_of(head, (size_t)(end - head)));
        extend_key(&w, text);
    }
    if (w.size > EXACT_KEY_BYTES) {
        sha256_end(&w.hash, w.bytes);
    }
    w.bytes[EXACT_KEY_BYTES] = w.size > EXACT_KEY_BYTES ? 0xff : (uint8_t)w.size;
    memcpy(&key, w.bytes, sizeof(key));
    return key;
}

static uint64_t row_key_hash(struct row_key key)
{
    return hash_end(hash_word(hash_word(hash_begin(), key.words[0]), key.words[1]));
}

struct key_member *key_set_find(const struct key_set *set, struct row_key key)
{
    for (struct hash_search s = {.hash = row_key_hash(key)}; hash_index_next(&set->index, &s);) {
        if (memcmp(&set->members[s.at].key, &key, sizeof(key)) == 0) {
            return &set->members[s.at];
        }
    }
    return NULL;
}

enum status key_set_put(struct key_set *set, struct row_key key, uint32_t value)
{
    struct key_member *known = key_set_find(set, key);
    if (known != NULL) {
        known->value = value;
        return STATUS_EXISTS;
    }
    if (!hash_index_reserve(&set->index, set->count + 1) ||
        !ARRAY_ROOM(set->members, set->count, set->capacity)) {
        return STATUS_NO_MEMORY;
    }
    hash_index_append(&set->index, row_key_hash(key));
    set->members[set->count++] = (struct key_member){key, value};
    return STATUS_OK;
}

void key_set_release(struct key_set *set)
{
    free(set->members);
    hash_index_release(&set->index);
    *set = (struct key_set){0};
}
