# Reads records for SQL, deliveries, the console and the commands.
add_compile_options($<$<NOT:$<CONFIG:Debug>>:-fno-semantic-interposition>)
weir_library(record
    SOURCES scan.c key.c framing.c csv.c csv_write.c path.c names.c name_table.c numeral.c times.c time_units.c iso_time.c moment.c scalar.c
            time_pattern.c time_pattern_read.c time_pattern_write.c
            columns.c cells.c map_keys.c duplicates.c unmatched.c infer.c evolve.c evolve_stated.c widen.c siblings.c sql_types.c notices.c change.c placeholder.c debezium.c debezium_types.c
            spelling.c
    LINK proto_wire base m)

weir_library(record_details SOURCES details.c LINK proto_wire weir_headers base)

weir_library(record_file
    SOURCES file/file.c file/text.c file/json_rows.c file/csv_header.c file/csv_rows.c file/csv_values.c
            file/objects.c
    LINK record gzip)

weir_require(PCRE2 libpcre2-8>=10.36)
weir_library(record_search SOURCES search.c posix_pattern.c condition.c where.c
    LINK record gzip PkgConfig::PCRE2)
