# weir-archive-sim runs the real jobs and rules of the archive in a simulated world. --mutant N takes out a rule of
# lib/archive/mutant.h. Its trees have small nodes, so that they grow several levels.
get_target_property(core archivist_core SOURCES)
list(TRANSFORM core PREPEND ${CMAKE_SOURCE_DIR}/apps/archivist/)
weir_program(weir_archive_sim
    SOURCES brokers.c checks.c controllers.c cuts.c ledgers.c losses.c main.c store.c tasks.c workers.c ${core} ${CMAKE_SOURCE_DIR}/lib/archive/row.c
            ${CMAKE_SOURCE_DIR}/lib/archive/claim.c
    LINK base proto_wire)
target_compile_definitions(weir_archive_sim PRIVATE WEIR_MUTANTS ARCHIVE_NODE_ENTRIES=4 ARCHIVE_JOIN_PACKS=3)
set_target_properties(weir_archive_sim PROPERTIES OUTPUT_NAME weir-archive-sim)

# weir-sites-sim does the same for the claims of several clusters.
weir_program(weir_sites_sim
    SOURCES sites.c switches.c ${CMAKE_SOURCE_DIR}/lib/archive/handover.c
            ${CMAKE_SOURCE_DIR}/apps/archivist/core/claims.c ${CMAKE_SOURCE_DIR}/lib/archive/claim.c
    LINK base)
target_compile_definitions(weir_sites_sim PRIVATE WEIR_MUTANTS)
set_target_properties(weir_sites_sim PROPERTIES OUTPUT_NAME weir-sites-sim)
add_test(NAME sim/sites COMMAND weir_sites_sim --count 300)
foreach(mutant RANGE 40 49)
    add_test(NAME sim/sites_without_rule_${mutant} COMMAND weir_sites_sim --count 300 --mutant ${mutant})
    set_tests_properties(sim/sites_without_rule_${mutant} PROPERTIES PASS_REGULAR_EXPRESSION "seed [0-9]+ FAILED")
endforeach()

if(SANITIZE STREQUAL thread) # it has none
    return()
endif()
add_test(NAME sim/archive COMMAND weir_archive_sim --count 30)
add_test(NAME sim/archive_ledgers COMMAND weir_archive_sim --ledgers --count 10)
if(SANITIZE)
    return()
endif()
# Only seeds that pass without a mutant (tests/steps).
foreach(mutant RANGE 1 30)
    add_test(NAME sim/archive_without_rule_${mutant} COMMAND weir_archive_sim --count 700 --mutant ${mutant})
    set_tests_properties(sim/archive_without_rule_${mutant} PROPERTIES PASS_REGULAR_EXPRESSION "seed [0-9]+ FAILED")
endforeach()
foreach(mutant RANGE 31 35)
    add_test(NAME sim/archive_without_rule_${mutant} COMMAND weir_archive_sim --ledgers --count 200 --mutant ${mutant})
    set_tests_properties(sim/archive_without_rule_${mutant} PROPERTIES PASS_REGULAR_EXPRESSION "seed [0-9]+ FAILED")
endforeach()
