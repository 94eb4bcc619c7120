/* Items as DynamoDB's clients write and read them: {"leaseKey": {"S": "shardId-0"}}. The one decoder
 * of that. Pure. */
#pragma once

#include "base/json.h"
#include "base/json_reader.h"
#include "lib/dynamodb/attribute.h"

/* INVALID: this is no JSON, or not of the form of an item; VALIDATION with *why: the values are not
 * good ones; NO_MEMORY. */
NODISCARD enum status item_from_json(struct bytes json, struct arena *arena, struct attribute *out,
                                     struct bytes *why);
/* The same of a value alone: {"N": "1"}. */
NODISCARD enum status attribute_from_json(struct bytes json, struct arena *arena,
                                          struct attribute *out, struct bytes *why);

/* `key` as in base/json.h. */
void item_to_json(struct json *json, const char *key, const struct attribute *item);
void attribute_to_json(struct json *json, const struct attribute *attribute);
