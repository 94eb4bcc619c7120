# The simulator compiles these once more, with the mutants of mutant.h in them.
set(ELECTION_SOURCES
    ${CMAKE_CURRENT_SOURCE_DIR}/election.c
    ${CMAKE_CURRENT_SOURCE_DIR}/choice.c
    ${CMAKE_CURRENT_SOURCE_DIR}/effects.c
    ${CMAKE_CURRENT_SOURCE_DIR}/table.c)
set(ELECTION_SOURCES ${ELECTION_SOURCES} CACHE INTERNAL "")

weir_library(controller_core_election SOURCES ${ELECTION_SOURCES} backlog.c LINK base)
