# The real core of compaction with its mutants.
set(core ${CMAKE_SOURCE_DIR}/broker/stream/compaction)
weir_program(weir_compaction_sim
    SOURCES main.c log.c checks.c ${core}/base.c ${core}/input.c ${core}/key_map.c ${core}/pass.c ${core}/plan.c
    LINK base kafka_batch lib_kafka_topic proto_wire proto_codec)
target_compile_definitions(weir_compaction_sim PRIVATE WEIR_MUTANTS)
set_target_properties(weir_compaction_sim PROPERTIES OUTPUT_NAME weir-compaction-sim)

if(NOT SANITIZE STREQUAL thread) # it has one
    add_test(NAME sim/compaction COMMAND weir_compaction_sim --count 100)
    add_test(NAME sim/compaction_mutants COMMAND weir_compaction_sim --count 200 --mutants)
endif()
