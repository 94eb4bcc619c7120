/* Items, expressions and values written as clients write them, for tests of tables/. */
#pragma once

#include "lib/dynamodb/expression.h"
#include "lib/dynamodb/json.h"

/* One arena for a whole test program; released by item_end(), a teardown. */
extern struct arena item_arena;
int item_end(void **state);

struct attribute item(const char *json);
/* Compact JSON; valid until the next call. */
const char *text_of(const struct attribute *from);

/* Names {"#n": "a"} and values {":v": {"N": "1"}} as a request gives them; "" for none. */
struct placeholders placeholders(const char *names, const char *values);
