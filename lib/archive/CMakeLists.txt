# The simulator compiles the rules once more, with the mutants of mutant.h in them.
weir_library(archive SOURCES claim.c handover.c location.c ready.c role.c row.c wire.c LINK base proto_schema)
