/* Responses. */
#include "base/check.h"
#include "base/varint.h"
#include "broker/kafka/wire/shape.h"

/* A borrowed piece, which follows so many of the frame's own bytes. */
struct loan {
    size_t after;
    struct bytes bytes;
};

struct encoder {
    struct kafka_frame *frame;
    int16_t version;
    bool is_flexible, borrows;
    enum status status; /* the first failure */
};

static void emit(struct encoder *e, const void *data, size_t size)
{
    if (e->status == STATUS_OK && size > 0) {
        e->status = buf_append(&e->frame->own, data, size);
        e->frame->size += size;
    }
}

static void set_big_endian(uint8_t *at, uint64_t number, size_t size)
{
    for (size_t i = 0; i < size; i++) {
        at[i] = (uint8_t)(number >> 8 * (size - 1 - i));
    }
}

static void emit_number(struct encoder *e, int64_t number, size_t size)
{
    uint8_t bytes[sizeof(number)];
    set_big_endian(bytes, (uint64_t)number, size);
    emit(e, bytes, size);
}

/* -1 is null. */
static void emit_length(struct encoder *e, int64_t length, size_t fixed_bytes)
{
    uint8_t bytes[VARINT_BYTES_MAX];
    if (length > (fixed_bytes == sizeof(int16_t) ? INT16_MAX : INT32_MAX)) {
        e->status = STATUS_TOO_LARGE;
    } else if (e->is_flexible) {
        emit(e, bytes, (size_t)(put_varint(bytes, (uint64_t)(length + 1)) - bytes));
    } else {
        emit_number(e, length, fixed_bytes);
    }
}

static void emit_piece(struct encoder *e, struct bytes piece)
{
    if (!e->borrows || piece.size < KAFKA_PIECE_BYTES) {
        emit(e, piece.data, piece.size);
    } else if (e->status == STATUS_OK) {
        const struct loan loan = {.after = e->frame->own.size, .bytes = piece};
        e->status = buf_append(&e->frame->loans, &loan, sizeof(loan));
        e->frame->size += piece.size;
    }
}

static void emit_bytes(struct encoder *e, struct bytes bytes, size_t fixed_bytes, bool may_be_null)
{
    emit_length(e, bytes.data == NULL && may_be_null ? -1 : (int64_t)bytes.size, fixed_bytes);
    emit_piece(e, bytes);
}

static void emit_string(struct encoder *e, const char *text, bool may_be_null)
{
    emit_bytes(e, text == NULL ? (struct bytes){0} : bytes_of_string(text), sizeof(int16_t),
               may_be_null);
}

static void emit_no_tags(struct encoder *e)
{
    if (e->is_flexible) {
        emit_number(e, 0, 1);
    }
}

static void emit_struct(struct encoder *e, const struct kafka_shape *shape, const uint8_t *message);

static void emit_list(struct encoder *e, const struct kafka_field *field, const void *at)
{
    struct any_list list;
    memcpy(&list, at, sizeof(list));
    if (list.is_null && field_may_be_null(field, e->version)) {
        emit_length(e, -1, sizeof(int32_t));
        return;
    }
    size_t length = field->kind == FIELD_PIECES ? 0 : list.count;
    for (size_t i = 0; field->kind == FIELD_PIECES && i < list.count; i++) {
        length += ((const struct bytes *)list.at)[i].size;
    }
    emit_length(e, (int64_t)length, sizeof(int32_t));
    const struct kafka_shape *shape = field->kind == FIELD_LIST ? field->element() : NULL;
    for (size_t i = 0; i < list.count; i++) {
        if (shape != NULL) {
            emit_struct(e, shape, (const uint8_t *)list.at + i * shape->size);
        } else if (field->kind == FIELD_INT32S) {
            emit_number(e, ((const int32_t *)list.at)[i], sizeof(int32_t));
        } else if (field->kind == FIELD_STRINGS) {
            emit_string(e, ((const char *const *)list.at)[i], false);
        } else {
            emit_piece(e, ((const struct bytes *)list.at)[i]);
        }
    }
}

static void emit_field(struct encoder *e, const struct kafka_field *field, const void *at)
{
    bool may_be_null = field_may_be_null(field, e->version);
    switch (field->kind) {
    case FIELD_BOOL:
    case FIELD_INT8:
        emit(e, at, 1);
        break;
    case FIELD_INT16:
        emit_number(e, *(const int16_t *)at, sizeof(int16_t));
        break;
    case FIELD_INT32:
        emit_number(e, *(const int32_t *)at, sizeof(int32_t));
        break;
    case FIELD_INT64:
        emit_number(e, *(const int64_t *)at, sizeof(int64_t));
        break;
    case FIELD_UUID:
        emit(e, at, sizeof(struct kafka_uuid));
        break;
    case FIELD_STRING:
        emit_string(e, *(const char *const *)at, may_be_null);
        break;
    case FIELD_RAW_STRING:
        emit_bytes(e, *(const struct bytes *)at, sizeof(int16_t), may_be_null);
        break;
    case FIELD_BYTES:
        emit_bytes(e, *(const struct bytes *)at, sizeof(int32_t), may_be_null);
        break;
    case FIELD_PIECES:
    case FIELD_INT32S:
    case FIELD_STRINGS:
    case FIELD_LIST:
        emit_list(e, field, at);
        break;
    }
}

static void emit_struct(struct encoder *e, const struct kafka_shape *shape, const uint8_t *message)
{
    for (const struct kafka_field *f = shape->fields; f < shape->fields + shape->count; f++) {
        if (field_is_in(f, e->version)) {
            emit_field(e, f, message + f->offset);
        }
    }
    emit_no_tags(e);
}

enum status kafka_encode(const struct kafka_header *header, const union kafka_out *out,
                         bool borrows, struct kafka_frame *frame)
{
    CHECK(header->api < KAFKA_APIS && frame->size == 0);
    const struct kafka_api_row *row = &kafka_apis[header->api];
    struct encoder e = {.frame = frame,
                        .version = header->version,
                        .is_flexible = header->version >= row->flexible,
                        .borrows = borrows};
    if (header->is_bare) {
        emit_bytes(&e, out->sasl_authenticate.auth_bytes, KAFKA_SIZE_BYTES, false);
        return e.status;
    }
    emit_number(&e, 0, KAFKA_SIZE_BYTES);
    emit_number(&e, header->correlation_id, sizeof(int32_t));
    if (header->api != KAFKA_API_API_VERSIONS) { /* whose reader does not know our versions yet */
        emit_no_tags(&e);
    }
    emit_struct(&e, row->response(), (const uint8_t *)out);
    if (e.status != STATUS_OK) {
        return e.status;
    }
    set_big_endian(frame->own.data, frame->size - KAFKA_SIZE_BYTES, KAFKA_SIZE_BYTES);
    return frame->size > INT32_MAX ? STATUS_TOO_LARGE : STATUS_OK;
}

void kafka_frame_each(const struct kafka_frame *frame,
                      void (*visit)(void *context, struct bytes piece), void *context)
{
    size_t done = 0;
    for (size_t at = 0; at < frame->loans.size; at += sizeof(struct loan)) {
        struct loan loan;
        memcpy(&loan, frame->loans.data + at, sizeof(loan));
        if (loan.after > done) {
            visit(context, bytes_of(frame->own.data + done, loan.after - done));
        }
        visit(context, loan.bytes);
        done = loan.after;
    }
    if (frame->own.size > done) {
        visit(context, bytes_of(frame->own.data + done, frame->own.size - done));
    }
}

void kafka_frame_release(struct kafka_frame *frame)
{
    buf_release(&frame->own);
    buf_release(&frame->loans);
    frame->size = 0;
}
