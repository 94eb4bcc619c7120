weir_library(controller_secret SOURCES secret.c signing_key.c LINK base PkgConfig::OPENSSL)
