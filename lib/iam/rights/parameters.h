/* The parameters of a change, for the audit log. Each function writes members of the JSON object
 * that is open in `out`.
 *
 * Secrets are replaced: members with names such as Password, binary data, and the user and query
 * of a URL. So is what follows the first 48 KiB of a line. Pure. */
#pragma once

#include <protobuf-c/protobuf-c.h>

#include "base/json.h"
#include "lib/aws/value.h"

/* The input of an AWS operation; may be NULL. */
void parameters_write_value(const struct value *input, struct json *out);
/* The request of a native call, without the fields that have their default. */
void parameters_write_message(const ProtobufCMessage *message, struct json *out);
