weir_library(broker_kafka_topics
    SOURCES alter.c changes.c create.c delete.c delete_records.c describe.c grow.c
    LINK broker_kafka broker_kafka_access lib_kafka_topic)
