/* Compresses the batches that the gateway builds of its clients' records, where that pays. Readers of
 * every release open them (proto/codec/codec.h). No I/O and no clock; one thread. */
#pragma once

#include "proto/codec/codec.h"

/* Whose batches are compressed: the configuration key kinesis-compression. Each includes those before it. */
enum compress_scope {
    COMPRESS_NONE,
    COMPRESS_UNENCRYPTED,
    COMPRESS_AUTO, /* and the streams whose encryption began before release 2.0 */
    COMPRESS_ALL,
};

enum {
    COMPRESS_PAYLOAD_MIN = 2048, /* less gains too little */
    COMPRESS_PAUSE_MAX = 64,     /* batches of a stream that are passed over after a vain attempt */
    COMPRESS_STREAMS = 256,      /* whose pauses are remembered, by their id modulo this */
};

/* Zeroed, it is ready. */
struct compressor {
    struct coder coder;
    struct buf packed;
    struct compress_pause {
        uint32_t stream;
        uint16_t length, left; /* batches */
    } pauses[COMPRESS_STREAMS];
};

void compressor_release(struct compressor *c);

/* Makes the empty *out a compressed copy of a whole plain batch, with the same token. The caller
 * releases it. False, and *out stays empty: the batch is small, would not shrink by a third, or
 * follows one of its stream that did not; or there is no memory. */
bool compressor_pack(struct compressor *c, uint32_t stream, struct bytes batch, struct buf *out);
