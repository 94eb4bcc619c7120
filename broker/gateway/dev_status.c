/* The paths at which scripts ask an emulator whether it is ready. */
#include "base/cleanup.h"
#include "base/dev_cluster.h"
#include "base/json.h"
#include "base/text_file.h"
#include "broker/gateway/dev.h"
#include "broker/gateway/private.h"

static bool is_path(const struct gateway_request *r, const char *path)
{
    return bytes_equal(r->http->path, bytes_of_string(path));
}

static bool is_about_hooks(const struct gateway_request *r)
{
    return is_path(r, "/_localstack/init") || is_path(r, "/_localstack/init/ready");
}

bool dev_is_status_request(const struct gateway_request *r)
{
    if (!gateway_is_dev(r->gateway) ||
        !(starts_with(r->http->method, "GET") || starts_with(r->http->method, "HEAD"))) {
        return false;
    }
    /* The short paths could also be a bucket's. */
    bool is_plain = sigv4_service(gateway_header(r, "authorization")).size == 0 &&
                    (r->http->query.size == 0 || starts_with(r->http->query, "reload"));
    return is_about_hooks(r) || is_path(r, "/_localstack/health") ||
           is_path(r, "/_localstack/info") ||
           (is_plain && (is_path(r, "/health") || is_path(r, "/healthcheck") ||
                         (is_path(r, "/") && r->gateway->pass_on == NULL)));
}

static void write_services(struct gateway *g, struct json *json)
{
    json_object_begin(json, "services");
    FOR_EACH_OPEN_SERVICE(g)
    {
        json_string(json, entry->service->name, "running");
    }
    if (g->pass_on != NULL) {
        json_string(json, "s3", "running");
    }
    json_object_end(json);
}

static void write_hooks(const struct gateway_request *r, struct json *json)
{
    AUTO(text_file_free) char *scripts = text_file_read(DEV_HOOKS_FILE, &(struct error){0});
    if (is_path(r, "/_localstack/init")) {
        json_object_begin(json, "completed");
        json_bool(json, "BOOT", true);
        json_bool(json, "START", true);
        json_bool(json, "READY", scripts != NULL);
        json_bool(json, "SHUTDOWN", false);
        json_object_end(json);
    } else {
        json_bool(json, "completed", scripts != NULL);
    }
    json_raw(json, "scripts", bytes_of_string(scripts != NULL ? scripts : "[]"));
}

void dev_respond_status(struct gateway_request *r)
{
    struct json json = {0};
    json_object_begin(&json, NULL);
    if (is_about_hooks(r)) {
        write_hooks(r, &json);
    } else if (is_path(r, "/_localstack/info")) {
        json_string(&json, "version", WEIR_VERSION);
        json_string(&json, "edition", "weir");
        json_bool(&json, "is_license_activated", false);
    } else {
        write_services(r->gateway, &json);
    }
    json_object_end(&json);
    json_line_end(&json);
    r->content_type = "application/json";
    r->undecided = 0; /* it is public */
    gateway_respond_json(r, &json);
}
