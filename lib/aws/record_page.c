#include "lib/aws/record_page.h"

#include <stdlib.h>

#include "base/buf_pool.h"
#include "base/check.h"
#include "base/json_scan.h"
#include "base/text.h"
#include "lib/aws/cbor_head.h"
#include "lib/aws/event_stream.h"

enum {
    RECORD_FRAME_BYTES = 200, /* at most, of a record without its data and key */
    PAGE_END_BYTES = 512,     /* usually enough for what follows the records */
    LIST_HEAD_BYTES = 3,      /* in CBOR, for 256 records or more */
};

#define PUT_LITERAL(at, text) ((uint8_t *)mempcpy(at, text, sizeof(text) - 1))

/* In the CBOR below, the octal escapes are the heads of the texts that follow them. The lengths of
 * the page's map and list are filled in at its end. */
static const char json_opening[] = "{\"Records\":[", cbor_opening[] = "?\147Records???";

/* Where up to `size` more bytes go; page_advance() keeps them. NULL: no memory. */
static inline uint8_t *page_room(struct record_page *page, size_t size)
{
    if (page->out.capacity - page->out.size < size && buf_reserve(&page->out, size) != STATUS_OK) {
        page->failed = true;
    }
    return page->failed ? NULL : page->out.data + page->out.size;
}

static void page_advance(struct record_page *page, const uint8_t *end)
{
    page->out.size = (size_t)(end - page->out.data);
}

static void page_append(struct record_page *page, const char *text)
{
    page->failed = page->failed || buf_append(&page->out, text, strlen(text)) != STATUS_OK;
}

static void page_encode(struct record_page *page, const struct value *value)
{
    page->failed = page->failed || api_encode(page->encoding, value, &page->out) != STATUS_OK;
}

void record_page_begin(struct record_page *page, enum api_encoding encoding)
{
    *page = (struct record_page){.out = page->out, .encoding = encoding, .begin = page->out.size};
    page_append(page, encoding == API_JSON ? json_opening : cbor_opening);
}

/* buf_reserve() would round a full page up to 16 MiB, which the allocator maps anew each time. */
void record_page_reserve(struct record_page *page, size_t count, size_t bytes)
{
    size_t capacity = page->out.size + count * RECORD_FRAME_BYTES + PAGE_END_BYTES +
                      (page->encoding == API_JSON ? base64_encoded_size(bytes) : bytes);
    if (capacity <= page->out.capacity) {
        return;
    }
    struct buf kept = buf_pool_take(capacity, 2 * capacity);
    if (kept.data != NULL && buf_append(&kept, page->out.data, page->out.size) == STATUS_OK) {
        buf_pool_give(&page->out);
        page->out = kept;
        return;
    }
    capacity += capacity / 32; /* so that it fits the next page too, which may be a little larger */
    uint8_t *data = realloc(page->out.data, capacity);
    if (data != NULL) {
        page->out.data = data;
        page->out.capacity = capacity;
    }
}

/* The records of a batch share their time. */
static void remember_time(struct record_page *page, int64_t ms)
{
    size_t before = page->out.size;
    page_encode(page, &(struct value){.kind = VALUE_TIME, .number = ms});
    if (!page->failed) {
        page->time_ms = ms;
        page->time_size = page->out.size - before;
        CHECK(page->time_size <= sizeof(page->time));
        memcpy(page->time, page->out.data + before, page->time_size);
        page->out.size = before;
    }
}

/* These two write a record up to the value of its key, and that too if it is plain. */
static uint8_t *put_json_record(uint8_t *at, const struct record_page *page,
                                const struct page_record *record, bool has_plain_key)
{
    if (page->count > 0) {
        at = PUT_LITERAL(at, "},");
    }
    at = PUT_LITERAL(at, "{\"SequenceNumber\":\"");
    at = mempcpy(at, record->sequence, RECORD_PAGE_SEQUENCE_DIGITS);
    at = PUT_LITERAL(at, "\",\"ApproximateArrivalTimestamp\":");
    memcpy(at, page->time, sizeof(page->time));
    at = PUT_LITERAL(at + page->time_size, ",\"Data\":\"");
    base64_encode(record->data, at);
    at = PUT_LITERAL(at + base64_encoded_size(record->data.size), "\"");
    if (record->key.size > 0) {
        at = PUT_LITERAL(at, ",\"PartitionKey\":");
    }
    if (has_plain_key) {
        at = mempcpy(PUT_LITERAL(at, "\""), record->key.data, record->key.size);
        at = PUT_LITERAL(at, "\"");
    }
    return at;
}

static uint8_t *put_cbor_record(uint8_t *at, const struct record_page *page,
                                const struct page_record *record, bool has_plain_key)
{
    at = cbor_put_head(at, HEAD_MAP, 3U + (record->key.size > 0) + record->is_encrypted);
    at = PUT_LITERAL(at, "\156SequenceNumber");
    at = cbor_put_head(at, HEAD_TEXT, RECORD_PAGE_SEQUENCE_DIGITS);
    at = mempcpy(at, record->sequence, RECORD_PAGE_SEQUENCE_DIGITS);
    at = PUT_LITERAL(at, "\170\033ApproximateArrivalTimestamp");
    memcpy(at, page->time, sizeof(page->time));
    at = PUT_LITERAL(at + page->time_size, "\144Data");
    at = cbor_put_head(at, HEAD_BYTES, record->data.size);
    if (record->data.size > 0) {
        at = mempcpy(at, record->data.data, record->data.size);
    }
    if (record->key.size > 0) {
        at = PUT_LITERAL(at, "\154PartitionKey");
    }
    if (has_plain_key) {
        at = cbor_put_head(at, HEAD_TEXT, record->key.size);
        at = mempcpy(at, record->key.data, record->key.size);
    }
    return at;
}

void record_page_add(struct record_page *page, const struct page_record *record)
{
    const struct bytes key = record->key;
    bool is_json = page->encoding == API_JSON;
    if (page->count == 0 || page->time_ms != record->arrival_ms) {
        remember_time(page, record->arrival_ms);
    }
    size_t data_size = is_json ? base64_encoded_size(record->data.size) : record->data.size;
    uint8_t *at = page_room(page, RECORD_FRAME_BYTES + data_size + key.size);
    if (at == NULL) {
        return;
    }
    bool has_plain_key = key.size > 0 && json_plain_prefix(key) == key.size;
    page_advance(page, is_json ? put_json_record(at, page, record, has_plain_key)
                               : put_cbor_record(at, page, record, has_plain_key));
    if (key.size > 0 && !has_plain_key) {
        page_encode(page, &(struct value){.kind = VALUE_STRING, .bytes = key});
    }
    if (record->is_encrypted) {
        page_append(page, is_json ? ",\"EncryptionType\":\"KMS\"" : "\156EncryptionType\143KMS");
    }
    page->count++;
}

static void page_cut(struct record_page *page, uint8_t *from, const uint8_t *to)
{
    if (from != to) {
        memmove(from, to, page->out.size - (size_t)(to - page->out.data));
        page->out.size -= (size_t)(to - from);
    }
}

/* `rest` is the head of the map that follows the records. Its members become the page's. */
static void fill_in_cbor_lengths(struct record_page *page, uint8_t *rest)
{
    uint8_t *map = page->out.data + page->begin, *records = map + strlen(cbor_opening);
    CHECK(*rest + 1 < (HEAD_MAP | HEAD_DIRECT_END) && page->count <= UINT16_MAX);
    *map = (uint8_t)(*rest + 1);
    page_cut(page, rest, rest + 1);
    page_cut(page, cbor_put_head(records - LIST_HEAD_BYTES, HEAD_LIST, page->count), records);
}

enum status record_page_end(struct record_page *page, const struct value *rest)
{
    if (page->encoding == API_JSON) {
        page_append(page, page->count > 0 ? "}]" : "]");
    }
    size_t rest_at = page->out.size;
    page_encode(page, rest);
    if (page->failed) {
        return STATUS_NO_MEMORY;
    }
    CHECK(value_count(rest) > 0);
    if (page->encoding == API_JSON) {
        page->out.data[rest_at] = ','; /* instead of its brace */
    } else {
        fill_in_cbor_lengths(page, page->out.data + rest_at);
    }
    return STATUS_OK;
}

void record_page_begin_event(struct record_page *page)
{
    enum status status = event_stream_event_begin("SubscribeToShardEvent", &page->out);
    record_page_begin(page, API_JSON);
    page->failed = page->failed || status != STATUS_OK;
}

enum status record_page_end_event(struct record_page *page, const struct value *rest,
                                  struct buf *events)
{
    enum status status = record_page_end(page, rest);
    status = status == STATUS_OK ? event_stream_event_end(&page->out) : status;
    if (status != STATUS_OK) {
        return status;
    }
    if (events->data != NULL) {
        return buf_append(events, page->out.data, page->out.size);
    }
    *events = page->out;
    page->out = (struct buf){0};
    return STATUS_OK;
}
