# The simulator compiles these once more, with the mutants of broker/queue/mutant.h in them.
set(sources hash.c)
list(TRANSFORM sources PREPEND ${CMAKE_CURRENT_SOURCE_DIR}/)
set(BROKER_QUEUE_SOURCES ${sources} CACHE INTERNAL "sources of the ledger core")

weir_library(broker_queue SOURCES ${BROKER_QUEUE_SOURCES} LINK base proto_schema)
