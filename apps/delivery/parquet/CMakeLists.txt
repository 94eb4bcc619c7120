# The Parquet writer and reader, and what the ORC writer shares with it.
weir_library(delivery_parquet SOURCES parquet.c pages.c physical.c extremes.c thrift.c words.c
    reader.c decode.c thrift_read.c
    LINK delivery_format delivery_name gzip base PkgConfig::SNAPPY PkgConfig::ZSTD PkgConfig::LZ4 m)
