/* A profile that signs in at an OpenID Connect provider. It holds a role's temporary credentials like
 * any access key, and beside them what is needed to renew them (docs/operating/single-sign-on.md). */
#pragma once

#include <weir/client.h>

#include "base/status.h"

/* Whether the text of a profile is that of `weirctl login`, signed in or not. */
bool login_is_in(const char *profile);

/* Renews the credentials of such a profile if they end soon, which blocks. *in_out_text is the
 * profile's text, from text_file_read(), and is replaced. OK as long as the credentials are valid.
 * Otherwise DENIED, or UNAVAILABLE if waiting may help, with a sentence that says what to do. */
NODISCARD enum status login_renew(const char *name, char **in_out_text, struct error *error);

/* Keeps a handle's credentials fresh, on a thread of its own, while a long command runs. */
struct login_keeper;
/* `name` is borrowed. NULL: no thread can be started. */
struct login_keeper *login_keeper_start(const char *name, struct weir_client *client);
/* Before the handle is closed. NULL is fine. */
void login_keeper_stop(struct login_keeper *keeper);
