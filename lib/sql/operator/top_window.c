/* What a top or a sort tells the task about its open window. */
#include "lib/sql/operator/top.h"

int64_t top_next(struct op *op)
{
    const struct top *top = CONTAINER_OF(op, struct top, op);
    return top->edge.is_open ? top->edge.end : TIME_NEVER;
}

int64_t top_first_end(struct op *op)
{
    return edge_first_end(&CONTAINER_OF(op, struct top, op)->edge);
}

int64_t top_reach(struct op *op, int64_t time)
{
    return edge_reach(&CONTAINER_OF(op, struct top, op)->edge, time);
}

int64_t top_start(struct op *op, int64_t time)
{
    return edge_start(&CONTAINER_OF(op, struct top, op)->edge, time);
}

int64_t top_since(struct op *op, struct progress *progress)
{
    (void)operator_holds_back(op, progress);
    return edge_since(&CONTAINER_OF(op, struct top, op)->edge);
}

unsigned top_compare(struct op *op, struct op *old)
{
    return edge_compare(&CONTAINER_OF(op, struct top, op)->edge,
                        &CONTAINER_OF(old, struct top, op)->edge);
}
