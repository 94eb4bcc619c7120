/* A compiled schema: the graph of types into which all three languages are translated. It can have
 * cycles. Private to this folder. */
#pragma once

#include "base/hash_index.h"
#include "base/json_tree.h"
#include "lib/serde/serde.h"

enum { SERDE_NAME_BYTES_MAX = 1024 };

enum serde_kind {
    KIND_UNDEFINED, /* a name without a definition, or JSON of any type */
    KIND_NULL,
    KIND_BOOLEAN,
    KIND_INT32,
    KIND_INT64,
    KIND_UINT32,
    KIND_UINT64,
    KIND_FLOAT,
    KIND_DOUBLE,
    KIND_STRING,
    KIND_BYTES,
    KIND_FIXED,
    KIND_ENUM,
    KIND_ARRAY,
    KIND_MAP,
    KIND_RECORD,
    KIND_UNION,    /* its value is written as {"branch": value} */
    KIND_NULLABLE, /* a union with only one branch that is not null: `item` */
};

/* What a value stands for, if it is not written as its kind says. */
enum serde_meaning {
    MEANS_ITSELF,
    /* Integers: */
    MEANS_DATE,
    MEANS_TIME,
    MEANS_INSTANT,
    MEANS_LOCAL_TIMESTAMP,
    MEANS_DURATION,
    /* Bytes: */
    MEANS_DECIMAL,
    MEANS_BIG_DECIMAL, /* Avro's: the digits and their scale */
    MEANS_UUID,
    MEANS_PERIOD, /* Avro's duration: months, days and milliseconds */
    /* Records, which can also mean a date, a time, an instant or a duration: */
    MEANS_SCALED_DECIMAL,
    MEANS_ITS_FIELD, /* a wrapper */
};

struct serde_logical {
    const char *name;
    enum serde_kind kind; /* that can have it. INT64 includes INT32, and BYTES includes FIXED */
    enum serde_meaning meaning;
    const char *column;  /* NULL: it depends on the type */
    const char *connect; /* the name by which debezium_sql_type() knows it, or NULL */
    unsigned digits;     /* of a time's unit: 3 for milliseconds */
};

/* Protobuf's wire types. */
enum serde_wire { WIRE_VARINT, WIRE_64, WIRE_BYTES, WIRE_GROUP, WIRE_GROUP_END, WIRE_32 };

/* A record's field, a union's branch or an enum's symbol. */
struct serde_field {
    struct bytes name;
    struct bytes json; /* a comma, the name in quotes and a colon */
    struct serde_type *type;
    struct bytes fallback;       /* its default as JSON, or empty */
    const struct bytes *aliases; /* Avro's */
    uint32_t alias_count;
    bool is_optional;
    int32_t number;     /* Protobuf's */
    uint32_t oneof;     /* ditto: counted from 1 in its message; 0: it is in none */
    uint32_t plain_tag; /* ditto: its tag; 0 for a list, a map or a field of a oneof */
};

struct serde_type {
    enum serde_kind kind;
    enum serde_meaning meaning;
    const struct serde_logical *logical; /* or NULL */
    struct bytes name;                   /* the full one, with a zero behind it; or empty */
    struct serde_field *fields;
    const struct serde_field **sorted; /* Protobuf's by number, and JSON's by name */
    uint32_t count;
    uint32_t size; /* of a fixed */
    int32_t precision, scale;
    struct serde_type *item;     /* an array's element, or a map's value */
    const struct bytes *aliases; /* Avro's */
    uint32_t alias_count;

    /* Protobuf's: */
    enum serde_wire wire;
    bool is_zigzag, is_map_entry;
    uint32_t oneofs;
    struct serde_value *defaults;             /* the items of an empty message */
    struct serde_type *entry;                 /* of a map: a message of the key and the value */
    struct serde_type *first_inner, *sibling; /* messages, in the order of their declaration */

    struct serde_stated *_Atomic stated; /* made by the first record of this type */
};

struct serde_types {
    struct serde_type **type;
    size_t count, capacity;
};

struct serde_schema {
    enum serde_format format;
    struct serde_type *root;     /* of Protobuf: the file, with its messages inside */
    struct serde_types messages; /* all of that file, sorted by name, as Glue numbers them */
    bool converts;               /* of JSON: some value has a meaning */
    struct arena arena;
};

/* Functions that take it return false or NULL after a failure, and `status` has the first one. */
struct serde_compiler {
    struct serde_schema *schema;
    struct arena *arena;                 /* the schema's */
    struct arena scratch;                /* until the end of the compilation */
    const struct serde_reference *texts; /* the schema's own, without a name, and then the others */
    size_t count;
    struct serde_types named;
    struct hash_index by_name;
    enum status status;
    struct error *error;
};

/* types.c */

bool compiler_fail(struct serde_compiler *c, const char *format, ...)
    __attribute__((format(printf, 2, 3)));
bool compiler_lacks_memory(struct serde_compiler *c);
struct serde_type *compiler_new_type(struct serde_compiler *c, enum serde_kind kind);
bool compiler_append(struct serde_compiler *c, struct serde_types *list, struct serde_type *type);
/* NULL, which is no failure: no type has that name. */
struct serde_type *compiler_find(const struct serde_compiler *c, struct bytes name);
/* Makes compiler_find() know the type by its name. */
bool compiler_register(struct serde_compiler *c, struct serde_type *type);
/* "scope.name", or the name alone if the scope is empty. Empty after a failure. */
struct bytes compiler_join(struct serde_compiler *c, struct bytes scope, struct bytes name);
bool compiler_name_field(struct serde_compiler *c, struct serde_field *field, struct bytes name);
/* One of `texts` as a tree. */
const struct node *compiler_read_json(struct serde_compiler *c, size_t index);

/* Gives the type that logical type, unless the name is unknown or is not for its kind. */
void serde_set_logical(struct serde_type *type, struct bytes name);
/* The same from the annotations of Kafka Connect's converters. `name` is the member with the name. */
void serde_annotate(struct serde_type *type, const struct node *schema, const char *name);

static inline bool serde_is(struct bytes text, const char *word)
{
    return bytes_equal(text, bytes_of_string(word));
}

/* Of a member that is a string or a number; otherwise empty. */
struct bytes serde_member(const struct node *object, const char *name);
/* Of an integer of 32 bits; otherwise `fallback`. */
int32_t serde_integer(struct bytes text, int32_t fallback);
/* Orders names by their size, and then by their bytes. */
static inline int serde_compare_names(struct bytes a, struct bytes b)
{
    return a.size != b.size ? (a.size > b.size) - (a.size < b.size)
                            : memcmp(a.data, b.data, a.size);
}

/* What follows the last dot. */
struct bytes serde_last_name(struct bytes name);

/* stated.c. NULL: out of memory. */
const struct serde_stated *serde_state(struct serde_type *type);

/* avro_schema.c. What a union calls this type, unless two of its branches would have that name. */
struct bytes avro_branch_name(const struct serde_type *type);

/* protobuf_message.c. Takes what names the message off *payload. NULL: the schema has no such message. */
struct serde_type *protobuf_message(const struct serde_schema *schema,
                                    const struct framing *framing, struct bytes *payload);

/* protobuf_known.c: the files that registries know without a reference, and then NULL. */
extern const char *const protobuf_known_files[];

/* Each sets schema->root. */
bool avro_compile(struct serde_compiler *c);
bool protobuf_compile(struct serde_compiler *c);
bool json_schema_compile(struct serde_compiler *c);
