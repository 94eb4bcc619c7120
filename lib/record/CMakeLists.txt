# Reads records for SQL, deliveries, the console and the commands.
add_compile_options($<$<NOT:$<CONFIG:Debug>>:-fno-semantic-interposition>)
weir_library(record
    SOURCES scan.c csv.c path.c names.c numeral.c times.c iso_time.c time_format.c scalar.c
            columns.c cells.c unmatched.c infer.c
    LINK base m)
