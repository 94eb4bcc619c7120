/* Which team a resource belongs to. */
#include "lib/team/team.h"

#include "tests/support/test.h"

#define TEXT(text) ((char[]){text})
#define TAG(k, v)  (&(Weir__Tag){.key = TEXT(k), .value = TEXT(v)})
#define PREFIX(text)                        \
    .n_prefixes = 1, .prefixes = (char *[]) \
    {                                       \
        TEXT(text)                          \
    }
#define TAGGED(k, v)                     \
    .n_tags = 1, .tags = (Weir__Tag *[]) \
    {                                    \
        TAG(k, v)                        \
    }

static Weir__Team *teams[] = {
    &(Weir__Team){.name = TEXT("ads"), PREFIX("ads-"), TAGGED("team", "ads"), .stored_bytes = 1},
    &(Weir__Team){.name = TEXT("bids"), PREFIX("ads-bids-"), TAGGED("unit", "bids")},
    &(Weir__Team){.name = TEXT("rest"), PREFIX("")},
};
static const Weir__ClusterSettings with_rest = {.teams = teams, .n_teams = 3};
static const Weir__ClusterSettings without_rest = {.teams = teams, .n_teams = 2};

TEST(the_longest_prefix_decides_whatever_the_tags_say)
{
    Weir__Tag *tags[] = {TAG("unit", "bids")};
    assert_ptr_equal(team_of(&with_rest, "ads-clicks", tags, 1), teams[0]);
    assert_ptr_equal(team_of(&with_rest, "ads-bids-won", NULL, 0), teams[1]);
    assert_null(team_of(&without_rest, "Ads-clicks", NULL, 0));
}

TEST(tags_choose_the_first_team_by_name_and_only_their_keys_ignore_case)
{
    Weir__Tag *tags[] = {TAG("UNIT", "bids"), TAG("team", "Ads"), TAG("team", "ads")};
    assert_ptr_equal(team_of(&with_rest, "x", tags, 2), teams[1]);
    assert_ptr_equal(team_of(&with_rest, "x", tags, 3), teams[0]);
    assert_ptr_equal(team_of(&with_rest, "x", tags + 1, 1), teams[2]);
}

TEST(a_firehose_streams_stream_goes_by_its_owner)
{
    Weir__StreamAttributes attributes = {TAGGED("unit", "bids")};
    assert_ptr_equal(team_of_stream(&with_rest, "firehose.ads-logs", &attributes), teams[1]);
    attributes.for_firehose = true;
    assert_ptr_equal(team_of_stream(&with_rest, "firehose.ads-logs", &attributes), teams[0]);
    assert_ptr_equal(team_of_stream(&with_rest, "firehose.logs", &attributes), teams[2]);
    attributes.owner_tags = attributes.tags;
    attributes.n_owner_tags = 1;
    assert_ptr_equal(team_of_stream(&with_rest, "firehose.logs", &attributes), teams[1]);
}

TEST(only_streams_that_users_cannot_write_have_no_team)
{
    const Weir__StreamAttributes none = {0};
    assert_null(team_of_stream(&with_rest, "_weir_ledger@1", &none));
    assert_null(team_of_stream(&with_rest, "_weir_topics@2", &none));
    assert_null(team_of_stream(&with_rest, "_weir_sql_state_app", &none));
    assert_ptr_equal(team_of_stream(&with_rest, "_weir_mine", &none), teams[2]);
}

TEST(topics_get_their_teams_stream_only_for_a_quota_of_stored_bytes)
{
    assert_string_equal(team_of_topic_stream(&with_rest, &(Weir__TopicRow){.name = TEXT("ads-a")}),
                        "ads");
    assert_string_equal(team_of_topic_stream(&with_rest, &(Weir__TopicRow){.name = TEXT("news")}),
                        "");
}
