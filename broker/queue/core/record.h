/* The records of a ledger, format `ledger` 1 (docs/internals/queues.md, "Records").
 *
 * A record is a header (version, kind, part), a head whose size its kind gives, and entries that
 * are applied one after another. Numbers are little-endian; offsets and times take 6 bytes.
 * Decoders accept any bytes, and report an error in their reader. */
#pragma once

#include <endian.h>

#include "broker/queue/core/queue.h"

enum {
    U8 = 1,
    U16 = 2,
    U32 = 4,
    U48 = 6,
    U64 = 8,
    HEADER_BYTES = U8 + U8 + U64,
    REF_BYTES = 40,
    PAGE_HEAD_BYTES = U8 + U64 + U48,
    AIM_BYTES = 4 * U64 + U32 + U8 + U48,
    DEDUP_HASH_BYTES = 12,
    DEDUP_KEY_BYTES = DEDUP_HASH_BYTES + U64,  /* and the group */
    DEDUP_BYTES = DEDUP_KEY_BYTES + U48 + U48, /* and the message's id and time */
    SOURCE_NAME_BYTES = 16,
    FIELDS_BYTES_MAX = 80,
    TRANSFER_INDEX_BITS = 16, /* of a transfer's number, below the offset of its LEAVE */
    HALF_TIME_BITS = 24,      /* a FORGET with numbers this short holds the halves of a time */
    SHORT_DELAY_MS = 15 * 60 * 1000,
};

/* X(number, NAME, name, bytes of its head, whether it may have several entries) */
#define PART_RECORDS(X)                           \
    X(1, OPEN, open, 0, false)                    \
    X(2, DESCRIBE, describe, 0, false)            \
    X(3, SEND, send, 0, false)                    \
    X(4, RECEIVE, receive, U64 + U48 + U48, true) \
    X(5, VISIBLE, visible, 0, true)               \
    X(6, GONE, gone, U8 + U48, true)              \
    X(7, ASIDE, aside, U8, true)                  \
    X(8, LEAVE, leave, AIM_BYTES, true)           \
    X(9, PAGE, page, PAGE_HEAD_BYTES, false)      \
    X(10, RUN, run, 0, false)                     \
    X(11, CARRY, carry, 0, false)                 \
    X(12, DEDUP_PAGE, dedup_page, 0, false)       \
    X(13, FORGET, forget, 0, false)               \
    X(14, EXPIRE, expire, 0, false)               \
    X(15, PURGE, purge, 0, false)                 \
    X(16, CLOSE, close, 0, false)                 \
    X(17, DROP, drop, 0, false)                   \
    X(18, REDRIVE, redrive, 0, false)             \
    X(19, CURSOR, cursor, 0, true)

enum kind {
#define X(number, upper, lower, head, repeats) KIND_##upper = (number),
    PART_RECORDS(X)
#undef X
        KIND_BEGIN = 64,
    KIND_STATE = 65,
    KIND_END = 66,
};

/* Where a message is. */
enum place {
    PLACE_OPEN = 0,
    PLACE_GROUP = 1,
    PLACE_MAIN = 2,
    PLACE_DELAYED = 3, /* the heap that becomes the next run */
    PLACE_RUN = 4,
    PLACE_DEAD = 5,
    PLACE_CURSOR = 6, /* still only in its stream */
    PLACE_PAGE = 7,   /* of a CARRY: in a page that a later record replaces */
};

enum gone_reason { GONE_DELETED = 0, GONE_EXPIRED = 1, GONE_DEAD_LETTER = 2, GONE_REDRIVEN = 3 };

/* A reference to a message. Over a stream, `location` and `group` are its offset and shard. */
struct ref {
    uint64_t id, location, group;
    uint64_t sent_ms, due_ms; /* due 0: it has no delay */
    uint32_t size;            /* of its content in the ledger */
    uint16_t receives;
};

/* The time from which its retention counts. */
static inline uint64_t ref_born_ms(const struct ref *ref)
{
    return ref->due_ms > ref->sent_ms + SHORT_DELAY_MS ? ref->due_ms : ref->sent_ms;
}

static inline uint64_t stream_message_id(uint32_t shard, uint64_t offset)
{
    return (uint64_t)shard << 48 ^ offset;
}

/* A message and where it is taken from. */
struct source {
    enum place place;
    uint64_t run; /* of PLACE_RUN */
    struct ref ref;
};

/* The fields of a SEND before its content. */
struct send_head {
    struct ref ref;       /* id, location and size follow from the record */
    const uint8_t *dedup; /* DEDUP_HASH_BYTES, or NULL */
    const uint8_t *from;  /* of a transfer: SOURCE_NAME_BYTES; or NULL */
    uint64_t number, arrived_ms;
};

/* What SEND and CARRY store of a message; borrowed. */
struct content {
    struct bytes encoded; /* all of it */
    struct bytes group, deduplication_id, metadata, body;
    struct bytes origin; /* for origin_decode(); empty: none */
    /* These three are set by fetch_content(). */
    const char *foreign_key, *context_key; /* labels, or NULL */
    uint32_t data_key;                     /* as in struct ledger_stream_record */
};

/* The head of a LEAVE. */
struct aim {
    uint64_t queue, part, ledger, row_version, since_ms;
    uint32_t layout;
    bool redrive;
};

struct redrive {
    uint64_t task, destination;
    uint64_t before; /* it moves messages with lower ids */
    uint64_t moved, total;
    uint32_t interval_us;
    enum ledger_redrive_state state;
};

/* A few encoded fields. */
struct fields {
    size_t size;
    uint8_t data[FIELDS_BYTES_MAX + U64]; /* add() always stores 8 bytes */
};

static inline void add(struct fields *to, uint64_t value, size_t bytes)
{
    size_t size = to->size;
    CHECK(size <= FIELDS_BYTES_MAX - bytes);
    const uint64_t little = htole64(value);
    memcpy(to->data + size, &little, sizeof(little));
    to->size = size + bytes;
}

static inline void add_bytes(struct fields *to, const uint8_t *data, size_t bytes)
{
    CHECK(to->size + bytes <= FIELDS_BYTES_MAX);
    memcpy(to->data + to->size, data, bytes);
    to->size += bytes;
}

static inline struct bytes fields_bytes(const struct fields *fields)
{
    return bytes_of(fields->data, fields->size);
}

static inline uint64_t number_at(const uint8_t *at, size_t bytes)
{
    return bytes == U8    ? *at
           : bytes == U16 ? get_u16(at)
           : bytes == U32 ? get_u32(at)
           : bytes == U48 ? get_u32(at) | (uint64_t)get_u16(at + U32) << 32
                          : get_u64(at);
}

/* reader_take(), inlined: a message passes it some forty times. */
static inline struct bytes take_bytes(struct reader *from, size_t size)
{
    const struct bytes rest = from->rest;
    if (rest.size < size || rest.size == 0) {
        from->failed |= size > 0;
        return bytes_of(NULL, 0);
    }
    from->rest = bytes_of(rest.data + size, rest.size - size);
    return bytes_of(rest.data, size);
}

static inline uint64_t take(struct reader *from, size_t bytes)
{
    const struct bytes taken = take_bytes(from, bytes);
    return taken.size > 0 ? number_at(taken.data, bytes) : 0;
}

/* buf_append(), with its usual case inlined. */
static inline bool append_bytes(struct buf *to, struct bytes bytes)
{
    if (bytes.size > to->capacity - to->size && buf_reserve(to, bytes.size) != STATUS_OK) {
        return false;
    }
    if (bytes.size > 0) {
        memcpy(to->data + to->size, bytes.data, bytes.size);
        to->size += bytes.size;
    }
    return true;
}

/* Whether the header is of this version and part; if so *kind is set. */
bool header_matches(struct reader *from, uint64_t part, enum kind *kind);

void ref_encode(struct fields *to, const struct ref *ref);
void ref_at(const uint8_t at[REF_BYTES], struct ref *out);
void ref_decode(struct reader *from, struct ref *out);
void source_encode(struct fields *to, const struct source *source);
void source_decode(struct reader *from, struct source *out);
void send_head_encode(struct fields *to, const struct send_head *head);
void send_head_decode(struct reader *from, struct send_head *out);
void aim_encode(struct fields *to, const struct aim *aim);
void aim_decode(struct reader *from, struct aim *out);
void redrive_encode(struct fields *to, const struct redrive *redrive);
void redrive_decode(struct reader *from, struct redrive *out);

/* Its texts have at most LEDGER_TEXT_MAX bytes. false: out of memory. */
bool content_encode(struct buf *to, const Weir__QueueSend__Entry *entry);
/* Takes all that is left. */
void content_decode(struct reader *from, struct content *out);
/* An empty origin gives zeros. The name is borrowed, and is not set in *out. */
void origin_decode(struct bytes origin, Weir__QueueOrigin *out, struct bytes *source_name);
