#include "apps/console/request/fields.h"

#include "base/cleanup.h"
#include "lib/record/where.h"

enum status record_fields_parse(struct bytes list, struct arena *arena, struct record_fields *out,
                                struct error *error)
{
    *out = (struct record_fields){0};
    while (list.size > 0) {
        struct bytes name = where_take_field(&list);
        if (name.size == 0) {
            continue;
        }
        if (out->count == FIELDS_MAX || name.size > FIELD_BYTES) {
            return error_set(error, STATUS_INVALID,
                             "choose at most %d columns, with paths of up to %d bytes", FIELDS_MAX,
                             FIELD_BYTES);
        }
        enum status status = json_condition_parse(name, NULL, bytes_of_string(""), arena,
                                                  &out->paths[out->count], NULL);
        if (status != STATUS_OK) {
            return error_set(error, status,
                             "the column '%.*s' is not a path such as user.id or items[0].sku",
                             (int)name.size, (const char *)name.data);
        }
        out->names[out->count++] = name;
    }
    return STATUS_OK;
}

static void shorten(struct buf *text)
{
    enum { DOTS = 3 };
    size_t size = FIELD_BYTES - DOTS;
    while (size > 0 && (text->data[size] & 0xC0) == 0x80) { /* within a character */
        size--;
    }
    memset(text->data + size, '.', DOTS);
    text->size = size + DOTS;
}

void record_fields_read(const struct record_fields *fields, struct bytes record,
                        struct field_value out[FIELDS_MAX])
{
    AUTO(arena_release) struct arena scratch = {0};
    AUTO(buf_release) struct buf text = {0};
    for (size_t i = 0; i < fields->count; i++) {
        arena_reuse(&scratch);
        text.size = 0;
        out[i].is_present = json_condition_values(&fields->paths[i], record, &scratch, &text) > 0;
        if (text.size > FIELD_BYTES) {
            shorten(&text);
        }
        out[i].size = (uint8_t)text.size;
        if (text.size > 0) {
            memcpy(out[i].text, text.data, text.size);
        }
    }
}

void record_fields_write(const struct record_fields *fields,
                         const struct field_value values[FIELDS_MAX], struct json *json)
{
    if (fields->count == 0) {
        return;
    }
    json_array_begin(json, "fields");
    for (size_t i = 0; i < fields->count; i++) {
        json_object_begin(json, NULL);
        json_text(json, "path", fields->names[i]);
        if (values[i].is_present) {
            json_text(json, "value", bytes_of(values[i].text, values[i].size));
        }
        json_object_end(json);
    }
    json_array_end(json);
}
