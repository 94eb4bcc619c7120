/* What is stored beside a prepared window. */
#include "apps/delivery/window/window.h"

#include "tests/support/test.h"

static struct window_note written_and_read(const struct window_note *note, size_t size)
{
    uint8_t bytes[WINDOW_NOTE_BYTES_MAX];
    struct window_note read;
    assert_int_equal(window_note_write(note, bytes), size);
    assert_int_equal(window_note_read(bytes_of(bytes, size), &read), STATUS_OK);
    assert_int_equal(read.version, note->version);
    assert_int_equal(read.run, note->run);
    assert_int_equal(read.tag, note->tag);
    assert_int_equal(read.function, note->function);
    assert_memory_equal(&read.results, &note->results, sizeof(read.results));
    assert_memory_equal(&read.before_move, &note->before_move, sizeof(read.before_move));
    assert_int_equal(read.move_count, note->move_count);
    assert_memory_equal(read.moves, note->moves, sizeof(read.moves));
    return read;
}

TEST(a_note_without_moves_is_as_release_557dabd_has_it)
{
    static const uint8_t old[] = {1, 0, 0, 0, 7, 0, 0, 0, 2, 0, 0, 0};
    uint8_t bytes[WINDOW_NOTE_BYTES_MAX];
    const struct window_note note =
        written_and_read(&(struct window_note){.version = 7, .run = 2}, sizeof(old));
    assert_int_equal(window_note_write(&note, bytes), sizeof(old));
    assert_memory_equal(bytes, old, sizeof(old));
}

TEST(a_move_that_has_delivered_no_data_is_replaced_and_forgets_nothing_that_was_delivered)
{
    struct window_note note = {.version = 1, .run = 1};
    assert_true(window_note_move(&note, 2, WINDOW_DATA));
    for (uint32_t version = 3; version < 100; version++) {
        assert_true(window_note_move(&note, version, WINDOW_SOURCE));
    }
    assert_int_equal(note.move_count, 1);
    assert_int_equal(note.moves[0].version, 99);
    assert_int_equal(note.moves[0].first, WINDOW_DATA);
    assert_true(window_note_move(&note, 100, WINDOW_ERRORS));
    assert_true(window_note_move(&note, 101, WINDOW_DATA));
    note = written_and_read(&note, 28);
    assert_int_equal(note.version, 1);
    assert_int_equal(note.moves[0].version, 99);
    assert_int_equal(note.moves[1].version, 101);
    assert_int_equal(note.moves[1].first, WINDOW_ERRORS);
}

TEST(a_replaced_move_keeps_the_checksum_of_its_errors)
{
    struct window_note note = {.version = 1};
    assert_true(window_note_move(&note, 2, WINDOW_ERRORS));
    note.moves[0].checksum = WINDOW_CHECKSUM_MAX;
    assert_true(window_note_move(&note, 3, WINDOW_DATA));
    note = written_and_read(&note, 20);
    assert_int_equal(note.moves[0].checksum, WINDOW_CHECKSUM_MAX);
}

TEST(a_full_note_takes_no_further_move)
{
    struct window_note note = {.version = 1};
    for (uint32_t i = 0; i < WINDOW_MOVES_MAX; i++) {
        assert_true(window_note_move(&note, i + 2, WINDOW_ERRORS));
    }
    assert_false(window_note_move(&note, 50, WINDOW_ERRORS));
    (void)written_and_read(&note, 76);
    note.function = WINDOW_ANY_RESULTS;
    note.resume.since_ms = 1;
    (void)written_and_read(&note, WINDOW_NOTE_BYTES_MAX);
}

TEST(a_move_needs_new_results_and_keeps_those_that_have_its_errors)
{
    struct window_note note = {.version = 1, .function = WINDOW_SAME_RESULTS, .results = {{1}}};
    (void)written_and_read(&note, 80);
    assert_true(window_note_move(&note, 2, WINDOW_DATA));
    assert_false(window_may_send(&note) || window_has_results(&note.before_move));
    note.results.ref[0] = 2;
    assert_true(window_note_move(&note, 3, WINDOW_ERRORS));
    note.results.ref[0] = 3;
    assert_true(window_note_move(&note, 4, WINDOW_DATA));
    note = written_and_read(&note, 96);
    assert_false(window_may_send(&note));
    assert_int_equal(note.before_move.ref[0], 2);
}

TEST(a_note_of_another_format_or_size_is_rejected)
{
    uint8_t bytes[WINDOW_NOTE_BYTES_MAX];
    struct window_note note = {.version = 1};
    assert_true(window_note_move(&note, 2, WINDOW_DATA));
    size_t size = window_note_write(&note, bytes);
    for (size_t cut = 0; cut < size; cut++) {
        assert_int_equal(window_note_read(bytes_of(bytes, cut), &note), STATUS_INVALID);
    }
    bytes[16] = WINDOW_ERRORS + 1;
    assert_int_equal(window_note_read(bytes_of(bytes, size), &note), STATUS_INVALID);
    bytes[16] = WINDOW_DATA;
    bytes[0] = 4;
    assert_int_equal(window_note_read(bytes_of(bytes, size), &note), STATUS_INVALID);
}

/* A window was prepared up to offset 3 in run 1. Its shard has records that end at 1, and at `next`. */
static struct window_span sent_again(uint32_t run, uint64_t next)
{
    const struct window_input inputs[] = {
        {.type = WINDOW_UPDATE, .note = {.version = 1, .run = run}, .limits = {100, 100, 100}},
        {.type = WINDOW_BEGIN, .pending = true, .end = {3, 0}, .note = {.version = 1, .run = 1}},
        {.type = WINDOW_RECORD, .at = {1, 0}},
        {.type = WINDOW_RECORD, .at = {next, 0}},
        {.type = WINDOW_TICK}};
    struct window window = {0};
    for (size_t i = 0; i < sizeof(inputs) / sizeof(inputs[0]); i++) {
        (void)window_step(&window, 0, &inputs[i]);
    }
    assert_int_equal(window.under_way, WINDOW_DELIVER);
    return window.sent;
}

TEST(a_window_that_may_have_lost_records_gets_other_names)
{
    assert_false(sent_again(1, 3).is_short);
    assert_int_equal(sent_again(1, 3).note.run, 1);
    assert_true(sent_again(1, 1000).is_short);
    assert_int_equal(sent_again(10001, 3).note.run, 10001);
}

static struct window_note taken_over(const struct window_note *prepared, uint32_t run)
{
    struct window window = {.newest = {.run = run, .tag = window_tag(run, 5)}};
    struct window_input begin = {.type = WINDOW_BEGIN, .pending = true, .end = {3, 0}};
    uint8_t bytes[WINDOW_NOTE_BYTES_MAX];
    size_t size = window_note_write(prepared, bytes);
    assert_int_equal(get_u32(bytes + 8), window_naming_run(prepared)); /* the run, for 1.0 */
    assert_int_equal(window_note_read(bytes_of(bytes, size), &begin.note), STATUS_OK);
    (void)window_step(&window, 0, &begin);
    return window.open.note;
}

TEST(a_prepared_window_keeps_its_tag_until_a_restore)
{
    const uint32_t run = 4092, tags[] = {0, window_tag(run, 0), window_tag(run, UINT32_MAX)};
    for (size_t i = 0; i < sizeof(tags) / sizeof(tags[0]); i++) {
        const struct window_note prepared = {.run = run, .tag = tags[i]};
        const struct window_note same = taken_over(&prepared, run);
        const struct window_note restored = taken_over(&prepared, run + 10000);
        assert_int_equal(same.tag, tags[i]);
        assert_int_equal(same.run, run);
        assert_int_equal(window_naming_run(&restored), run + 10000);
    }
}

TEST(how_far_a_window_is_holds_until_a_move_or_a_restore)
{
    struct window_note note = {.tag = window_tag(1, 7), .resume = {1000, UINT64_C(1) << 50, 2, 3}};
    const struct window_note same = taken_over(&note, 1);
    assert_memory_equal(&same.resume, &note.resume, sizeof(note.resume));
    assert_int_equal(taken_over(&note, 10001).resume.since_ms, 0);
    for (uint32_t version = 2; version < 4; version++) {
        assert_true(window_note_move(&note, version, WINDOW_DATA));
        assert_int_equal(note.resume.since_ms, 0);
        note.resume = same.resume;
        assert_int_equal(written_and_read(&note, 12 + 8 + 24).resume.part, 3);
    }
}
