/* Decodes and validates the usual body of PutRecords in one pass, without consulting its shapes for
 * each record. Pure. */
#pragma once

#include "lib/aws/api.h"

/* The input that api_parse() gives for this JSON, from the arena and borrowing from the body. NULL: the
 * body is invalid or has something unusual, such as an ExplicitHashKey, a record without a partition key
 * or a member twice; or memory ran out. The caller then decodes it as any other body, which also words
 * the error. */
const struct value *put_records_json_decode(struct bytes body, struct arena *arena);
