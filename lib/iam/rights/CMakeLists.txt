# The users, groups, roles and policies of a cluster, and what they may do.
weir_library(iam_rights SOURCES accounts.c builtin.c doubt.c facts.c journal.c judge.c parameters.c refusal.c resource.c revocation.c rights.c signer.c survey.c LINK iam aws proto_schema)
