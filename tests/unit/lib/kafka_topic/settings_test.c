#include "lib/kafka_topic/settings.h"

#include <stdio.h>

#include "tests/support/test.h"

enum { FOREVER = 876000, ITEMS = 4 };

struct change {
    Weir__KafkaChange message;
    Weir__KafkaSetting items[ITEMS], *set[ITEMS];
    char text[512], *removed[ITEMS];
};

/* "a=1 b" sets a, and removes b. */
static const Weir__KafkaChange *parse(struct change *c, const char *text)
{
    weir__kafka_change__init(&c->message);
    c->message.set = c->set;
    c->message.remove = c->removed;
    (void)snprintf(c->text, sizeof(c->text), "%s", text);
    char *rest = c->text;
    for (char *value; text[0] != '\0' && (value = strsep(&rest, " ")) != NULL;) {
        char *name = strsep(&value, "=");
        if (value == NULL) {
            c->removed[c->message.n_remove++] = name;
            continue;
        }
        Weir__KafkaSetting *item = c->set[c->message.n_set] = &c->items[c->message.n_set];
        weir__kafka_setting__init(item);
        item->name = name;
        item->value = value;
        c->message.n_set++;
    }
    return &c->message;
}
#define CHANGE(text) parse(&(struct change){0}, text)

struct topic {
    Weir__StreamAttributes stream;
    Weir__KafkaTopic topic;
    struct change settings;
};

static Weir__StreamAttributes *make_topic(struct topic *t, const char *settings)
{
    weir__stream_attributes__init(&t->stream);
    weir__kafka_topic__init(&t->topic);
    const struct kafka_effects effects =
        kafka_effects_of(&t->stream, 24, parse(&t->settings, settings));
    t->topic.settings = t->settings.set;
    t->topic.n_settings = t->settings.message.n_set;
    t->topic.keeps_all = effects.keeps_all;
    t->stream.retention_mib = effects.retention_mib;
    t->stream.kafka = &t->topic;
    return &t->stream;
}
#define TOPIC(settings) make_topic(&(struct topic){0}, settings)

TEST(the_table_is_sorted_and_its_defaults_are_good)
{
    for (size_t i = 0; i < kafka_setting_count; i++) {
        char text[128];
        (void)snprintf(text, sizeof(text), "%s=%s", kafka_settings[i].name,
                       kafka_settings[i].fallback);
        assert_int_equal(kafka_change_check(CHANGE(text), NULL), STATUS_OK);
        assert_true(i == 0 || strcmp(kafka_settings[i - 1].name, kafka_settings[i].name) < 0);
    }
}

TEST(a_refusal_names_its_reason)
{
    static const char *const cases[][2] = {
        {"no.such=1", "Unknown topic config name: no.such"},
        {"no.such", "Unknown"},
        {"segment.ms=5 segment.ms", "twice"},
        {"retention.ms=-2", "from -1"},
        {"retention.ms=", "whole number"},
        {"retention.ms=1h", "whole number"},
        {"retention.ms=9223372036854775808", "whole number"},
        {"max.message.bytes=2147483648", "to 2147483647"},
        {"cleanup.policy=compact,erase", "compact, delete"},
        {"message.timestamp.type=CreateTime,LogAppendTime", "choices"},
        {"min.cleanable.dirty.ratio=nan", "from 0 to 1"},
        {"preallocate=yes", "true or false"},
    };
    for (size_t i = 0; i < sizeof(cases) / sizeof(cases[0]); i++) {
        struct error error;
        assert_int_equal(kafka_change_check(CHANGE(cases[i][0]), &error), STATUS_INVALID);
        assert_non_null(strstr(error.text, cases[i][1]));
    }
}

TEST(only_a_promise_of_compaction_is_refused)
{
    static const struct {
        const char *before, *change;
        enum status status;
    } cases[] = {
        {"", "max.compaction.lag.ms=5", STATUS_OK},
        {"", "cleanup.policy=compact max.compaction.lag.ms=9223372036854775807", STATUS_OK},
        {"cleanup.policy=compact,delete", "max.compaction.lag.ms=5", STATUS_INVALID},
        {"max.compaction.lag.ms=5", "cleanup.policy=compact", STATUS_INVALID},
        {"max.compaction.lag.ms=5", "cleanup.policy=compact max.compaction.lag.ms", STATUS_OK},
    };
    for (size_t i = 0; i < sizeof(cases) / sizeof(cases[0]); i++) {
        assert_int_equal(
            kafka_change_check_erasure(TOPIC(cases[i].before), CHANGE(cases[i].change), NULL),
            cases[i].status);
    }
}

TEST(the_older_bound_on_timestamps_stands_in_for_the_newer_ones)
{
    struct kafka_admission wanted = kafka_admission_of(TOPIC("cleanup.policy=")->kafka);
    assert_true(wanted.after_ms == 3600000 && wanted.before_ms == INT64_MAX && !wanted.needs_keys);
    wanted = kafka_admission_of(
        TOPIC("message.timestamp.difference.max.ms=5 message.timestamp.before.max.ms=0")->kafka);
    assert_true(wanted.after_ms == 5 && wanted.before_ms == 0);
}

TEST(a_retention_is_rounded_up_and_waits_while_all_is_kept)
{
    static const struct {
        const char *before, *change;
        uint32_t hours, mib;
    } cases[] = {
        {"", "segment.ms=5", 24, 0},
        {"", "retention.ms=0 retention.bytes=0", 1, 1},
        {"", "retention.ms=3600001 retention.bytes=1048577", 2, 2},
        {"", "retention.ms=9223372036854775807 retention.bytes=9223372036854775807", FOREVER, 0},
        {"retention.bytes=5", "retention.ms=-1", FOREVER, 1},
        {"retention.bytes=5", "retention.ms retention.bytes", 168, 0},
        {"retention.bytes=5", "cleanup.policy=compact retention.ms=5", FOREVER, 0},
        {"cleanup.policy=compact retention.ms=5 retention.bytes=5", "cleanup.policy=delete,compact",
         1, 1},
        {"cleanup.policy=compact", "cleanup.policy", 168, 0},
    };
    for (size_t i = 0; i < sizeof(cases) / sizeof(cases[0]); i++) {
        struct kafka_effects after =
            kafka_effects_of(TOPIC(cases[i].before), 24, CHANGE(cases[i].change));
        assert_int_equal(after.retention_hours, cases[i].hours);
        assert_int_equal(after.retention_mib, cases[i].mib);
        assert_int_equal(after.max_message_bytes, 1048588);
    }
}

TEST(whatever_deletes_records_needs_that_permission)
{
    const Weir__StreamAttributes plain = WEIR__STREAM_ATTRIBUTES__INIT;
    assert_int_equal(kafka_change_needs(&plain, 24, CHANGE("")), KAFKA_NEEDS_MODE);
    assert_int_equal(kafka_change_needs(&plain, 24, CHANGE("retention.ms=1")),
                     KAFKA_NEEDS_MODE | KAFKA_NEEDS_SHORTER);
    assert_int_equal(kafka_change_needs(TOPIC(""), 24, CHANGE("retention.bytes=1")),
                     KAFKA_NEEDS_SHORTER);
    assert_int_equal(kafka_change_needs(TOPIC(""), 24, CHANGE("retention.ms=86400000")),
                     KAFKA_NEEDS_LONGER);
    assert_int_equal(kafka_change_needs(TOPIC(""), 24, CHANGE("cleanup.policy=compact")),
                     KAFKA_NEEDS_LONGER | KAFKA_NEEDS_SHORTER);
    assert_int_equal(
        kafka_change_needs(TOPIC("cleanup.policy=compact"), FOREVER, CHANGE("cleanup.policy")),
        KAFKA_NEEDS_SHORTER);
    const Weir__StreamAttributes *compact = TOPIC("cleanup.policy=compact retention.ms=-1");
    assert_int_equal(kafka_change_needs(compact, FOREVER, CHANGE("retention.ms")),
                     KAFKA_NEEDS_SHORTER);
    assert_int_equal(kafka_change_needs(compact, FOREVER, CHANGE("retention.bytes=1")),
                     KAFKA_NEEDS_SHORTER);
    assert_int_equal(kafka_change_needs(compact, FOREVER, CHANGE("cleanup.policy")),
                     KAFKA_NEEDS_LONGER);
    assert_int_equal(kafka_change_needs(TOPIC(""), 24, CHANGE("max.message.bytes segment.ms=5")),
                     KAFKA_NEEDS_RECORD_SIZE | KAFKA_NEEDS_MODE);
}

TEST(a_retention_is_shown_as_it_was_set_while_that_is_true)
{
    char number[KAFKA_SETTING_NUMBER_BYTES];
    const struct kafka_setting *by_time = kafka_setting_find(bytes_of_string("retention.ms"));
    assert_null(kafka_setting_value(by_time, TOPIC(""), 168, number));
    assert_string_equal(kafka_setting_value(by_time, TOPIC("retention.ms=5400000"), 2, number),
                        "5400000");
    assert_string_equal(kafka_setting_value(by_time, TOPIC("retention.ms=5400000"), 3, number),
                        "10800000");
    assert_string_equal(kafka_setting_value(by_time, TOPIC("retention.ms=1000"), 1, number),
                        "3600000");
    assert_string_equal(kafka_setting_value(by_time, TOPIC(""), FOREVER, number), "-1");
}
