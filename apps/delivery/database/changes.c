#include "apps/delivery/database/changes.h"

#include <stdio.h>
#include <stdlib.h>

#include "base/cleanup.h"
#include "base/hash.h"
#include "base/hash_index.h"

/* Cuts the first value off a row of a COPY. */
static struct bytes take_field(struct bytes *row)
{
    const uint8_t *tab = memchr(row->data, '\t', row->size);
    struct bytes field =
        bytes_of(row->data, tab != NULL ? (size_t)(tab - row->data) : row->size - 1);
    *row = bytes_of(row->data + field.size + 1, row->size - field.size - 1);
    return field;
}

/* ---- the changes that count ---- */

static uint64_t hash_of_key(const bool *is_key, struct bytes row)
{
    uint64_t hash = hash_begin();
    for (size_t i = 0; row.size > 0; i++) {
        struct bytes field = take_field(&row);
        hash = is_key[i] ? hash_bytes(hash, field) : hash;
    }
    return hash_end(hash);
}

static bool have_same_key(const bool *is_key, struct bytes a, struct bytes b)
{
    bool is_same = true;
    for (size_t i = 0; a.size > 0 && is_same; i++) {
        is_same = bytes_equal(take_field(&a), take_field(&b)) || !is_key[i];
    }
    return is_same;
}

/* Marks each key's last change and its last deletion. False: out of memory. */
static bool mark_last_changes(const struct rows *rows, size_t first, size_t count, bool *is_kept)
{
    AUTO(hash_index_release) struct hash_index index = {0};
    AUTO(free_pointer) size_t *earliest = calloc(count + 1, sizeof(*earliest)); /* kept, by key */
    if (earliest == NULL || !hash_index_reserve(&index, count)) {
        return false;
    }
    for (size_t at = first + count; at-- > first;) {
        struct bytes row = rows_text(rows, at, 1);
        struct hash_search search = {.hash = hash_of_key(rows->is_key, row)};
        bool is_known = false;
        while (!is_known && hash_index_next(&index, &search)) {
            is_known = have_same_key(rows->is_key, row, rows_text(rows, earliest[search.at], 1));
        }
        if (!is_known) {
            search.at = index.count;
            hash_index_append(&index, search.hash);
        }
        if (!is_known || (rows->is_deletion[at] && !rows->is_deletion[earliest[search.at]])) {
            earliest[search.at] = at;
            is_kept[at - first] = true;
        }
    }
    return true;
}

/* ---- arrays ---- */

/* Replaces the escapes of a COPY by those of an array. False: out of memory. */
static bool append_element(struct buf *array, struct bytes field)
{
    if (buf_reserve(array, 2 * field.size + sizeof(",\"\"")) != STATUS_OK) {
        return false;
    }
    array->data[array->size] = array->size == 0 ? '{' : ',';
    array->size++;
    if (bytes_equal(field, bytes_of_string("\\N"))) {
        return buf_append(array, "NULL", strlen("NULL")) == STATUS_OK;
    }
    uint8_t *out = array->data + array->size;
    *out++ = '"';
    for (size_t i = 0; i < field.size; i++) {
        uint8_t c = field.data[i];
        if (c == '\\') {
            c = field.data[++i];
            c = c == 'n' ? '\n' : c == 'r' ? '\r' : c == 't' ? '\t' : c;
        }
        if (c == '\\' || c == '"') {
            *out++ = '\\';
        }
        *out++ = c;
    }
    *out++ = '"';
    array->size = (size_t)(out - array->data);
    return true;
}

static bool close_array(struct buf *array)
{
    const char *end = array->size == 0 ? "{}" : "}";
    return buf_append(array, end, strlen(end) + 1) == STATUS_OK;
}

static bool append_change(const struct rows *rows, size_t at, struct changes *out)
{
    struct bytes row = rows_text(rows, at, 1);
    bool is_deletion = rows->is_deletion[at], needs_key = out->deletion_count > 0, ok = true;
    for (size_t i = 0; i < out->column_count && ok; i++) {
        struct bytes field = take_field(&row);
        ok = (is_deletion || append_element(&out->values[i], field)) &&
             (!needs_key || !rows->is_key[i] || append_element(&out->keys[i], field));
    }
    out->upsert_count += !is_deletion;
    if (ok && needs_key) {
        char number[24];
        (void)snprintf(number, sizeof(number), "%zu", 2 * at + is_deletion);
        ok = append_element(&out->order, bytes_of_string(number));
    }
    return ok;
}

enum status changes_make(const struct rows *rows, size_t column_count, size_t first, size_t count,
                         struct changes *out)
{
    struct bytes text = count > 0 ? rows_text(rows, first, count) : bytes_of_string("");
    if (memchr(text.data, 0, text.size) != NULL) {
        return STATUS_INVALID;
    }
    AUTO(free_pointer) bool *is_kept = calloc(count + 1, sizeof(*is_kept));
    out->values = calloc(2 * column_count, sizeof(*out->values));
    if (is_kept == NULL || out->values == NULL || !mark_last_changes(rows, first, count, is_kept)) {
        return STATUS_NO_MEMORY;
    }
    out->keys = out->values + column_count;
    out->column_count = column_count;
    for (size_t i = 0; i < count; i++) {
        out->deletion_count += is_kept[i] && rows->is_deletion[first + i];
    }
    bool ok = true;
    for (size_t i = 0; i < count && ok; i++) {
        ok = !is_kept[i] || append_change(rows, first + i, out);
    }
    for (size_t i = 0; i < column_count && ok; i++) {
        ok = close_array(&out->values[i]) && close_array(&out->keys[i]);
    }
    return ok && close_array(&out->order) ? STATUS_OK : STATUS_NO_MEMORY;
}

void changes_release(struct changes *changes)
{
    for (size_t i = 0; i < changes->column_count; i++) {
        buf_release(&changes->values[i]);
        buf_release(&changes->keys[i]);
    }
    free(changes->values);
    buf_release(&changes->order);
    *changes = (struct changes){0};
}
