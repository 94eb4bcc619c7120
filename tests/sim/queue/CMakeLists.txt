# weir-queue-sim runs the real ledger core on the shards of weir-sim's world. weir-queue-sim-mutants
# also has the rules of broker/queue/core/mutant.h that --mutant N takes out.
set(sources workload.c rows.c clients.c calls.c leader.c storage.c reference.c replies.c
    ${CMAKE_SOURCE_DIR}/broker/queue/router/pacer.c)

weir_program(weir_queue_sim SOURCES ${sources} LINK sim_world broker_queue_core)
set_target_properties(weir_queue_sim PROPERTIES OUTPUT_NAME weir-queue-sim)

weir_program(weir_queue_sim_mutants SOURCES ${sources} ${BROKER_QUEUE_SOURCES} LINK sim_world_mutants proto_schema)
set_target_properties(weir_queue_sim_mutants PROPERTIES
    OUTPUT_NAME weir-queue-sim-mutants
    EXCLUDE_FROM_ALL TRUE
    RUNTIME_OUTPUT_DIRECTORY ${CMAKE_BINARY_DIR}/tests)
