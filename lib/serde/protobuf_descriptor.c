/* The numbers of fields are those of google/protobuf/descriptor.proto. */
#include "lib/serde/protobuf_descriptor.h"

#include <inttypes.h>
#include <stdio.h>
#include <stdlib.h>

#include "base/cleanup.h"
#include "base/text.h"
#include "base/varint.h"
#include "lib/serde/serde.h"

enum { DESCRIPTOR_NAME = 1 };
enum {
    OF_FILE_PACKAGE = 2,
    OF_FILE_MESSAGE = 4,
    OF_FILE_ENUM = 5,
    OF_FILE_OPTIONS = 8,
    OF_FILE_SYNTAX = 12
};
enum { OF_MESSAGE_FIELD = 2, OF_MESSAGE_NESTED = 3, OF_MESSAGE_ENUM = 4, OF_MESSAGE_OPTIONS = 7 };
enum {
    OF_FIELD_NUMBER = 3,
    OF_FIELD_LABEL = 4,
    OF_FIELD_TYPE = 5,
    OF_FIELD_TYPE_NAME = 6,
    OF_FIELD_OPTIONS = 8,
    OF_FIELD_ONEOF = 9,
    OF_FIELD_IS_OPTIONAL = 17,
};
enum { OF_ENUM_VALUE = 2, OF_VALUE_NUMBER = 2 };
enum {
    OPTION_MAP_ENTRY = 7,
    OPTION_FIELD_FEATURES = 21,
    OPTION_FILE_FEATURES = 50,
    OPTION_CONFLUENT_META = 1088,
};
enum { FEATURE_PRESENCE = 1, PRESENCE_IMPLICIT = 2, LABEL_REPEATED = 3 };
enum { META_PARAMETER = 2, PARAMETER_KEY = 1, PARAMETER_VALUE = 2 };

struct descriptor_printer {
    struct buf *out;
    enum status status;
};

/* One field of a message of the descriptor. */
struct descriptor_member {
    bool is_there;
    uint64_t number;    /* of a varint */
    struct bytes bytes; /* of a string or a message */
};

/* The next member with this tag. False: there is none. */
static bool next_member(struct descriptor_printer *p, struct reader *in, uint64_t wanted,
                        struct descriptor_member *out)
{
    while (in->rest.size > 0 && p->status == STATUS_OK) {
        uint64_t tag = reader_varint(in), wire = tag & 7;
        uint64_t number = wire == 0 || wire == 2 ? reader_varint(in) : 0;
        struct bytes bytes = reader_take(in, wire == 2   ? number
                                             : wire == 1 ? 8
                                             : wire == 5 ? 4
                                                         : 0);
        if (in->failed || (wire > 2 && wire != 5)) {
            p->status = STATUS_INVALID;
        } else if (tag >> 3 == wanted) {
            *out = (struct descriptor_member){.is_there = true, .number = number, .bytes = bytes};
            return true;
        }
    }
    return false;
}

/* The last one, or zeros. */
static struct descriptor_member member_in(struct descriptor_printer *p, struct bytes message,
                                          uint64_t wanted)
{
    struct descriptor_member member = {0};
    for (struct reader in = reader_of(message); next_member(p, &in, wanted, &member);) {
    }
    return member;
}

static void print_between(struct descriptor_printer *p, const char *before, struct bytes text,
                          const char *after)
{
    const struct bytes parts[] = {bytes_of_string(before), text, bytes_of_string(after)};
    for (size_t i = 0; i < sizeof(parts) / sizeof(parts[0]); i++) {
        if (p->status == STATUS_OK && parts[i].size > 0) {
            p->status = buf_append(p->out, parts[i].data, parts[i].size);
        }
    }
}

static void print_words(struct descriptor_printer *p, const char *words)
{
    print_between(p, words, (struct bytes){0}, "");
}

/* NAME = NUMBER */
static void print_numbered(struct descriptor_printer *p, struct bytes message, uint64_t tag)
{
    char number[32];
    (void)snprintf(number, sizeof(number), " = %" PRId32,
                   (int32_t)member_in(p, message, tag).number);
    print_between(p, " ", member_in(p, message, DESCRIPTOR_NAME).bytes, number);
}

/* The option of an edition, or nothing. */
static void print_presence(struct descriptor_printer *p, struct bytes options, uint64_t tag)
{
    struct descriptor_member presence =
        member_in(p, member_in(p, options, tag).bytes, FEATURE_PRESENCE);
    if (presence.is_there) {
        print_words(p, presence.number == PRESENCE_IMPLICIT
                           ? "features.field_presence = IMPLICIT "
                           : "features.field_presence = EXPLICIT ");
    }
}

static void print_enums(struct descriptor_printer *p, struct bytes outer, uint64_t tag)
{
    struct descriptor_member type, value;
    for (struct reader types = reader_of(outer); next_member(p, &types, tag, &type);) {
        print_between(p, "enum ", member_in(p, type.bytes, DESCRIPTOR_NAME).bytes, " {\n");
        for (struct reader in = reader_of(type.bytes);
             next_member(p, &in, OF_ENUM_VALUE, &value);) {
            print_numbered(p, value.bytes, OF_VALUE_NUMBER);
            print_words(p, ";\n");
        }
        print_words(p, "}\n");
    }
}

static void print_field(struct descriptor_printer *p, struct bytes field)
{
    static const char *const scalars[] = {"",         "double",   "float",   "int64",  "uint64",
                                          "int32",    "fixed64",  "fixed32", "bool",   "string",
                                          "",         "",         "bytes",   "uint32", "",
                                          "sfixed32", "sfixed64", "sint32",  "sint64"};
    uint64_t type = member_in(p, field, OF_FIELD_TYPE).number;
    struct bytes options = member_in(p, field, OF_FIELD_OPTIONS).bytes;
    print_words(p, member_in(p, field, OF_FIELD_LABEL).number == LABEL_REPEATED ? "repeated "
                   : member_in(p, field, OF_FIELD_IS_OPTIONAL).number != 0      ? "optional "
                                                                                : "");
    print_between(p, type < sizeof(scalars) / sizeof(scalars[0]) ? scalars[type] : "",
                  member_in(p, field, OF_FIELD_TYPE_NAME).bytes, "");
    print_numbered(p, field, OF_FIELD_NUMBER);
    print_words(p, " [");
    print_presence(p, options, OPTION_FIELD_FEATURES);
    struct descriptor_member parameter;
    for (struct reader in = reader_of(member_in(p, options, OPTION_CONFLUENT_META).bytes);
         next_member(p, &in, META_PARAMETER, &parameter);) {
        struct bytes key = member_in(p, parameter.bytes, PARAMETER_KEY).bytes;
        if (bytes_equal(key, bytes_of_string("scale")) ||
            bytes_equal(key, bytes_of_string("precision")) ||
            bytes_equal(key, bytes_of_string("connect.decimal.precision"))) {
            print_between(p, "{key: '", key, "', ");
            print_between(p, "value: '", member_in(p, parameter.bytes, PARAMETER_VALUE).bytes,
                          "'}");
        }
    }
    print_words(p, "];\n");
}

/* The fields of a oneof follow each other. One with `optional` has a oneof of its own, which is left out. */
static void print_fields(struct descriptor_printer *p, struct bytes message)
{
    struct descriptor_member field;
    uint64_t open = 0; /* 1 + the index of the oneof */
    for (struct reader in = reader_of(message); next_member(p, &in, OF_MESSAGE_FIELD, &field);) {
        struct descriptor_member index = member_in(p, field.bytes, OF_FIELD_ONEOF);
        uint64_t oneof =
            index.is_there && member_in(p, field.bytes, OF_FIELD_IS_OPTIONAL).number == 0
                ? index.number + 1
                : 0;
        if (oneof != open) {
            print_words(p, open != 0 ? "}\n" : "");
            print_words(p, oneof != 0 ? "oneof choice {\n" : "");
            open = oneof;
        }
        print_field(p, field.bytes);
    }
    print_words(p, open != 0 ? "}\n" : "");
}

/* NOLINTNEXTLINE(misc-no-recursion): at most SERDE_DEPTH_MAX deep */
static void print_messages(struct descriptor_printer *p, struct bytes outer, unsigned depth)
{
    struct descriptor_member type;
    for (struct reader in = reader_of(outer);
         next_member(p, &in, depth == 0 ? OF_FILE_MESSAGE : OF_MESSAGE_NESTED, &type);) {
        if (depth == SERDE_DEPTH_MAX) {
            p->status = STATUS_INVALID;
            return;
        }
        struct bytes options = member_in(p, type.bytes, OF_MESSAGE_OPTIONS).bytes;
        print_between(p, "message ", member_in(p, type.bytes, DESCRIPTOR_NAME).bytes, " {\n");
        if (member_in(p, options, OPTION_MAP_ENTRY).number != 0) {
            print_words(p, "option map_entry = true;\n");
        }
        print_fields(p, type.bytes);
        print_messages(p, type.bytes, depth + 1);
        print_enums(p, type.bytes, OF_MESSAGE_ENUM);
        print_words(p, "}\n");
    }
}

enum status protobuf_descriptor_to_text(struct bytes base64, struct buf *out)
{
    AUTO(free_pointer) uint8_t *data = malloc(base64_decoded_max(base64.size) + 1);
    struct descriptor_printer p = {.out = out};
    size_t size = 0;
    if (data == NULL) {
        return STATUS_NO_MEMORY;
    }
    if (base64.size == 0 || base64_decode(base64, data, &size) != BASE64_OK) {
        return STATUS_NOT_FOUND;
    }
    struct bytes file = bytes_of(data, size), package = member_in(&p, file, OF_FILE_PACKAGE).bytes;
    print_between(&p, "syntax = '", member_in(&p, file, OF_FILE_SYNTAX).bytes, "';\n");
    if (package.size > 0) {
        print_between(&p, "package ", package, ";\n");
    }
    print_words(&p, "option ");
    print_presence(&p, member_in(&p, file, OF_FILE_OPTIONS).bytes, OPTION_FILE_FEATURES);
    print_words(&p, ";\n");
    print_messages(&p, file, 0);
    print_enums(&p, file, OF_FILE_ENUM);
    return p.status;
}
