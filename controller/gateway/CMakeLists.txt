# IAM, STS and KMS: the AWS requests that brokers forward to the controllers.
add_subdirectory(iam)
add_subdirectory(kms)
weir_library(controller_gateway
    SOURCES key_pairs.c keys.c kms.c requests.c verifiers.c web_identity.c rights.c rights_rows.c roles.c stored_grants.c sts.c
    LINK controller_gateway_iam controller_gateway_kms controller_active controller_context controller_state_secret delivery_spec iam_rights aws proto_net proto_schema base)
