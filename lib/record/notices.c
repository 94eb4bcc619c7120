#include "lib/record/notices.h"

#include "base/clauses.h"

void column_notices_merge(struct column_notices *to, const struct column_notices *from)
{
    clauses_add(to->siblings, sizeof(to->siblings), from->siblings);
    clauses_add(to->outdated, sizeof(to->outdated), from->outdated);
}
