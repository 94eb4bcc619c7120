/* The JSON fields that a list of records shows as columns. Pure. */
#pragma once

#include "base/json.h"
#include "lib/record/condition.h"

enum { FIELDS_MAX = 8, FIELD_BYTES = 128 };

/* A zeroed struct has none. */
struct record_fields {
    size_t count;
    struct bytes names[FIELDS_MAX]; /* as typed */
    struct json_condition paths[FIELDS_MAX];
};

struct field_value {
    bool is_present;
    uint8_t size, text[FIELD_BYTES]; /* a longer one is cut, and ends with "..." */
};

/* From paths with commas between them. Borrows them and the arena. INVALID with a sentence; NO_MEMORY. */
NODISCARD enum status record_fields_parse(struct bytes list, struct arena *arena,
                                          struct record_fields *out, struct error *error);
void record_fields_read(const struct record_fields *fields, struct bytes record,
                        struct field_value out[FIELDS_MAX]);
/* The member `fields` of a RecordRow, if there are any. */
void record_fields_write(const struct record_fields *fields,
                         const struct field_value values[FIELDS_MAX], struct json *json);
