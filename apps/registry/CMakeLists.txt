# The schemas of outside registries, and what else the readers of records must agree on.
weir_library(registry SOURCES registry.c history.c memory.c units.c LINK serde delivery_spec weir_client)
