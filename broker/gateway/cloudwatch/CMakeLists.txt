weir_require(ZLIB zlib)
weir_library(broker_gateway_cloudwatch SOURCES cloudwatch.c series.c LINK broker_gateway aws base PkgConfig::ZLIB)
