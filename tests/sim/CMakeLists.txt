# weir-sim runs the real cores of replication and elections in a simulated world. weir-sim-mutants is
# the same program with every rule that can be taken out (base/mutant.h): --mutant N takes rule N out.
set(SIM_SOURCES main.c minimise.c world.c faults.c nemesis.c network.c disk.c log.c broker.c effects.c put.c third.c life.c controller.c
    controllers.c controllers_disk.c controllers_log.c metadata.c
    moves.c client.c reader.c holes.c version.c tip.c dedup.c ordinals.c floors.c reshard.c checks.c ending.c)

# The world and the cores in it, without a workload (workload.h).
foreach(world IN ITEMS sim_world sim_world_mutants)
    add_library(${world} OBJECT EXCLUDE_FROM_ALL ${SIM_SOURCES} ${BROKER_REPLICA_SOURCES} ${ELECTION_SOURCES} ${MOVES_SOURCES}
        ${CMAKE_SOURCE_DIR}/broker/cluster/health/clock.c
        ${CMAKE_SOURCE_DIR}/broker/replica/confirm_leader.c
        ${CMAKE_SOURCE_DIR}/broker/stream/shard/producer_table.c
        ${CMAKE_SOURCE_DIR}/broker/stream/shard/producer_snapshot.c
        ${CMAKE_SOURCE_DIR}/broker/stream/shard/token_table.c)
    target_link_libraries(${world} PUBLIC base proto_wire controller_raft_core PRIVATE warnings)
    target_compile_options(${world} PRIVATE -fno-semantic-interposition)
    set_property(GLOBAL APPEND PROPERTY weir_unity_targets ${world})
endforeach()
target_compile_definitions(sim_world_mutants PUBLIC WEIR_MUTANTS)

weir_program(weir_sim SOURCES streams.c LINK sim_world)
set_target_properties(weir_sim PROPERTIES OUTPUT_NAME weir-sim)

weir_program(weir_sim_mutants SOURCES streams.c LINK sim_world_mutants)
set_target_properties(weir_sim_mutants PROPERTIES
    OUTPUT_NAME weir-sim-mutants
    EXCLUDE_FROM_ALL TRUE
    RUNTIME_OUTPUT_DIRECTORY ${CMAKE_BINARY_DIR}/tests)

if(NOT SANITIZE STREQUAL thread) # it has none
    add_test(NAME sim/kept_seeds
        COMMAND ${CMAKE_CURRENT_SOURCE_DIR}/kept $<TARGET_FILE:weir_sim>)
    add_test(NAME sim/same_seed_same_run
        COMMAND ${CMAKE_CURRENT_SOURCE_DIR}/determinism $<TARGET_FILE:weir_sim>)
endif()

add_subdirectory(lease)
add_subdirectory(delivery)
add_subdirectory(queue)
add_subdirectory(archive)
add_subdirectory(site)
add_subdirectory(compaction)
add_subdirectory(queue_worker)
add_subdirectory(coordinator)
add_subdirectory(chain)
