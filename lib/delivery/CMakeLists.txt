# Delivery definitions and object names, for the worker, the broker and weirctl.
weir_library(delivery_name SOURCES name/zone.c name/zone_file.c name/zone_rule.c name/pattern.c name/prefix.c name/name.c
    LINK record base PkgConfig::OPENSSL)
file(GLOB destinations CONFIGURE_DEPENDS destination/*.c)
weir_library(delivery_spec SOURCES ${destinations} spec/spec.c spec/target.c spec/report.c spec/fields.c spec/path.c spec/expression.c
    spec/alternatives.c spec/compression.c spec/hidden.c spec/jq_syntax.c spec/match.c spec/sharing.c spec/usable.c spec/metadata.c spec/options.c
    spec/members.c spec/tables.c
    LINK delivery_name setting record record_details record_file aws base m)
weir_library(delivery_filter SOURCES filter/filter.c LINK delivery_spec topics)
weir_library(delivery_event SOURCES event/event.c event/response.c LINK aws record_details weir_headers)
