# The rows that describe settings, for commands, controllers and the console.
weir_library(setting SOURCES setting.c LINK base)
weir_library(setting_stream SOURCES stream.c LINK setting base proto_schema)
