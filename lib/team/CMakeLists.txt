weir_library(lib_team SOURCES team.c LINK base iam_rights proto_schema)
