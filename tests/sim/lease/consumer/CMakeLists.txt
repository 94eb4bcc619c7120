# weir-consumer-sim compiles libweir's consumer and reader unchanged, with the functions below renamed to the simulator's.
file(GLOB client_sources CONFIGURE_DEPENDS ${CMAKE_SOURCE_DIR}/client/consumer/*.c ${CMAKE_SOURCE_DIR}/client/reader/*.c)
list(FILTER client_sources EXCLUDE REGEX "/fetch\\.c$")
weir_program(weir-consumer-sim
    SOURCES ../main.c ../world.c run.c host.c program.c shards.c brokers.c controller.c checks.c ${client_sources}
        ${LEASE_SOURCES} ${CMAKE_SOURCE_DIR}/controller/state/command/lease_start.c
    LINK controller_state_command weir_client)
target_compile_definitions(weir-consumer-sim PRIVATE WEIR_MUTANTS)
foreach(name IN ITEMS
        clock_gettime random_fill handle_timer net_timer_stop net_now_ms net_mailbox_send stream_find fetch_start fetch_abandon
        session_call session_cancel session_keep session_disk_gen session_receiving_ms
        cluster_call cluster_call_cancel cluster_metadata cluster_replica cluster_broker_trouble cluster_doubt cluster_rng
        cluster_watch cluster_is_closing route_version route_stream route_stream_alive route_broker)
    target_compile_definitions(weir-consumer-sim PRIVATE ${name}=sim_${name})
endforeach()

if(NOT SANITIZE STREQUAL thread) # it has one
    add_test(NAME sim/consumers COMMAND weir-consumer-sim --from 1 --count 5)
endif()
