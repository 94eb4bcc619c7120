# OpenID Connect: tokens, the keys that sign them, and fetching those keys from a provider.
weir_require(CURL libcurl>=7.85)
weir_library(oidc SOURCES certificate.c flow.c jwks.c jwt.c LINK base PkgConfig::OPENSSL)
weir_library(oidc_fetch SOURCES fetch.c LINK oidc objects_trust PkgConfig::CURL)
