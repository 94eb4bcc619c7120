# IAM's operations, as AWS's clients ask for them.
weir_library(controller_gateway_iam
    SOURCES answer.c assume.c check.c details.c doors.c inline.c operate.c parameters.c policies.c rows.c
            profiles.c providers.c revocations.c simulate.c tags.c validate.c web_token.c
    LINK access iam_rights aws oidc proto_rpc)
