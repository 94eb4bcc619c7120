# The schemas of outside registries, for whoever decodes records.
weir_library(registry SOURCES registry.c history.c LINK serde delivery_spec weir_client)
