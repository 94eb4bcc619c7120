# The core is pure: no disk, no socket, no clock. tests/unit/controller/raft simulates it.
weir_library(controller_raft_core
    SOURCES tail.c message.c core.c core_start.c core_message.c core_snapshot.c core_request.c core_change.c core_disk.c
    LINK base proto_schema PkgConfig::RAFT)

weir_library(controller_raft
    SOURCES backup.c store.c store_load.c store_writer.c snapshot_file.c node.c node_snapshot.c node_status.c peers.c
    LINK controller_raft_core proto_net PkgConfig::SQLITE PkgConfig::OPENSSL Threads::Threads ${CMAKE_DL_LIBS})
