#include "broker/queue/catalog/catalog.h"

#include <stdio.h>

#include "base/rng.h"
#include "tests/support/test.h"

enum { LEDGER = 7 };

static struct catalog *catalog;
static uint64_t version;
static char heard[256];

static void on_change(struct catalog_listener *listener, const Weir__QueueRow *before,
                      const Weir__QueueRow *after)
{
    (void)listener;
    (void)snprintf(heard + strlen(heard), sizeof(heard) - strlen(heard), "%s>%s ",
                   before == NULL ? "" : before->name, after == NULL ? "" : after->name);
}

static int set_up(void **state)
{
    static struct catalog_listener listener = {.on_change = on_change};
    (void)state;
    catalog = catalog_new();
    catalog_listen(catalog, &listener);
    heard[0] = '\0';
    version = 0;
    return 0;
}

static int tear_down(void **state)
{
    (void)state;
    catalog_free(catalog);
    return 0;
}

/* A page with one row, whose part has its id plus 100. Without a name it is deleted. */
struct page {
    uint64_t id, row_version, topic;
    char name[16], policy[16], dead[16];
    bool has_drop, is_full, has_more, lacks_layout;
};

static enum status try_page(struct page page)
{
    Weir__QueuePart part = WEIR__QUEUE_PART__INIT, *parts = &part;
    Weir__QueueLayout layout = WEIR__QUEUE_LAYOUT__INIT, *layouts = &layout;
    Weir__QueueSettings settings = WEIR__QUEUE_SETTINGS__INIT;
    Weir__QueueRow row = WEIR__QUEUE_ROW__INIT, *rows = &row;
    Weir__QueueRows reply = WEIR__QUEUE_ROWS__INIT;
    part.id = page.id + 100;
    part.ledger = LEDGER;
    layout.parts = row.dropped = &parts;
    layout.n_parts = reply.n_rows = 1;
    settings.policy = page.policy;
    settings.dead_letter_queue = page.dead;
    reply.version = ++version;
    reply.newest = version + page.has_more;
    reply.full = page.is_full;
    reply.rows = &rows;
    row.id = page.id;
    row.topic = page.topic;
    row.version = page.row_version != 0 ? page.row_version : version;
    row.name = page.name;
    row.deleted = page.name[0] == '\0';
    row.settings = row.deleted ? NULL : &settings;
    row.layouts = &layouts;
    row.n_layouts = !row.deleted && !page.lacks_layout;
    row.n_dropped = page.has_drop;
    return catalog_apply(catalog, &reply);
}

#define APPLY(...) assert_int_equal(try_page((struct page){__VA_ARGS__}), STATUS_OK)

static void count_part(void *count, const struct catalog_part *part)
{
    assert_true(part->is_dropped);
    ++*(int *)count;
}

static int pending(uint64_t ledger)
{
    int count = 0;
    catalog_each_pending(catalog, ledger, count_part, &count);
    return count;
}

TEST_IN(set_up, tear_down, a_deleted_queue_leaves_only_the_order_to_drop_its_part)
{
    struct catalog_part part;
    APPLY(.id = 1, .name = "a");
    assert_true(catalog_part(catalog, 101, &part));
    assert_ptr_equal(part.row, catalog_find(catalog, bytes_of_string("a")));
    assert_null(catalog_find(catalog, bytes_of("a\0b", 3)));
    assert_int_equal(pending(0), 0);

    APPLY(.id = 1, .has_drop = true);
    assert_null(catalog_get(catalog, 1));
    assert_true(catalog_part(catalog, 101, &part) && part.is_dropped && part.queue == 1);
    assert_int_equal(pending(LEDGER), 1);
    assert_int_equal(pending(LEDGER + 1), 0);

    APPLY(.id = 1);
    assert_false(catalog_part(catalog, 101, &part));
    assert_string_equal(heard, ">a a> ");
}

TEST_IN(set_up, tear_down, a_name_may_be_used_again_before_its_deletion_arrives)
{
    APPLY(.id = 1, .name = "a");
    APPLY(.id = 2, .name = "a");
    APPLY(.id = 1);
    assert_int_equal(catalog_find(catalog, bytes_of_string("a"))->id, 2);
    assert_string_equal(heard, ">a a> >a ");
}

TEST_IN(set_up, tear_down, a_reload_serves_the_old_rows_until_its_last_page)
{
    APPLY(.id = 1, .name = "a", .has_more = true);
    assert_false(catalog_is_loaded(catalog));
    APPLY(.id = 2, .name = "b");
    APPLY(.id = 1, .name = "a", .row_version = 1, .is_full = true, .has_more = true);
    assert_non_null(catalog_get(catalog, 2));
    assert_int_equal(catalog_version(catalog), 2);
    APPLY(.id = 3, .name = "c");
    assert_string_equal(heard, ">a >b >c b> ");
    assert_int_equal(catalog_version(catalog), 4);
    assert_int_equal(pending(0), 0); /* a missing row is no order to drop */
}

TEST_IN(set_up, tear_down, equal_settings_are_held_once)
{
    APPLY(.id = 1, .name = "a", .policy = "{}");
    APPLY(.id = 2, .name = "b", .policy = "{}");
    assert_ptr_equal(catalog_get(catalog, 1)->settings, catalog_get(catalog, 2)->settings);
    APPLY(.id = 1, .name = "a", .policy = "{ }");
    assert_string_equal(catalog_get(catalog, 1)->settings->policy, "{ }");
    assert_string_equal(catalog_get(catalog, 2)->settings->policy, "{}");
}

TEST_IN(set_up, tear_down, a_row_without_a_layout_is_rejected)
{
    assert_int_equal(try_page((struct page){.id = 1, .name = "a", .lacks_layout = true}),
                     STATUS_INVALID);
    assert_int_equal(catalog_count(catalog), 0);
}

TEST_IN(set_up, tear_down, names_stay_in_order_through_random_changes)
{
    enum { QUEUES = 2000 };
    bool exists[QUEUES] = {0};
    struct rng rng;
    rng_init(&rng, 1);
    for (int i = 0; i < 10 * QUEUES; i++) {
        struct page page = {.id = rng_below(&rng, QUEUES)};
        exists[page.id] = !rng_once_in(&rng, 3);
        if (exists[page.id]) {
            (void)snprintf(page.name, sizeof(page.name), "%04u", (unsigned)page.id);
        }
        assert_int_equal(try_page(page), STATUS_OK);
    }
    const Weir__QueueRow *row = catalog_seek(catalog, (struct bytes){0});
    for (uint64_t id = 0; id < QUEUES; id++) {
        assert_ptr_equal(catalog_get(catalog, id), exists[id] ? row : NULL);
        row = exists[id] ? catalog_next(catalog, row) : row;
    }
    assert_null(row);
}

TEST_IN(set_up, tear_down, it_is_behind_only_when_one_version_stays_missing)
{
    uint64_t now_ms = 0;
    assert_true(catalog_is_behind(catalog, now_ms));
    for (; now_ms < 2000; now_ms += 100) {
        APPLY(.id = 1, .name = "a");
        catalog_on_peer_version(catalog, version + 2, now_ms);
        assert_false(catalog_is_behind(catalog, now_ms));
    }
    assert_true(catalog_is_behind(catalog, now_ms + 500));
    assert_false(catalog_is_behind(catalog, now_ms + 6000));
}

static void apply_topic(uint64_t id, uint64_t entrance, uint64_t deleted_ms)
{
    char name[] = "t";
    Weir__TopicSettings settings = WEIR__TOPIC_SETTINGS__INIT;
    Weir__TopicPlace place = WEIR__TOPIC_PLACE__INIT, *places = &place;
    Weir__TopicRow row = WEIR__TOPIC_ROW__INIT, *rows = &row;
    Weir__QueueRows reply = WEIR__QUEUE_ROWS__INIT;
    row.id = id;
    row.name = name;
    row.entrance = entrance;
    row.deleted_ms = deleted_ms;
    row.settings = &settings;
    row.places = &places;
    reply.topics = &rows;
    reply.n_topics = row.n_places = 1;
    assert_int_equal(catalog_apply(catalog, &reply), STATUS_OK);
}

TEST_IN(set_up, tear_down, a_deleted_fifo_topic_stays_as_long_as_its_hidden_entrance)
{
    APPLY(.id = 9, .name = "entrance", .topic = 1);
    assert_null(catalog_seek(catalog, (struct bytes){0}));
    apply_topic(1, 9, 0);
    apply_topic(1, 9, 1000);
    assert_null(catalog_topic_find(catalog, bytes_of_string("t")));
    apply_topic(2, 0, 0);
    assert_non_null(catalog_topic_get(catalog, 1));
    APPLY(.id = 9);
    assert_null(catalog_topic_get(catalog, 1));
    assert_int_equal(catalog_topic_find(catalog, bytes_of_string("t"))->id, 2);
    apply_topic(2, 0, 1000);
    assert_null(catalog_topic_get(catalog, 2));
}

static const char *sources_of(const char *dead, const char *from)
{
    static char text[64];
    text[0] = '\0';
    for (const Weir__QueueRow *row = catalog_seek_source(catalog, dead, bytes_of_string(from));
         row != NULL; row = catalog_next_source(catalog, row)) {
        (void)snprintf(text + strlen(text), sizeof(text) - strlen(text), "%s ", row->name);
    }
    return text;
}

TEST_IN(set_up, tear_down, the_index_of_sources_follows_changes)
{
    APPLY(.id = 1, .name = "c", .dead = "dead");
    APPLY(.id = 2, .name = "b", .dead = "dead-2");
    APPLY(.id = 3, .name = "a", .dead = "dead");
    assert_string_equal(sources_of("dead", ""), "a c ");
    assert_string_equal(sources_of("dead", "c"), "c ");
    assert_string_equal(sources_of("dea", ""), "");

    APPLY(.id = 2, .name = "b", .dead = "dead");
    APPLY(.id = 1, .has_drop = true);
    APPLY(.id = 4, .name = "a");
    assert_string_equal(sources_of("dead", ""), "b ");
    assert_string_equal(sources_of("dead-2", ""), "");
}
