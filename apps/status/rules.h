/* What the rules of judge.h share. */
#pragma once

#include "apps/status/judge.h"

enum severity { WARNING, PROBLEM, OUTAGE };

/* As in struct judge_finding. `command` may be NULL; if it ends with a space, the name is appended. */
struct about {
    const char *code, *kind, *name, *command;
};
/* CODE(broker_down) is "broker_down", and compiles only if codes.def has it. */
#define HEALTH_AREA(title)
#define HEALTH_CODE(name, cause, way_out) extern const char health_code_##name[];
#include "apps/status/codes.def"
#undef HEALTH_CODE
#define CODE(name) health_code_##name

#define ABOUT(...) (&(const struct about){.code = __VA_ARGS__})

#define RENEW_CERTIFICATE "renew it with weirctl certificates; processes reload it automatically"
#define CORRECT_FILE      "correct that file, and do not restart the process before"
#define RAISE_DESCRIPTORS \
    "raise its limit on open files (LimitNOFILE, ulimit -n), or close idle clients"
#define CHECK_NETWORK \
    "check the network between the brokers: advertised-host, firewalls in both directions, and the MTU"

void judge_add(struct judge *judge, const struct about *about, enum severity severity,
               const char *todo, const char *format, ...) __attribute__((format(printf, 5, 6)));

bool judge_has(const struct judge *judge, const char *code, const char *name);
/* "broker" or "controller", by the name of a process. */
const char *judge_kind_of(const char *process);

enum { DURATION_BYTES = 32 };

/* "13 s", "5 minutes", "9 days": in the largest unit of which there are two. */
void judge_duration(uint64_t ms, char out[DURATION_BYTES]);
