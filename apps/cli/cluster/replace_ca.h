/* The steps of weirctl certificates --replace-ca, in the CA's directory `dir`. From ADD to SWITCH the new
 * CA waits in next/, and from SWITCH to REMOVE the old one is former.crt. Each step can be repeated, as
 * for a further site. For one thread. Errors are INVALID, IO or NO_MEMORY, with a sentence. */
#pragma once

#include "apps/cli/cluster/make_certificate.h"

enum ca_step { CA_STAYS, CA_ADD, CA_SWITCH, CA_REMOVE, CA_STEPS };

/* Refuses a step that is not due. The new CA of ADD is made by ca_open(). */
NODISCARD enum status ca_take_step(const char *dir, const char *name, enum ca_step *out,
                                   struct error *error);
/* As authority_open(). For ADD, *out stays NULL: nothing is issued, since the old key may be lost. */
NODISCARD enum status ca_open(const char *dir, const char *cluster, enum ca_step step,
                              struct authority **out, struct error *error);
/* The text of every ca.crt that is handed out, for text_file_free(); or NULL. */
char *ca_read_trusted(const char *dir, struct error *error);
/* What the operator does next, as a line; or "". */
const char *ca_advice(enum ca_step step);
