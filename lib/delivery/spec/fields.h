/* Members of a JSON object that fill the fields of a struct. Private to this folder. */
#pragma once

#include "base/json.h"
#include "base/json_reader.h"

enum field_type {
    FIELD_TEXT,   /* char[size] */
    FIELD_NUMBER, /* uint64_t */
    FIELD_CHOICE, /* an enum: the place of the word in `words` */
    FIELD_FLAG,   /* bool */
    FIELD_SKIP,   /* bool: it is there; what it says is somebody else's, and is not written */
    FIELD_KEYS,   /* the caller's own */
};

struct field {
    const char *name;
    enum field_type type;
    size_t offset, size;
    const char *const *words; /* of CHOICE, NULL behind the last */
};

/* Reads an object. INVALID with a sentence that names the member; NO_MEMORY. `own` reads FIELD_KEYS
 * (NULL: there are none). */
NODISCARD enum status fields_read(struct json_reader *json, const struct field *fields,
                                  size_t count, void *out,
                                  enum status (*own)(struct json_reader *json, void *out),
                                  struct error *error);
/* Members with their types' zero are left out. FIELD_KEYS is the caller's. */
void fields_write(const struct field *fields, size_t count, const void *from, struct json *json);
