# The schemas of outside registries, for whoever decodes records.
weir_library(registry SOURCES registry.c ${PROJECT_SOURCE_DIR}/lib/serde/framed.c LINK serde delivery_spec weir_client)
