# AWS's way of talking, without its transport: shapes, encodings, validation, signatures.
weir_library(aws
    SOURCES api.c api_error.c api_shapes.c api_time.c body.c cbor.c cbor_write.c denials.c event_stream.c form.c json.c
            json_write.c message_attribute.c message_names.c protocol.c put_records_json.c record_page.c role_token.c scram.c services.c sigv4.c sigv4_parse.c sigv4_presigned.c sigv4_query.c sigv4_sign.c tree.c validate.c validate_pattern.c validate_pieces.c value.c xml.c
    LINK base record PkgConfig::OPENSSL PkgConfig::ISAL m)
