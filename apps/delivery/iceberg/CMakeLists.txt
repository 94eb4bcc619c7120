# The files of an Apache Iceberg table.
weir_library(delivery_iceberg SOURCES avro_codec.c avro_read.c avro_write.c create.c files.c list.c manifest.c
    merge.c metadata.c partition.c schema.c value.c writer.c
    cache.c keys.c live.c locate.c positions.c rewrite.c summary.c upsert.c
    LINK delivery_record delivery_parquet delivery_format gzip base PkgConfig::ISAL PkgConfig::ZSTD PkgConfig::SNAPPY m)
