/* A CREATE TABLE while its options are read. connector.c decides what the table is; topic_options.c and
 * topic.c add what only a Kafka topic has. Private to lib/sql/plan. */
#pragma once

#include "lib/sql/plan/internal.h"

struct connector {
    struct planner *planner;
    struct statement *table;
    bool is_file, is_internal;
    bool is_kafka, is_upsert; /* Flink's connector 'kafka' or 'upsert-kafka'; the latter */
    bool names_topic;         /* its stream is given as 'topic' or KAFKA_TOPIC */
    bool has_registry_format; /* the values have a registry's header */
    bool omits_key;           /* 'value.fields-include' = 'EXCEPT_KEY' */
    bool is_unwrapped;        /* WRAP_SINGLE_VALUE = false */
    enum start reset;         /* 'properties.auto.offset.reset' */
    struct registry_choice registry;
    /* NULL: not given. */
    const struct table_option *time, *time_format, *idle, *start, *partitioner, *format;
    const struct table_option *key_format, *key_fields;
    const struct table_option *json_key; /* KEY_FORMAT = 'JSON' */
};

/* Once in a file, so that there is room for warnings that matter more. */
void warn_of_no_effect(struct planner *planner, const struct table_option *option);

/* ---- topic_options.c ---- */

/* Whether the plan reads topics as Kafka's consumers do: see plan_given.is_of_1_2. */
bool topics_are_known(const struct planner *planner);
/* For syntax that release 1.2 refuses. It is an error unless topics_are_known(). */
void topic_require(struct planner *planner, struct place place);

/* The name of the option, without "value." in front of the option of a format. */
struct bytes topic_option_name(const struct connector *c, const struct table_option *option);
/* False: it is no option of a topic. Else it is taken, or an error was added. */
bool topic_take_option(struct connector *c, const struct table_option *option, struct bytes name);
/* False: it is no format of a topic's values. */
bool topic_take_format(struct connector *c, const struct table_option *option);
/* KEY_FORMAT_UNSTATED: keys cannot have this format. */
enum key_format topic_key_format(const struct connector *c, struct bytes name);

/* ---- topic.c ---- */

/* Once the options are taken: decide from which part of a record each column is read, or where it is
 * written. An input that is not read needs no registry. */
void topic_declare_input(const struct connector *c, bool is_read);
void topic_declare_output(const struct connector *c);

/* Sets the writers of an output that has its key. */
void output_add_writers(struct planner *planner, const struct statement *s,
                        const struct plan_stream *stream, struct plan_output *output);
