weir_library(delivery_push SOURCES push.c endpoint.c attempt.c sign.c
    LINK topics_envelope delivery_sink PkgConfig::CURL PkgConfig::OPENSSL PkgConfig::UV)
