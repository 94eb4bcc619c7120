# What each operation requires, and the one decision for all entries.
weir_library(access_arn SOURCES arn.c LINK proto_schema base)
weir_library(access SOURCES decide.c identity.c implied.c keys.c lockout.c native.c resources.c rules.c subject.c visible.c LINK access_arn iam_rights proto_wire)
