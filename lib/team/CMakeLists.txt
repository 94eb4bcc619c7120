weir_library(lib_team SOURCES stream_limits.c team.c LINK base iam_rights proto_schema)
