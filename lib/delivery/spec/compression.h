/* The compression formats that a delivery can ask for, and their names. Pure. */
#pragma once

#include "base/bytes.h"

/* X(NAME, "as definitions call it", "as Firehose does", extension, Content-Encoding) */
#define FORMATS(X)                                          \
    X(PLAIN, "none", "UNCOMPRESSED", "", NULL)              \
    X(GZIP, "gzip", "GZIP", ".gz", "gzip")                  \
    X(ZIP, "zip", "ZIP", ".zip", "zip")                     \
    X(ZSTD, "zstd", "ZSTD", ".zst", "zstd")                 \
    X(SNAPPY, "snappy", "Snappy", ".snappy", "snappy-java") \
    X(HADOOP_SNAPPY, "hadoop-snappy", "HADOOP_SNAPPY", ".snappy", "hadoop-snappy")

enum format_kind {
#define X(NAME, name, firehose, extension, encoding) FORMAT_##NAME,
    FORMATS(X)
#undef X
        FORMAT_COUNT
};

const char *format_name(enum format_kind kind);
const char *format_extension(enum format_kind kind);
const char *format_encoding(enum format_kind kind); /* NULL: none is sent */
/* By its own name, as definitions have it. INVALID. */
NODISCARD enum status format_parse(struct bytes name, enum format_kind *out);
