#include "tests/support/in_sql.h"

#include "base/cleanup.h"
#include "tests/unit/lib/sql/task/replayed.h"

const char *in_sql(const char *sql, const char *record)
{
    return replayed(sql, record);
}

const char *discovered(const char *record, struct arena *arena)
{
    AUTO(buf_release) struct buf text = {0};
    struct sample *sample = sample_new(arena);
    sample_add(sample, bytes_of_string(record));
    sample_print(sample, bytes_of_string("E"), bytes_of_string("e"), &text);
    return (const char *)arena_copy(arena, buf_bytes(&text)).data;
}
