#include "lib/objects/web_identity.h"

#include <pthread.h>
#include <string.h>

#include "base/cleanup.h"
#include "base/clock.h"
#include "base/minmax.h"
#include "base/text_file.h"
#include "base/trace.h"
#include "base/url.h"
#include "lib/aws/protocol.h"
#include "lib/objects/connector.h"
#include "lib/objects/document.h"
#include "lib/objects/exchange.h"

enum { REQUEST_MS = 10 * 1000, RETRY_MS = 1000, RETRY_MAX_MS = 60 * 1000 };

/* ---- the request ---- */

struct issued {
    struct store_credentials credentials;
    uint64_t expires_ms; /* on the steady clock */
};

static enum status add_field(struct buf *form, const char *before, struct bytes value)
{
    enum status status = buf_append(form, before, strlen(before));
    return status == STATUS_OK ? url_encode(value, false, form) : status;
}

static enum status write_form(const struct web_identity *identity, struct buf *form,
                              struct error *error)
{
    AUTO(text_file_free) char *token = text_file_read(identity->token_file, error);
    if (token == NULL) {
        return STATUS_IO;
    }
    if (add_field(
            form,
            "Action=AssumeRoleWithWebIdentity&Version=2011-06-15&RoleSessionName=weir&RoleArn=",
            bytes_of_string(identity->role)) != STATUS_OK ||
        add_field(form, "&WebIdentityToken=", bytes_of(token, strcspn(token, " \r\n"))) !=
            STATUS_OK) {
        return error_set(error, STATUS_NO_MEMORY, "out of memory");
    }
    return STATUS_OK;
}

/* The expiry is on the service's clock, which this machine's may differ from. */
static int64_t service_time_ms(CURL *curl)
{
    struct curl_header *date = NULL;
    time_t said_s = curl_easy_header(curl, "Date", 0, CURLH_HEADER, -1, &date) == CURLHE_OK
                        ? curl_getdate(date->value, NULL)
                        : -1;
    return said_s > 0 ? (int64_t)said_s * 1000 : (int64_t)clock_unix_ms();
}

/* Of an error only the code is shown: its message may quote the token. */
static enum status read_response(CURL *curl, const struct exchange *x, struct issued *out,
                                 struct error *error)
{
    AUTO(arena_release) struct arena arena = {.limit = ARENA_REQUEST_LIMIT};
    const struct element *root = document_parse(buf_bytes(&x->answer), &arena);
    const struct element *keys =
        element_child(element_child(root, "AssumeRoleWithWebIdentityResult"), "Credentials");
    int64_t expires_ms = 0, now_ms = service_time_ms(curl);
    if (x->code != 200) {
        return error_set(error, STATUS_DENIED, "%s returned %ld %.60s", x->url, x->code,
                         element_text(element_child(root, "Error"), "Code"));
    }
    if (!form_time(bytes_of_string(element_text(keys, "Expiration")), &expires_ms) ||
        expires_ms <= now_ms ||
        !credentials_set(&out->credentials, bytes_of_string(element_text(keys, "AccessKeyId")),
                         bytes_of_string(element_text(keys, "SecretAccessKey")),
                         bytes_of_string(element_text(keys, "SessionToken")))) {
        return error_set(error, STATUS_INVALID, "%s returned no valid credentials", x->url);
    }
    out->expires_ms = clock_steady_ms() + (uint64_t)(expires_ms - now_ms);
    return STATUS_OK;
}

static enum status assume_role(const struct web_identity *identity, const atomic_bool *stop,
                               struct issued *out, struct error *error)
{
    static const struct guard anywhere = {.count = 1}; /* the operator has written this address */
    AUTO(connector_release)
    struct connector connector = {.guard = &anywhere, .stop = stop, .ca_file = identity->ca_file};
    AUTO(buf_release) struct buf form = {0};
    AUTO(exchange_release)
    struct exchange x = {.method = "POST", .url = identity->url, .limit_ms = REQUEST_MS};
    struct target service = {.type = TARGET_HTTP, .is_given = true};
    memcpy(service.url, identity->url, sizeof(service.url));
    enum status status = write_form(identity, &form, error);
    status = status == STATUS_OK ? connector_prepare(&connector, &service, error) : status;
    x.body = buf_bytes(&form);
    status = status == STATUS_OK ? exchange_run(connector.curl, &service, &x, error) : status;
    return status == STATUS_OK ? read_response(connector.curl, &x, out, error) : status;
}

/* ---- sessions ---- */

/* One for each identity that the operator has configured. They live as long as the process. */
struct role_session {
    struct role_session *next;
    struct web_identity identity;
    struct issued issued;
    uint64_t tried_ms, renews_ms;
    bool is_renewing;
    struct error failure; /* of the last renewal */
};

static pthread_mutex_t lock = PTHREAD_MUTEX_INITIALIZER;
static pthread_cond_t renewed = PTHREAD_COND_INITIALIZER;
static struct role_session *sessions;

static struct role_session *session_of(const struct web_identity *identity)
{
    struct role_session *session = sessions;
    while (session != NULL && memcmp(&session->identity, identity, sizeof(*identity)) != 0) {
        session = session->next;
    }
    if (session == NULL && (session = calloc(1, sizeof(*session))) != NULL) {
        session->identity = *identity;
        session->next = sessions;
        sessions = session;
    }
    return session;
}

static uint64_t left_ms(const struct role_session *session)
{
    return session->issued.expires_ms - min_u64(session->issued.expires_ms, clock_steady_ms());
}

/* Releases the lock meanwhile. */
static void renew(struct role_session *session, const atomic_bool *stop)
{
    struct issued issued = {0};
    struct error failure = {.text = "those of the role have expired"};
    session->is_renewing = true;
    (void)pthread_mutex_unlock(&lock);
    enum status status = assume_role(&session->identity, stop, &issued, &failure);
    (void)pthread_mutex_lock(&lock);
    if (status == STATUS_OK) {
        session->issued = issued;
    } else if (session->failure.status == STATUS_OK) {
        trace(TRACE_WARNING, "credentials", "cannot assume %s: %s", session->identity.role,
              failure.text);
    }
    uint64_t wait_ms =
        status == STATUS_OK ? left_ms(session) / 2 : min_u64(left_ms(session) / 4, RETRY_MAX_MS);
    session->tried_ms = clock_steady_ms();
    session->renews_ms = session->tried_ms + max_u64(wait_ms, RETRY_MS);
    session->failure = failure;
    session->is_renewing = false;
    (void)pthread_cond_broadcast(&renewed);
    credentials_wipe(&issued.credentials);
}

static enum status take(struct role_session *session, const atomic_bool *stop,
                        struct store_credentials *out, struct error *error)
{
    while (session->is_renewing && left_ms(session) == 0) {
        (void)pthread_cond_wait(&renewed, &lock);
    }
    if (!session->is_renewing && clock_steady_ms() >= session->renews_ms) {
        renew(session, stop);
    }
    if (left_ms(session) == 0) {
        return error_set(error, STATUS_UNAVAILABLE, "%s", session->failure.text);
    }
    *out = session->issued.credentials;
    return STATUS_OK;
}

enum status web_identity_get(const struct web_identity *identity, const atomic_bool *stop,
                             struct store_credentials *out, struct error *error)
{
    (void)pthread_mutex_lock(&lock);
    struct role_session *session = session_of(identity);
    enum status status = session == NULL ? error_set(error, STATUS_NO_MEMORY, "out of memory")
                                         : take(session, stop, out, error);
    (void)pthread_mutex_unlock(&lock);
    return status;
}

void web_identity_note_rejection(const char *access_key)
{
    (void)pthread_mutex_lock(&lock);
    for (struct role_session *session = sessions; session != NULL; session = session->next) {
        if (strcmp(session->issued.credentials.access_key, access_key) == 0) {
            session->renews_ms = session->tried_ms + RETRY_MS;
        }
    }
    (void)pthread_mutex_unlock(&lock);
}
