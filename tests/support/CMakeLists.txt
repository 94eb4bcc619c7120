weir_program(weir-consume-worker SOURCES consume_worker.c LINK weir_client)
weir_program(weir-probe SOURCES probe.c LINK weir_client)
weir_program(weir-clone-producer SOURCES clone_producer.c LINK weir_client)

# What tests/integration/http_front.py drives.
weir_program(http_test_server SOURCES http_test_server.c LINK http)
set_target_properties(http_test_server PROPERTIES RUNTIME_OUTPUT_DIRECTORY ${CMAKE_BINARY_DIR}/tests)
weir_program(weir-object SOURCES object.c LINK delivery_record)
weir_program(weir-decode SOURCES decode.c LINK serde)

# For weir-local restart --bin.
weir_program(failing_analyst SOURCES failing_requests.c ${CMAKE_SOURCE_DIR}/apps/analytics/server/main.c
    LINK analytics_server analytics_requests)
target_link_options(failing_analyst PRIVATE LINKER:--wrap=weir_stream_describe,--wrap=weir_reader_open,--wrap=weir_define)
set_target_properties(failing_analyst PROPERTIES OUTPUT_NAME weir-analyst RUNTIME_OUTPUT_DIRECTORY ${CMAKE_BINARY_DIR}/tests/failing)
