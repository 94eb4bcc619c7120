# The operations of KMS on keys, as AWS's clients ask for them.
weir_library(controller_gateway_kms
    SOURCES answers.c crypto.c grants.c material.c operate.c request.c use.c
    LINK access controller_state controller_state_secret iam_rights aws PkgConfig::OPENSSL)
