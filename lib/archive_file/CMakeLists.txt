# What archivists and controllers both do with the archive's objects.
weir_library(archive_file SOURCES cipher.c rewind_state.c state_bundle.c state_file.c
    LINK base proto_schema PkgConfig::OPENSSL PkgConfig::SQLITE PkgConfig::ZSTD Threads::Threads)
# Apart, since the command line tools need it too.
weir_library(archive_recovery_key SOURCES recovery_key.c LINK base proto_schema PkgConfig::OPENSSL)
