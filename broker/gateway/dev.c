/* Gives unsigned and presigned requests the form of signed ones, so that no later step knows of them. */
#include "broker/gateway/dev.h"

#include <ctype.h>

#include "base/check.h"
#include "base/date.h"
#include "base/dev_cluster.h"
#include "base/hex.h"
#include "base/random.h"
#include "broker/gateway/private.h"

bool gateway_is_dev(const struct gateway *g)
{
    return is_dev_cluster(route_cluster(g->options.route));
}

const char *gateway_owner(const struct gateway_request *r)
{
    return gateway_is_dev(r->gateway) ? NULL : gateway_account(r->gateway);
}

bool gateway_is_owner(const struct gateway_request *r, struct bytes account)
{
    const char *owner = gateway_owner(r);
    return owner == NULL || bytes_equal(account, bytes_of_string(owner));
}

void gateway_pass_on(struct gateway *g,
                     void (*pass_on)(void *context, struct http_request *request), void *context)
{
    CHECK(gateway_is_dev(g));
    g->pass_on = pass_on;
    g->pass_on_context = context;
}

/* ---- the service of a request ---- */

/* How their X-Amz-Target or path begins, and the Version in their forms. An Action without a Version
 * belongs to the first service that has it. */
static const struct {
    const char *scope, *start, *version;
} marks[] = {
    {"sqs", "AmazonSQS.", "2012-11-05"},
    {"sns", NULL, "2010-03-31"},
    {"sts", NULL, "2011-06-15"},
    {"iam", NULL, "2010-05-08"},
    {"monitoring", "GraniteServiceVersion", "2010-08-01"},
    {"monitoring", "/service/GraniteServiceVersion", NULL},
    {"kinesis", "Kinesis_", NULL},
    {"kinesisanalytics", "KinesisAnalytics_", NULL},
    {"dynamodb", "DynamoDB", NULL},
    {"firehose", "Firehose_", NULL},
    {"kms", "TrentService.", NULL},
    {"lambda", "/2015-03-31/", NULL},
};

static struct form form_of(struct gateway_request *r, struct bytes text)
{
    struct form form;
    return form_parse(text, &r->arena, &form) == STATUS_OK ? form : (struct form){0};
}

static bool is_form_for(struct gateway *g, const struct form *form, size_t mark)
{
    struct bytes version = form_get(form, "Version");
    const struct service_entry *entry = entry_find(g, bytes_of_string(marks[mark].scope));
    return version.size > 0 ? bytes_equal(version, bytes_of_string(marks[mark].version))
                            : entry != NULL && entry_operation(entry, form_get(form, "Action")) !=
                                                   GATEWAY_NO_OPERATION;
}

/* Empty: none of ours. */
static struct bytes unsigned_service(struct gateway_request *r, const struct form *query)
{
    struct bytes target = gateway_header(r, "x-amz-target");
    bool is_form = bytes_equal(r->http->method, bytes_of_string("POST")) && target.size == 0 &&
                   r->http->body.size > 0 && r->http->body.size <= http_limits_default.body_max &&
                   starts_with(gateway_header(r, "content-type"), "application/x-www-form");
    const struct form form = is_form ? form_of(r, r->http->body) : *query;
    for (size_t i = 0; i < sizeof(marks) / sizeof(*marks); i++) {
        if ((marks[i].start != NULL &&
             starts_with(target.size > 0 ? target : r->http->path, marks[i].start)) ||
            (marks[i].version != NULL && is_form_for(r->gateway, &form, i))) {
            return bytes_of_string(marks[i].scope);
        }
    }
    return (struct bytes){0};
}

/* The request's own, or one that says the same as its query, or one for the user `dev`. */
static struct bytes authorization_of(struct gateway_request *r, const struct form *query)
{
    if (sigv4_service(gateway_header(r, "authorization")).size > 0) {
        return gateway_header(r, "authorization");
    }
    struct bytes credential = form_get(query, "X-Amz-Credential");
    if (credential.size == 0) {
        struct bytes service = unsigned_service(r, query);
        credential = arena_format(&r->arena, "unsigned/19700101/%s/%.*s/aws4_request",
                                  gateway_region(r->gateway), PRINT_BYTES(service));
    }
    uint8_t noise[SIGV4_SIGNATURE_BYTES]; /* signatures tell the attempts of a put apart */
    char signature[2 * sizeof(noise) + 1];
    random_fill(noise, sizeof(noise));
    hex_write(noise, sizeof(noise), signature);
    return arena_format(&r->arena,
                        "AWS4-HMAC-SHA256 Credential=%.*s, SignedHeaders=host, Signature=%s",
                        PRINT_BYTES(credential), signature);
}

/* ---- rewriting: r->arena remembers a failure ---- */

static void set_header(struct gateway_request *r, const char *name, struct bytes value)
{
    struct http_request *http = r->http;
    const struct http_header *old = http_header_find(http, name, NULL);
    struct http_header *all = arena_take(&r->arena, (http->header_count + 1) * sizeof(*all));
    if (all == NULL || value.size == 0) {
        return;
    }
    for (uint32_t i = 0; i < http->header_count; i++) {
        all[i] = http->headers[i];
    }
    all[old != NULL ? (size_t)(old - http->headers) : http->header_count++] =
        (struct http_header){bytes_of_string(name), value};
    http->headers = all;
}

static void add_date(struct gateway_request *r)
{
    if (gateway_header(r, "x-amz-date").size == 0 && gateway_header(r, "date").size == 0) {
        char date[DATE_ISO_BYTES];
        date_write(date, sizeof(date), DATE_ISO_BASIC, gateway_wall_ms(r->gateway));
        set_header(r, "x-amz-date", arena_copy(&r->arena, bytes_of_string(date)));
    }
}

/* In a field such as RoleArn or PolicyArn. Documents keep their accounts. */
static void use_own_account(const struct gateway_request *r, uint8_t *field, size_t size)
{
    static const char before[] = "Arn=arn%3Aaws%3Aiam%3A%3A";
    enum { BEFORE = sizeof(before) - 1, DIGITS = 12 };
    uint8_t *at = memmem(field, size, before, BEFORE);
    size_t digits = 0;
    while (at != NULL && at + BEFORE + digits < field + size && isdigit(at[BEFORE + digits])) {
        digits++;
    }
    if (digits == DIGITS) {
        memcpy(at + BEFORE, gateway_account(r->gateway), DIGITS);
    }
}

/* Without the fields of a signature. */
static struct bytes plain_form(struct gateway_request *r, struct bytes form)
{
    uint8_t *plain = arena_take_bytes(&r->arena, form.size + 1);
    size_t size = 0;
    for (size_t at = 0; plain != NULL && at < form.size;) {
        const uint8_t *start = form.data + at, *end = memchr(start, '&', form.size - at);
        struct bytes field = bytes_of(start, end == NULL ? form.size - at : (size_t)(end - start));
        if (!starts_with(field, "X-Amz-")) {
            memcpy(plain + size, field.data, field.size);
            if (r->entry->signing == SIGNING_SERVICES) {
                use_own_account(r, plain + size, field.size);
            }
            size += field.size;
            plain[size++] = '&';
        }
        at += field.size + 1;
    }
    return bytes_of(plain, size > 0 ? size - 1 : 0);
}

static void rewrite(struct gateway_request *r, struct bytes authorization, const struct form *query)
{
    set_header(r, "authorization", authorization);
    set_header(r, "x-amz-security-token", form_get(query, "X-Amz-Security-Token"));
    set_header(r, "x-amz-target", form_get(query, "X-Amz-Target"));
    add_date(r);
    r->http->query = plain_form(r, r->http->query);
    if (r->entry->signing == SIGNING_SERVICES && gateway_header(r, "x-amz-target").size == 0) {
        r->http->body = plain_form(r, r->http->body);
    }
}

/* ---- the steps ---- */

/* Of Lambda, Weir has only the event source mappings. */
static bool is_about_functions(const struct gateway_request *r, struct bytes service)
{
    return bytes_equal(service, bytes_of_string("lambda")) &&
           !has_text(r->http->path, "event-source-mapping");
}

bool dev_prepare(struct gateway_request *r)
{
    struct gateway *g = r->gateway;
    if (dev_is_foreign_page(r)) {
        reject_for_any_client(
            r, 400, "AccessDeniedException",
            bytes_of_string("weir dev accepts browser requests only from pages on localhost."));
        return false;
    }
    const struct form query = form_of(r, r->http->query);
    struct bytes authorization = authorization_of(r, &query);
    struct bytes service = service_called(r, sigv4_service(authorization));
    struct service_entry *entry = entry_find(g, service);
    if (g->pass_on != NULL && (entry == NULL || is_about_functions(r, service))) {
        struct http_request *http = r->http;
        r->http = NULL;
        g->pass_on(g->pass_on_context, http);
        return false;
    }
    if (entry == NULL) {
        reject_unserved(r, service);
        return false;
    }
    if (r->http->body.size > http_limits_default.body_max) { /* only others may get more */
        reject_for_any_client(r, 413, "RequestEntityTooLarge",
                              bytes_of_string("The request's body is too large."));
        return false;
    }
    r->entry = entry;
    r->service_state = entry->state;
    rewrite(r, authorization, &query);
    if (r->arena.failed) {
        gateway_reject_status(r, STATUS_NO_MEMORY, NULL);
        return false;
    }
    return true;
}
