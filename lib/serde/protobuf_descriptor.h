/* Confluent's serializers for Python register a FileDescriptorProto in base64 instead of a .proto file, and
 * some registries return it as it came. Pure, any thread. */
#pragma once

#include "base/bytes.h"

/* Appends a .proto file with the descriptor's messages and enums, as far as decoding needs them. Names are
 * not checked. NOT_FOUND: the text is not base64. INVALID: it is no descriptor. NO_MEMORY. */
NODISCARD enum status protobuf_descriptor_to_text(struct bytes base64, struct buf *out);
