#include "apps/delivery/format/format.h"
#include "apps/delivery/iceberg/avro.h"
#include "base/cleanup.h"
#include "base/varint.h"

enum { FULL_BLOCK_BYTES = 256 * 1024 };

void avro_put_raw(struct avro_encoder *to, struct bytes encoded)
{
    to->failed = to->failed || buf_append(to->out, encoded.data, encoded.size) != STATUS_OK;
}

void avro_put_long(struct avro_encoder *to, int64_t value)
{
    to->failed = to->failed || buf_append_varint(to->out, zigzag(value)) != STATUS_OK;
}

void avro_put_boolean(struct avro_encoder *to, bool value)
{
    uint8_t byte = value;
    avro_put_raw(to, bytes_of(&byte, 1));
}

void avro_put_bytes(struct avro_encoder *to, struct bytes value)
{
    avro_put_long(to, (int64_t)value.size);
    avro_put_raw(to, value);
}

static void put_property(struct avro_encoder *to, const char *name, struct bytes value)
{
    avro_put_bytes(to, bytes_of_string(name));
    avro_put_bytes(to, value);
}

void avro_writer_begin(struct avro_writer *writer, struct bytes schema,
                       const struct avro_property *properties, size_t count)
{
    struct avro_encoder to = {.out = &writer->file};
    avro_put_raw(&to, bytes_of_string("Obj\1"));
    avro_put_long(&to, (int64_t)count + 2);
    put_property(&to, "avro.schema", schema);
    put_property(&to, "avro.codec", bytes_of_string("deflate"));
    for (size_t i = 0; i < count; i++) {
        put_property(&to, properties[i].name, properties[i].value);
    }
    avro_put_long(&to, 0);
    avro_put_raw(&to, bytes_of(writer->marker, AVRO_MARKER_BYTES));
    writer->records = (struct avro_encoder){.out = &writer->block, .failed = to.failed};
}

static void end_block(struct avro_writer *writer)
{
    AUTO(buf_release) struct buf packed = {0};
    struct avro_encoder to = {.out = &writer->file};
    to.failed =
        writer->records.failed || format_deflate(buf_bytes(&writer->block), &packed) != STATUS_OK;
    avro_put_long(&to, (int64_t)writer->count);
    avro_put_bytes(&to, buf_bytes(&packed));
    avro_put_raw(&to, bytes_of(writer->marker, AVRO_MARKER_BYTES));
    writer->records.failed = to.failed;
    writer->block.size = 0;
    writer->count = 0;
}

void avro_writer_count(struct avro_writer *writer, uint64_t count)
{
    writer->count += count;
    if (writer->block.size >= FULL_BLOCK_BYTES) {
        end_block(writer);
    }
}

enum status avro_writer_finish(struct avro_writer *writer)
{
    if (writer->count > 0) {
        end_block(writer);
    }
    return writer->records.failed ? STATUS_NO_MEMORY : STATUS_OK;
}

void avro_writer_release(struct avro_writer *writer)
{
    buf_release(&writer->file);
    buf_release(&writer->block);
}
