weir_library(controller_server SOURCES config.c directory.c restore.c LINK controller_state_secret controller_raft controller_state_db process proto_net proto_rpc base)
target_compile_definitions(controller_server PRIVATE WEIR_VERSION="${PROJECT_VERSION}")
weir_program(weir-controller SOURCES main.c LINK controller_server controller_rpc controller_state_secret PkgConfig::UV)
