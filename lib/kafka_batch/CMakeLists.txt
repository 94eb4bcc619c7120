weir_require(SNAPPY snappy>=1.1)
weir_library(kafka_batch SOURCES decompress.c key.c read.c write.c
    LINK base gzip proto_wire PkgConfig::SNAPPY PkgConfig::ZSTD PkgConfig::LZ4)
weir_library(kafka_whole SOURCES whole.c LINK kafka_batch weir_headers)
