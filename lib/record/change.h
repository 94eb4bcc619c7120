/* A change of a keyed table has one form in all of Weir: a JSON object with the row's columns. With
 * "__deleted": true it deletes its key's row; otherwise it inserts or replaces that row. debezium.h
 * converts Debezium's events into this form. Pure, any thread. */
#pragma once

#include <stdbool.h>

#include "base/bytes.h"

#define CHANGE_DELETED "__deleted"

/* Whether the JSON object that `object` begins with has a top-level member CHANGE_DELETED, in any
 * case, that a boolean column would read as true: true, "true", 1 and so on. */
bool change_is_deletion(struct bytes object);
/* The same for the text of that member, without quotes. */
bool change_text_deletes(struct bytes text);

/* Whether the record is empty or `null`. Such a tombstone has no columns, so only its partition key
 * can say which row it deletes. */
bool change_is_tombstone(struct bytes record);
