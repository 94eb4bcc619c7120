weir_program(weir-consume-worker SOURCES consume_worker.c LINK weir_client)
weir_program(weir-define SOURCES define.c LINK weir_client)
weir_program(weir-probe SOURCES probe.c LINK weir_client)
weir_program(weir-clone-producer SOURCES clone_producer.c LINK weir_client)

# What tests/integration/http_front.py drives.
weir_program(http_test_server SOURCES http_test_server.c LINK http)
set_target_properties(http_test_server PROPERTIES RUNTIME_OUTPUT_DIRECTORY ${CMAKE_BINARY_DIR}/tests)
weir_program(weir-object SOURCES object.c LINK delivery_record)
