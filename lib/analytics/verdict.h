/* What the newest SQL rules mean for an application that is stored under older ones. The workers' coordinator
 * reports it as the member "verdict", and the controllers show it in `upgrade check` and in health. With
 * VERDICT_SAME and VERDICT_CHANGES, the member "obstacle" names an output that may keep stale rows. */
#pragma once

enum rules_verdict {
    VERDICT_UNKNOWN, /* or it has the newest rules */
    VERDICT_SAME,    /* they change none of its results */
    VERDICT_CHANGES, /* they may correct some, and its state carries over */
    VERDICT_HELD,    /* it keeps its rules until its owner acts; the member "obstacle" says why */
};
