# weir-queue-worker-sim runs the core of libweir's queue worker. --mutant N takes out a rule of client/queue/mutant.h.
set(core ${CMAKE_SOURCE_DIR}/client/queue)
weir_program(weir-queue-worker-sim SOURCES main.c queue.c workers.c ${core}/held.c ${core}/worker_core.c LINK base weir_headers)
target_compile_definitions(weir-queue-worker-sim PRIVATE WEIR_MUTANTS)

if(SANITIZE STREQUAL thread) # it has none
    return()
endif()
add_test(NAME sim/queue_worker COMMAND weir-queue-worker-sim --count 500)
file(STRINGS ${core}/mutant.h mutants REGEX "^ +MUTANT_")
foreach(line IN LISTS mutants)
    string(REGEX MATCH "MUTANT_([A-Z_]+) = ([0-9]+)" match "${line}")
    string(TOLOWER sim/queue_worker_${CMAKE_MATCH_1} name)
    add_test(NAME ${name} COMMAND weir-queue-worker-sim --count 500 --mutant ${CMAKE_MATCH_2})
    set_tests_properties(${name} PROPERTIES PASS_REGULAR_EXPRESSION "broke a rule")
endforeach()
