weir_library(broker_kafka_groups
    SOURCES groups.c members.c offsets.c relay.c
    LINK broker_kafka broker_kafka_access)
