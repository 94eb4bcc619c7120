/* Kafka's messages (messages.def) as C structs, and their encoding. Pure; any thread.
 *
 * A frame is a size of four bytes, a header and a message. For Fetch, the messages are
 * struct kafka_fetch_request and struct kafka_fetch_response. */
#pragma once

#include "base/arena.h"
#include "broker/kafka/wire/errors.h"

enum {
    KAFKA_SIZE_BYTES = 4,
    KAFKA_ELEMENTS_MAX = 1 << 18,  /* in all lists of a request together */
    KAFKA_PIECE_BYTES = 16 * 1024, /* the encoder copies what is shorter, and borrows the rest */
};

struct kafka_uuid {
    uint8_t bytes[16];
};

/* ---- the messages ---- */

struct kafka_shape;

#define KAFKA_LIST_OF(type) \
    struct {                \
        type *at;           \
        uint32_t count;     \
        bool is_null;       \
    }

#define BOOL(name, ...)       bool name;
#define INT8(name, ...)       int8_t name;
#define INT16(name, ...)      int16_t name;
#define INT32(name, ...)      int32_t name;
#define INT64(name, ...)      int64_t name;
#define UUID(name, ...)       struct kafka_uuid name;
#define STRING(name, ...)     const char *name;
#define RAW_STRING(name, ...) struct bytes name;
#define BYTES(name, ...)      struct bytes name;
#define PIECES(name, ...)     KAFKA_LIST_OF(struct bytes) name;
#define INT32S(name, ...)     KAFKA_LIST_OF(int32_t) name;
#define STRINGS(name, ...)    KAFKA_LIST_OF(const char *) name;
#define LIST(name, of, ...)   KAFKA_LIST_OF(struct kafka_##of) name;
#define STRUCT(name, ...) \
    struct kafka_##name { \
        __VA_ARGS__       \
    };                    \
    const struct kafka_shape *kafka_##name##_shape(void);
#define API(...)
#include "broker/kafka/wire/messages.def"
#undef BOOL
#undef INT8
#undef INT16
#undef INT32
#undef INT64
#undef UUID
#undef STRING
#undef RAW_STRING
#undef BYTES
#undef PIECES
#undef INT32S
#undef STRINGS
#undef LIST
#undef STRUCT
#undef API

#define STRUCT(...)

/* These are not the keys, which have gaps. */
enum kafka_api {
#define API(ID, ...) KAFKA_API_##ID,
#include "broker/kafka/wire/messages.def"
#undef API
    KAFKA_APIS
};

union kafka_in {
#define API(ID, name, ...) struct kafka_##name##_request name;
#include "broker/kafka/wire/messages.def"
#undef API
};

union kafka_out {
#define API(ID, name, ...) struct kafka_##name##_response name;
#include "broker/kafka/wire/messages.def"
#undef API
};

#undef STRUCT

struct kafka_api_row {
    const char *name;
    int16_t key, lowest, highest, flexible;
    const struct kafka_shape *(*request)(void);
    const struct kafka_shape *(*response)(void);
};
extern const struct kafka_api_row kafka_apis[KAFKA_APIS];

/* KAFKA_APIS: the table lacks it. */
enum kafka_api kafka_api_of_key(int16_t key);

/* ---- building a response ---- */

/* Gives a list `n` elements with their defaults, and returns true. Without memory it leaves the
 * list empty and the arena failed. `count` may be lowered afterwards.
 *
 *     KAFKA_LIST(&r->arena, out->responses, fetch_topic_result, in->topics.count); */
#define KAFKA_LIST(arena, list, type, n)                                      \
    kafka_list_is_made((list).at = (struct kafka_##type *)kafka_make_structs( \
                           arena, kafka_##type##_shape(), n, &(list).count))
/* The same for INT32S, STRINGS and PIECES, whose elements are zeroed. */
#define KAFKA_VALUES(arena, list, n) \
    kafka_list_is_made((list).at = kafka_make_values(arena, sizeof(*(list).at), n, &(list).count))

void *kafka_make_structs(struct arena *arena, const struct kafka_shape *shape, size_t count,
                         uint32_t *out_count);
void *kafka_make_values(struct arena *arena, size_t size, size_t count, uint32_t *out_count);
static inline bool kafka_list_is_made(const void *at)
{
    return at != NULL;
}

/* Sets all fields of a struct to their defaults. */
void kafka_set_defaults(const struct kafka_shape *shape, void *message);

/* ---- frames ---- */

struct kafka_header {
    enum kafka_api api;
    int16_t version;
    int32_t correlation_id;
    const char *client_id; /* "" for null */
    bool is_bare;          /* a SaslAuthenticate whose frames hold only its auth_bytes */
};

/* Decodes a frame without its size. Strings and lists are in the arena; RAW_STRING and BYTES point
 * into the frame. A list is allocated only if the frame is long enough for its elements. As in
 * Kafka, bytes behind the message are ignored.
 *
 * UNSUPPORTED  the table lacks the key or version; `correlation_id` is set
 * INVALID      malformed, or a STRING contains a zero byte
 * TOO_LARGE    more than KAFKA_ELEMENTS_MAX, or than the arena gives */
NODISCARD enum status kafka_decode(struct bytes frame, struct arena *arena,
                                   struct kafka_header *header, union kafka_in *in,
                                   struct error *error);

/* An encoded frame with its size. Zeroed at first. */
struct kafka_frame {
    struct buf own;   /* all but the borrowed pieces */
    struct buf loans; /* where those belong in it */
    size_t size;
};

/* NULL is sent as null where the version allows that, and else as empty. With `borrows`, long
 * BYTES and PIECES must live as long as the frame is used. NO_MEMORY; TOO_LARGE for a string or
 * frame that the protocol cannot express. The frame must be released in any case. */
NODISCARD enum status kafka_encode(const struct kafka_header *header, const union kafka_out *out,
                                   bool borrows, struct kafka_frame *frame);
/* Visits the frame's bytes in order. */
void kafka_frame_each(const struct kafka_frame *frame,
                      void (*visit)(void *context, struct bytes piece), void *context);
void kafka_frame_release(struct kafka_frame *frame);
