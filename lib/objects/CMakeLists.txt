# Object stores, and HTTP requests to the addresses that the guard allows.
weir_require(CURL libcurl>=7.85)
weir_require(EXPAT expat>=2.4)
weir_library(objects_trust SOURCES trust.c LINK base PkgConfig::CURL)
weir_library(objects SOURCES objects.c connector.c document.c folder.c s3.c s3_errors.c md5.c guard.c exchange.c reach.c
    credentials.c proxy.c web_identity.c
    LINK objects_trust aws delivery_spec PkgConfig::CURL PkgConfig::EXPAT PkgConfig::OPENSSL)
