/* Serves the manual that the packages install beside the programs, in share/weir/manual. Like the
 * console's page, it needs no session.
 *
 * Thread: the loop's. It reads a file there, of at most a few megabytes. */
#pragma once

#include "apps/console/core/response.h"

#define MANUAL_PREFIX "/manual/"

/* Responds to a request whose path begins with MANUAL_PREFIX. `programs`: the console's directory. */
void manual_serve(struct http_request *request, const char *programs);
