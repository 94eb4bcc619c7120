# Decodes Avro, Protobuf and JSON by a registry's schema.
add_compile_options($<$<NOT:$<CONFIG:Debug>>:-fno-semantic-interposition>)
weir_library(serde
    SOURCES serde.c framed.c types.c stated.c output.c value.c history.c bind.c resolve.c roots.c table.c writers.c
            avro_schema.c avro_decode.c
            protobuf_text.c protobuf_descriptor.c protobuf_schema.c protobuf_known.c protobuf_message.c
            protobuf_decode.c json_schema.c json_decode.c
    LINK record gzip)
