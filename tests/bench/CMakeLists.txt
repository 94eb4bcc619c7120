add_subdirectory(load)
add_subdirectory(stand_in)

add_executable(weir_bench_leases EXCLUDE_FROM_ALL leases.c
    ${CMAKE_SOURCE_DIR}/tests/support/simulated_clock.c
    ${CMAKE_SOURCE_DIR}/tests/unit/controller/rpc/rig.c
    ${CMAKE_SOURCE_DIR}/tests/unit/proto/net/certs.c)
target_include_directories(weir_bench_leases PRIVATE ${CMAKE_SOURCE_DIR})
target_link_libraries(weir_bench_leases PRIVATE controller_rpc PkgConfig::CMOCKA warnings)

add_executable(weir_bench_store EXCLUDE_FROM_ALL store.c)
target_include_directories(weir_bench_store PRIVATE ${CMAKE_SOURCE_DIR})
target_link_libraries(weir_bench_store PRIVATE broker_storage_log warnings)

add_executable(weir_bench_tables EXCLUDE_FROM_ALL tables.c)
target_include_directories(weir_bench_tables PRIVATE ${CMAKE_SOURCE_DIR})
target_link_libraries(weir_bench_tables PRIVATE controller_state_command dynamodb warnings)

add_executable(weir_bench_sql EXCLUDE_FROM_ALL sql.c)
target_include_directories(weir_bench_sql PRIVATE ${CMAKE_SOURCE_DIR})
target_link_libraries(weir_bench_sql PRIVATE sql_task warnings)
add_executable(weir_bench_sql_schemas EXCLUDE_FROM_ALL sql_schemas.c)
target_include_directories(weir_bench_sql_schemas PRIVATE ${CMAKE_SOURCE_DIR})
target_link_libraries(weir_bench_sql_schemas PRIVATE sql_task warnings)

add_executable(weir_bench_paths EXCLUDE_FROM_ALL paths.c file_paths.c head_paths.c kafka_paths.c put_paths.c
    ${CMAKE_SOURCE_DIR}/broker/kafka/produce/check.c
    ${CMAKE_SOURCE_DIR}/tests/unit/broker/stream/api/bench.c
    ${CMAKE_SOURCE_DIR}/tests/support/store_fixture.c
    ${CMAKE_SOURCE_DIR}/tests/unit/broker/stream/api/fake_net.c
    ${CMAKE_SOURCE_DIR}/tests/unit/broker/gateway/fake_server.c
    ${CMAKE_SOURCE_DIR}/tests/unit/broker/gateway/kinesis/testbed.c
    ${CMAKE_SOURCE_DIR}/tests/unit/broker/stream/shard/world.c)
target_include_directories(weir_bench_paths PRIVATE ${CMAKE_SOURCE_DIR})
target_link_libraries(weir_bench_paths PRIVATE broker_gateway_kinesis kafka_batch lib_kafka_topic PkgConfig::CMOCKA warnings)

add_executable(weir_bench_record_paths EXCLUDE_FROM_ALL record_paths.c)
target_include_directories(weir_bench_record_paths PRIVATE ${CMAKE_SOURCE_DIR})
target_link_libraries(weir_bench_record_paths PRIVATE client_program delivery_filter record_search sql_task warnings)

add_executable(weir_bench_ledger EXCLUDE_FROM_ALL ledger.c
    ${CMAKE_SOURCE_DIR}/tests/unit/broker/queue/core/client.c
    ${CMAKE_SOURCE_DIR}/tests/unit/broker/queue/core/rig.c)
target_include_directories(weir_bench_ledger PRIVATE ${CMAKE_SOURCE_DIR})
target_link_libraries(weir_bench_ledger PRIVATE broker_queue_core warnings)

add_executable(weir_bench_subscribe EXCLUDE_FROM_ALL subscribe.c)
target_include_directories(weir_bench_subscribe PRIVATE ${CMAKE_SOURCE_DIR})
target_link_libraries(weir_bench_subscribe PRIVATE client_cluster warnings)

add_executable(weir_bench_sleeping_broker EXCLUDE_FROM_ALL sleep_for_work.c ${CMAKE_SOURCE_DIR}/broker/server/main.c)
target_link_libraries(weir_bench_sleeping_broker PRIVATE broker_server warnings)
target_link_options(weir_bench_sleeping_broker PRIVATE LINKER:--wrap=SSL_read_ex,--wrap=batch_decode,--wrap=shard_log_append)
