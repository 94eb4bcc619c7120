/* What SQS and SNS allow in messages and their attributes. Pure, any thread. */
#pragma once

#include "lib/aws/value.h"

enum {
    MESSAGE_ATTRIBUTES_MAX = 10,
    MESSAGE_ATTRIBUTE_NAME_MAX = 256, /* bytes; of a type too */
    MESSAGE_MD5_BYTES = 16,
};

/* How many bytes from the start are UTF-8 of the characters that XML 1.0 allows. */
size_t message_text_valid(struct bytes text);

/* Whether a DataType is Binary, with or without a suffix. */
bool message_attribute_is_binary(struct bytes type);

/* INVALID, with the rule that the name, the type or the value breaks. */
NODISCARD enum status message_attribute_check(struct bytes name, struct bytes type,
                                              struct bytes value, struct error *error);

/* ---- all attributes of a message ---- */

struct message_attribute {
    struct bytes name, type, value; /* borrowed */
};

/* Reads and checks an entry of a map of {DataType, StringValue, BinaryValue}. INVALID, also if a
 * later entry has its name. */
NODISCARD enum status message_attribute_read(const struct value *entry,
                                             struct message_attribute *out, struct error *error);

/* In the byte order of their names. There is room for one that the service adds. */
struct message_attributes {
    uint32_t count;
    struct message_attribute items[MESSAGE_ATTRIBUTES_MAX + 1];
};

/* False: there is one of this name already, or no room. */
bool message_attributes_insert(struct message_attributes *all, const struct message_attribute *one);

/* Reads and checks a whole map, which may be NULL. INVALID. */
NODISCARD enum status message_attributes_read(const struct value *map,
                                              struct message_attributes *out, struct error *error);
/* Adds them as such a map, unless there are none. */
void message_attributes_write(struct arena *arena, struct value *to, const char *name,
                              const struct message_attributes *all);

/* ---- the digests that SDKs check ---- */

void message_md5(struct bytes body, uint8_t out[MESSAGE_MD5_BYTES]);
/* Adds a digest in hexadecimal. */
void message_add_md5(struct arena *arena, struct value *to, const char *name,
                     const uint8_t md5[MESSAGE_MD5_BYTES]);
/* Adds that of attributes, unless there are none. */
void message_attributes_add_md5(struct arena *arena, struct value *to, const char *name,
                                const struct message_attributes *all);
