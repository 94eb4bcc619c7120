# The simulator compiles these once more, with its mutants.
set(COORDINATOR_SOURCES groups.c members.c join.c calls.c rebalance.c replies.c)
list(TRANSFORM COORDINATOR_SOURCES PREPEND ${CMAKE_CURRENT_SOURCE_DIR}/)
set(COORDINATOR_SOURCES ${COORDINATOR_SOURCES} CACHE INTERNAL "")

weir_library(controller_core_coordinator SOURCES ${COORDINATOR_SOURCES} LINK proto_schema base)
