add_subdirectory(wire)
weir_library(broker_kafka
    SOURCES addresses.c connection.c kafka.c request.c versions.c
    LINK broker_kafka_wire broker_gateway)

add_library(broker_kafka_parts INTERFACE)
set_property(DIRECTORY APPEND PROPERTY CMAKE_CONFIGURE_DEPENDS parts.def)
file(STRINGS parts.def parts REGEX "^PART")
list(TRANSFORM parts REPLACE ".*, ([a-z]+).*" "\\1")
foreach(part IN LISTS parts)
    add_subdirectory(${part})
    target_link_libraries(broker_kafka_parts INTERFACE broker_kafka_${part})
endforeach()
