/* The part of weir-sites-sim that runs planned switches. */
#pragma once

#include <stdbool.h>
#include <stdint.h>

/* A failed check ends the process. */
void switches_run_seed(uint64_t seed, bool has_trace);
/* Prints how often each outcome has happened. False: one never has. */
bool switches_report(void);
