#include "base/formats.h"

#include "tests/support/test.h"

/* Every version that a release has written. Add rows for a new release; never remove one. */
static const struct released {
    const char *release, *format;
    uint32_t version;
} released[] = {
    {"ecd3ef3", "protocol", 1},      {"ecd3ef3", "frame", 1},       {"ecd3ef3", "batch", 1},
    {"ecd3ef3", "directory", 1},     {"ecd3ef3", "journal", 2},     {"ecd3ef3", "index", 1},
    {"ecd3ef3", "scrub", 1},         {"ecd3ef3", "damage", 1},      {"ecd3ef3", "controller", 1},
    {"ecd3ef3", "raft-log", 1},      {"ecd3ef3", "command", 2},     {"ecd3ef3", "state", 5},
    {"ecd3ef3", "backup", 1},        {"ecd3ef3", "sealed", 1},      {"557dabd", "command", 3},
    {"557dabd", "state", 6},         {"557dabd", "directory", 2},   {"bc0af23f", "command", 4},
    {"bc0af23f", "state", 7},        {"bc0af23f", "directory", 3},  {"bc0af23f", "epochs", 1},
    {"bc0af23f", "ledger", 1},       {"bc0af23f", "topic", 1},      {"2ec14c71", "command", 5},
    {"bc0af23f", "archive", 1},      {"bc0af23f", "sql-state", 1},  {"bc0af23f", "sql-tasks", 1},
    {"bc0af23f", "sql-rules", 1},    {"2ec14c71", "archive", 2},    {"2ec14c71", "escrow", 1},
    {"2ec14c71", "sql-state", 2},    {"2ec14c71", "sql-tasks", 2},  {"2ec14c71", "sql-block", 2},
    {"2ec14c71", "ciphertext", 1},   {"4891400d", "command", 6},    {"4891400d", "sql-rules", 4},
    {"4891400d", "sql-state", 3},    {"4891400d", "sql-tasks", 3},  {"4891400d", "window-note", 3},
    {"4891400d", "escrow", 2},       {"4891400d", "ledger", 2},     {"4891400d", "producers", 2},
    {"4891400d", "origin", 1},       {"4891400d", "stamps", 1},     {"4891400d", "filler", 1},
    {"4891400d", "iceberg-mark", 1}, {"4366f038", "command", 7},    {"4366f038", "sql-rules", 5},
    {"4366f038", "directory", 4},    {"4366f038", "producers", 3},  {"4366f038", "archive", 3},
    {"4366f038", "batch", 2},        {"4366f038", "index", 2},      {"38eb943d6", "command", 8},
    {"38eb943d6", "sql-rules", 8},   {"38eb943d6", "directory", 5}, {"38eb943d6", "batch", 3},
    {"38eb943d6", "producers", 4},   {"38eb943d6", "archive", 4},
};

static bool is_readable(const struct released *row)
{
    for (size_t i = 0; i < format_count; i++) {
        if (strcmp(formats[i].name, row->format) == 0) {
            return formats[i].oldest <= row->version && row->version <= formats[i].version;
        }
    }
    return false;
}

TEST(every_released_version_stays_readable)
{
    for (size_t i = 0; i < sizeof(released) / sizeof(released[0]); i++) {
        const struct released *row = &released[i];
        if (!is_readable(row)) {
            fail_msg("%s %u, of release %s, is not read", row->format, row->version, row->release);
        }
    }
}
