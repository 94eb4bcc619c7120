/* POST /_weir/reset: passes the request to `weir dev`, in whose directory this broker runs. */
#include "base/dev_reset.h"

#include <errno.h>

#include "base/json.h"
#include "base/split.h"
#include "broker/gateway/dev.h"
#include "broker/gateway/private.h"

enum { POLL_MS = 2, RESET_MS = 10 * 60 * 1000 /* it runs the user's hooks */ };

bool dev_is_reset_request(const struct gateway_request *r)
{
    return gateway_is_dev(r->gateway) && bytes_are(r->http->method, "POST") &&
           bytes_are(r->http->path, "/_weir/reset");
}

static void close_socket(struct gateway_request *r)
{
    close_fd(r->state);
}

static void respond_when_done(struct gateway_request *r)
{
    char message[DEV_RESET_MESSAGE_BYTES] = "";
    ssize_t size = recv(*(int *)r->state, message, sizeof(message) - 1, 0);
    if (size < 0 && errno == EAGAIN && gateway_now_ms(r->gateway) < r->deadline_ms) {
        gateway_wait(r, GATEWAY_NO_VERSION, POLL_MS, respond_when_done);
    } else if (strcmp(message, DEV_RESET_DONE) == 0) {
        struct json json = {0};
        json_object_begin(&json, NULL);
        json_object_end(&json);
        json_line_end(&json);
        r->content_type = "application/json";
        r->undecided = 0; /* it is public */
        gateway_respond_json(r, &json);
    } else {
        reject_for_any_client(r, 500, "InternalFailure",
                              bytes_of_string(size > 0 ? message : "weir dev did not respond."));
    }
}

void dev_reset_cluster(struct gateway_request *r)
{
    int *fd = gateway_take(r, sizeof(*fd));
    if (fd != NULL) {
        *fd = dev_reset_socket(".", false);
        r->state = fd;
        r->on_free = close_socket;
        r->deadline_ms = gateway_now_ms(r->gateway) + RESET_MS;
        respond_when_done(r);
    }
}
