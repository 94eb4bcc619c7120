# The simulator compiles these once more, with the mutants of broker/replica/mutant.h in them.
set(sources replica.c member.c leader.c follower.c fence.c durable.c history.c search.c move.c archived.c
    uncertain.c holes.c third.c tip.c)
list(TRANSFORM sources PREPEND ${CMAKE_CURRENT_SOURCE_DIR}/)
set(BROKER_REPLICA_SOURCES ${sources} CACHE INTERNAL "sources of the replication core")

weir_library(broker_replica SOURCES ${BROKER_REPLICA_SOURCES} confirm_leader.c prefetch.c LINK base)
