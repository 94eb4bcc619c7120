/* JSON without a shape: what clients configure comes back as it was, whatever it is. Pure. */
#pragma once

#include "base/json.h"
#include "base/json_reader.h"
#include "lib/aws/value.h"

/* Any JSON object as a tree. INVALID, NO_MEMORY. */
NODISCARD enum status tree_read(struct arena *arena, struct bytes text, const struct value **out);
/* The same of the next value of a reader, whatever its type, within the reader's depth_max. */
NODISCARD enum status tree_read_value(struct json_reader *json, struct value **out);
void tree_write(struct json *json, const char *name, const struct value *value);
/* The same as compact text in the arena, which remembers a failure. */
struct bytes tree_text(struct arena *arena, const struct value *value);
