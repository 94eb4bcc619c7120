weir_library(broker_kafka_sasl SOURCES sasl.c LINK aws base oidc)
weir_library(broker_kafka_access
    SOURCES authorize.c caller.c guard.c login.c parameters.c web_token.c
    LINK broker_kafka broker_kafka_sasl broker_gateway_keys access iam_rights proto_route)
