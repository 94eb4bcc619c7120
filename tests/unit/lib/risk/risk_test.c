/* The verdict on a set of copies. */
#include "lib/risk/risk.h"

#include <string.h>

#include "tests/support/test.h"

/* A letter for each copy: Current, Behind, Uncertain, Halted, Offline, disk Gone, Missing. */
static struct copies copies_of(const char *states, const char *zones)
{
    static const char letters[] = "CBUHOGM";
    static const char *const names[] = {"a", "b", "c"};
    struct copies copies = {.count = (uint32_t)strlen(states)};
    for (uint32_t i = 0; i < copies.count; i++) {
        copies.state[i] = (enum copy_state)(strchr(letters, states[i]) - letters);
        copies.zone[i] = zones[i] == '?' ? NULL : names[zones[i] - 'a'];
    }
    return copies;
}

struct example {
    const char *states, *zones;
    enum risk_level level;
};

TEST(a_shard_is_judged_by_its_usable_copies)
{
    static const struct example examples[] = {
        {"CCC", "abc", RISK_NONE},           {"CCC", "abb", RISK_ZONE},
        {"CCB", "abb", RISK_DEGRADED},       {"CCM", "abc", RISK_DEGRADED},
        {"C", "a", RISK_DEGRADED},           {"UUU", "abc", RISK_DEGRADED},
        {"CUO", "abc", RISK_STOPPED},        {"UUO", "abc", RISK_STOPPED},
        {"OOG", "abc", RISK_STOPPED},        {"CUG", "abc", RISK_NEEDS_RECOVERY},
        {"HUU", "abc", RISK_NEEDS_RECOVERY}, {"OGM", "abc", RISK_NEEDS_RECOVERY},
        {"GMM", "abc", RISK_LOST},           {"", "", RISK_LOST},
    };
    for (size_t i = 0; i < sizeof(examples) / sizeof(examples[0]); i++) {
        const struct copies copies = copies_of(examples[i].states, examples[i].zones);
        if (risk_assess(&copies, 3).level != examples[i].level) {
            fail_msg("%s in %s", examples[i].states, examples[i].zones);
        }
    }
}

TEST(controllers_need_a_majority_without_any_one_zone)
{
    static const struct example examples[] = {
        {"C", "?", RISK_NONE},         {"C", "a", RISK_ZONE},         {"CC", "ab", RISK_DEGRADED},
        {"CCC", "???", RISK_NONE},     {"CCC", "a?a", RISK_ZONE},     {"CCCC", "abcc", RISK_ZONE},
        {"CCCCC", "aabbc", RISK_NONE}, {"CCO", "abc", RISK_DEGRADED}, {"COO", "abc", RISK_STOPPED},
    };
    for (size_t i = 0; i < sizeof(examples) / sizeof(examples[0]); i++) {
        const struct copies copies = copies_of(examples[i].states, examples[i].zones);
        if (risk_of_controllers(&copies).level != examples[i].level) {
            fail_msg("%s in %s", examples[i].states, examples[i].zones);
        }
    }
}

TEST(a_copy_can_be_spared_only_beside_a_current_majority)
{
    struct copies copies = copies_of("OCC", "abc");
    assert_true(risk_can_spare(&copies, 0));
    assert_false(risk_can_spare(&copies, 1));
    copies = copies_of("OCB", "abc");
    assert_false(risk_can_spare(&copies, 0));
}
