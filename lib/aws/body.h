/* Bodies of requests and responses, for services that speak several protocols of protocol.h. Pure. */
#pragma once

#include "lib/aws/api_shapes.h"
#include "lib/aws/protocol.h"
#include "lib/aws/value.h"

/* A body as a structure of `shape`: types are right, constraints unchecked. `is_strict` is that of
 * struct form. INVALID with a message in *error; NO_MEMORY. */
NODISCARD enum status body_decode(enum aws_protocol protocol, const struct shape *shape,
                                  struct bytes body, bool is_strict, struct arena *arena,
                                  const struct value **out, struct api_error *error);

/* The name of the first required member that a structure lacks; NULL: it has all. */
const char *body_missing_member(const struct shape *shape, const struct value *structure);

/* A list or a map whose items stand in XML without an element around them. */
struct xml_flattened {
    const char *member; /* "Attributes" */
    const char *item;   /* "Attribute"; NULL: the operation's name and "ResultEntry" */
    const char *key;    /* of a map: "Name" */
};

/* How a service writes XML. Lists that are not flattened have <member>, and maps <entry>. */
struct xml_dialect {
    const char *xmlns;
    const struct xml_flattened *flattened;
    size_t flattened_count;
};

/* What only the query protocol needs. */
struct body_envelope {
    const struct xml_dialect *dialect;
    const char *operation, *request_id;
};

/* Appends a response. `output` is a structure whose members were named by C strings; NULL if the
 * operation has none. NO_MEMORY. */
NODISCARD enum status body_encode(enum aws_protocol protocol, const struct body_envelope *envelope,
                                  const struct value *output, struct buf *out);
