/* The rows of deliveries: their texts, their fields, and where they are refused. */
#include "lib/delivery/spec/options.h"

#include <stdio.h>
#include <string.h>

#include "base/split.h"
#include "tests/support/test.h"

static struct spec spec;
static char text[SPEC_OPTION_TEXT_BYTES];

static const struct spec_option *named(const char *name)
{
    return spec_option_find(bytes_of_string(name));
}

static void begin(enum target_type type)
{
    spec_init(&spec);
    for (size_t i = 0; i < SPEC_OPTION_COUNT; i++) {
        spec_option_reset(&spec_options[i], type, &spec);
    }
}

/* A value that is not the default, as spec_option_text() writes it. */
static const char *example(const struct spec_option *option)
{
    const struct setting *row = &option->row;
    return row->type == SETTING_FLAG       ? "true"
           : row->type == SETTING_CHOICE   ? strrchr(row->value, '|') + 1
           : row->type == SETTING_DURATION ? "90s"
           : option == named("partition")  ? "a=.a,b=.b"
                                           : "7";
}

TEST(every_option_is_set_read_and_reset)
{
    for (const struct spec_option *at = spec_options; at < spec_options + SPEC_OPTION_COUNT; at++) {
        begin(TARGET_S3);
        assert_false(spec_option_text(at, &spec, TARGET_S3, text));
        if (at != named("from")) {
            assert_int_equal(spec_option_set(at, example(at), &spec, NULL), STATUS_OK);
            (void)spec_option_text(at, &spec, TARGET_S3, text);
            assert_string_equal(text, example(at));
            assert_false(spec_option_has_default(at, &spec, TARGET_S3));
        }
        spec_option_reset(at, TARGET_S3, &spec);
        assert_true(spec_option_has_default(at, &spec, TARGET_S3));
    }
}

TEST(choices_are_in_the_order_of_the_stored_words)
{
    for (const struct spec_option *at = spec_options; at < spec_options + SPEC_OPTION_COUNT; at++) {
        struct bytes rest = bytes_of_string(at->row.type == SETTING_CHOICE ? at->row.value : "");
        for (bytes_split(&rest, '|'); rest.size > 0;) { /* the first one is not written */
            struct bytes word = bytes_split(&rest, '|');
            struct json json = {.compact = true};
            (void)snprintf(text, sizeof(text), "%.*s", (int)word.size, (const char *)word.data);
            begin(TARGET_S3);
            assert_int_equal(spec_option_set(at, text, &spec, NULL), STATUS_OK);
            spec_write(&spec, &json);
            (void)snprintf(text, sizeof(text), ":\"%.*s\"", (int)word.size,
                           (const char *)word.data);
            assert_non_null(memmem(json.out.data, json.out.size, text, strlen(text)));
            json_release(&json);
        }
    }
}

TEST(another_cluster_takes_no_option_that_changes_records)
{
    char taken[256] = "";
    for (const struct spec_option *at = spec_options; at < spec_options + SPEC_OPTION_COUNT; at++) {
        begin(TARGET_WEIR);
        if (at == named("from") || at == named("invoke") || at == named("queue")) {
            continue;
        }
        assert_int_equal(spec_option_set(at, example(at), &spec, NULL), STATUS_OK);
        bool is_taken = spec_option_check(at, &spec, TARGET_WEIR, NULL) == STATUS_OK;
        assert_int_equal(spec_check_options(&spec, TARGET_WEIR, NULL) == STATUS_OK,
                         is_taken || at->with != NULL);
        if (is_taken) {
            (void)snprintf(taken + strlen(taken), sizeof(taken) - strlen(taken), " %s",
                           at->row.name);
        }
    }
    assert_string_equal(taken, " stream target interval size compression into");
}

TEST(a_row_without_destinations_is_refused_everywhere)
{
    struct spec_option new = *named("metadata");
    new.to = 0;
    begin(TARGET_S3);
    for (enum target_type type = 0; type < TARGET_TYPES; type++) {
        assert_int_equal(spec_option_check(&new, &spec, type, NULL), STATUS_INVALID);
    }
}

TEST(a_stored_option_without_effect_stays_unless_it_is_essential)
{
    begin(TARGET_HTTP);
    assert_int_equal(spec_option_set(named("prefix"), "raw/", &spec, NULL), STATUS_OK);
    assert_int_equal(spec_check_options(&spec, TARGET_HTTP, NULL), STATUS_OK);
    assert_false(spec_option_text(named("prefix"), &spec, TARGET_HTTP, text));
    assert_int_equal(spec_option_set(named("unique-keys"), "id", &spec, NULL), STATUS_OK);
    assert_int_equal(spec_check_options(&spec, TARGET_HTTP, NULL), STATUS_INVALID);
}
