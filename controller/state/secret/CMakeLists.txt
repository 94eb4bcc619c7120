weir_library(controller_state_secret SOURCES archive_key.c secret.c signing_key.c LINK archive_file base PkgConfig::OPENSSL)
