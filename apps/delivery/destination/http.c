#include "apps/delivery/destination/http.h"

#include "base/cleanup.h"
#include "lib/objects/reach.h"

enum status http_send(const struct sending *s, const struct place *place, struct progress *progress,
                      http_send_fn *request, struct error *error)
{
    const struct parcel parcel = progress_parcel(s, progress);
    struct connector *http = sink_connector(s->sink);
    enum status status = connector_prepare(http, &place->target, error);
    if (status == STATUS_OK) {
        status = request(s->sink, &place->target, &parcel, &progress->receipt, error);
        status = connector_explain(http, &place->target, status, error);
    }
    if (s->transfer->lane != NULL) {
        trial_note_response(s->transfer->lane->delivery, s->sink, false);
    }
    return status;
}

enum status http_try(const struct destination_trial *trial, http_try_fn *request,
                     struct error *error)
{
    const struct target *target = &trial->place->target;
    struct connector *http = sink_connector(trial->sink);
    if (!trial->may_write) {
        return reach_target(&trial->worker->guard, &trial->worker->process->is_stopping, target, "",
                            error);
    }
    enum status status = connector_prepare(http, target, error);
    return status == STATUS_OK
               ? connector_explain(http, target, request(http->curl, target, error), error)
               : status;
}

enum status http_try_get(CURL *curl, const struct target *target, const char *key_header,
                         bool minds_5xx, struct error *error)
{
    AUTO(exchange_release) struct exchange x = {.method = "GET", .url = target->url};
    enum status status = key_header != NULL && target->secret[0] != '\0'
                             ? exchange_header(&x, key_header, target->secret)
                             : exchange_login(&x, target);
    if (status != STATUS_OK) {
        return exchange_not_made(status, target, error);
    }
    status = exchange_run(curl, target, &x, error);
    bool is_down = minds_5xx && x.code >= 500 && x.code != 501;
    return status == STATUS_OK && (x.code == 401 || x.code == 403 || is_down)
               ? exchange_refused(&x, target, error)
               : status;
}
