/* Finds out which of a Protobuf schema's messages a record is. */
#include "base/varint.h"
#include "lib/serde/types.h"

/* A count and the path through the nested messages: 2, 1, 0 is the first message inside the second.
 * The count 0 means the file's first message. NULL: there is none. */
static struct serde_type *confluent_message(const struct serde_schema *schema, struct reader *in)
{
    int64_t count = unzigzag(reader_varint(in));
    struct serde_type *type = count > 0    ? schema->root
                              : count == 0 ? schema->root->first_inner
                                           : NULL;
    for (; type != NULL && count > 0; count--) {
        uint64_t index = (uint64_t)unzigzag(reader_varint(in));
        for (type = type->first_inner; type != NULL && index > 0; index--) {
            type = type->sibling;
        }
    }
    return type;
}

static struct serde_type *glue_message(const struct serde_schema *schema, struct reader *in)
{
    uint64_t index = reader_varint(in);
    return index < schema->messages.count ? schema->messages.type[index] : NULL;
}

/* Apicurio names a message of the file without its package. Its header can also have a Java class, such
 * as com.shop.Orders$Order. */
static struct serde_type *apicurio_message(const struct serde_schema *schema, struct bytes name)
{
    name = serde_last_name(name);
    const uint8_t *dollar = name.size > 0 ? memrchr(name.data, '$', name.size) : NULL;
    if (dollar != NULL) {
        name = bytes_of(dollar + 1, name.size - (size_t)(dollar + 1 - name.data));
    }
    struct serde_type *type = schema->root->first_inner;
    while (type != NULL && !bytes_equal(serde_last_name(type->name), name)) {
        type = type->sibling;
    }
    return type;
}

/* Apicurio's serializers may begin with the size of a message whose only field is the name, such as
 * 07 0a 05 "Order". NULL: the payload does not, and is unchanged. */
static struct serde_type *take_apicurio_name(const struct serde_schema *schema,
                                             struct bytes *payload)
{
    enum { NAME_TAG = 1 << 3 | WIRE_BYTES, HEAD_BYTES = 3 };
    const uint8_t *at = payload->data;
    if (payload->size <= HEAD_BYTES || at[1] != NAME_TAG || at[0] != at[2] + 2 ||
        at[2] > payload->size - HEAD_BYTES) {
        return NULL;
    }
    struct serde_type *type = apicurio_message(schema, bytes_of(at + HEAD_BYTES, at[2]));
    if (type != NULL) {
        *payload = bytes_of(at + HEAD_BYTES + at[2], payload->size - HEAD_BYTES - at[2]);
    }
    return type;
}

__attribute__((noinline)) static struct serde_type *any_message(const struct serde_schema *schema,
                                                                const struct framing *framing,
                                                                struct bytes *payload)
{
    bool is_in_header = framing->header != NULL;
    bool may_have_name =
        is_in_header ? framing->kind == FRAMING_APICURIO : framing->kind == FRAMING_CONFLUENT;
    struct serde_type *type = may_have_name ? take_apicurio_name(schema, payload) : NULL;
    if (type != NULL) {
        return type;
    }
    if (is_in_header && framing->message.size == 0) {
        type = schema->root->first_inner;
        return type != NULL && type->sibling == NULL ? type : NULL;
    }
    if (framing->kind == FRAMING_APICURIO) {
        return apicurio_message(schema, framing->message);
    }
    struct reader in = reader_of(is_in_header ? framing->message : *payload);
    type =
        framing->kind == FRAMING_GLUE ? glue_message(schema, &in) : confluent_message(schema, &in);
    *payload = is_in_header ? *payload : in.rest;
    return in.failed ? NULL : type;
}

/* Nearly always it is the first one, in Confluent's prefix. */
struct serde_type *protobuf_message(const struct serde_schema *schema,
                                    const struct framing *framing, struct bytes *payload)
{
    if (framing->kind != FRAMING_CONFLUENT || framing->header != NULL || payload->size == 0 ||
        payload->data[0] != 0) {
        return any_message(schema, framing, payload);
    }
    *payload = bytes_of(payload->data + 1, payload->size - 1);
    return schema->root->first_inner;
}
