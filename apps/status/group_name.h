/* The name of a Kafka group is any text that a client has chosen. Pure. */
#pragma once

#include <stdbool.h>

enum { GROUP_LABEL_BYTES = 129, GROUP_OPERAND_BYTES = 280 };

/* For a sentence: with "..." for the end of a long one. */
void group_label(const char *name, char out[GROUP_LABEL_BYTES]);

/* For a command that a person copies into a shell, after its options: quoted if needed, and "GROUP"
 * if it cannot be typed. */
void group_operand(const char *name, char out[GROUP_OPERAND_BYTES]);
