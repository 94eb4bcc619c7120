/* What SQS and SNS allow in messages and their attributes. Pure, any thread. */
#pragma once

#include "base/bytes.h"

enum {
    MESSAGE_ATTRIBUTES_MAX = 10,
    MESSAGE_ATTRIBUTE_NAME_MAX = 256, /* bytes; of a type too */
};

/* How many bytes from the start are UTF-8 of the characters that XML 1.0 allows. */
size_t message_text_valid(struct bytes text);

/* Whether a DataType is Binary, with or without a suffix. */
bool message_attribute_is_binary(struct bytes type);

/* INVALID, with the rule that the name, the type or the value breaks. */
NODISCARD enum status message_attribute_check(struct bytes name, struct bytes type,
                                              struct bytes value, struct error *error);
