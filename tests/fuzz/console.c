/* What the console parses: a request's headers, path and parameters, the command or the filter that they
 * become, and a record. The input is "METHOD PATH", a header's value, the query or body, and the record,
 * one to a line. */
#include "apps/console/request/command_line.h"
#include "apps/console/request/filter.h"
#include "apps/console/request/guard.h"
#include "base/cleanup.h"
#include "lib/record/csv_write.h"
#include "tests/fuzz/fuzz.h"

static void try_headers(struct bytes method, struct bytes value, struct arena *arena)
{
    static const char *const names[] = {"host", "origin", "content-type", "cookie",
                                        "x-forwarded-for"};
    enum { COUNT = sizeof(names) / sizeof(names[0]) };
    struct http_header headers[COUNT];
    const struct http_request request = {
        .method = method, .source = "10.0.0.1", .headers = headers, .header_count = COUNT};
    struct networks proxies;
    struct network address;
    struct site site;
    struct error error;
    char source[HTTP_SOURCE_BYTES];
    for (size_t i = 0; i < COUNT; i++) {
        headers[i] = (struct http_header){bytes_of_string(names[i]), value};
    }
    if (site_parse((const char *)arena_copy(arena, value).data, &site, &error) != STATUS_OK) {
        CHECK(site_parse("http://localhost", &site, &error) == STATUS_OK);
    }
    (void)guard_host_matches(&site, &request);
    CHECK(guard_cross_site(&site, &request) != NULL || bytes_are(method, "GET"));
    CHECK(guard_cookie(&site, &request).size <= value.size);
    CHECK(networks_parse("10.0.0.0/8", &proxies, &error) == STATUS_OK);
    guard_source(&proxies, &request, source);
    CHECK(network_parse(bytes_of_string(source), &address));
}

/* Whatever precedes "--" is a word of the route's command or an option that the route declares. */
static void try_command(const struct api_route *route, const struct params *params,
                        struct arena *arena)
{
    struct command_line line;
    struct error error;
    if (command_line_build(route->command, params, arena, &line, &error) != STATUS_OK) {
        return;
    }
    for (size_t i = 0; i < line.options.count; i++) {
        const char *word = line.options.list[i];
        CHECK(strstr(route->command, word) != NULL ||
              (strncmp(word, "--", 2) == 0 && memmem(route->parameters, strlen(route->parameters),
                                                     word + 2, strcspn(word + 2, "-=")) != NULL));
    }
}

static void try_filter(const struct params *params, struct bytes data, struct arena *arena)
{
    AUTO(record_filter_release) struct record_filter filter = {0};
    AUTO(buf_release) struct buf cell = {0};
    struct error error;
    if (record_filter_open(&filter, params, arena, &error) == STATUS_OK) {
        CHECK(record_search_test(&filter.search, data) == STATUS_OK ||
              !record_filter_is_empty(&filter));
    }
    CHECK(csv_write_cell(data, ",", &cell) == STATUS_OK && memchr("=+-@", cell.data[1], 4) == NULL);
}

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size)
{
    AUTO(arena_release) struct arena arena = {0};
    struct bytes rest = bytes_of(data, size);
    struct bytes method = bytes_split(&rest, ' '), path = bytes_split(&rest, '\n');
    struct bytes header = bytes_split(&rest, '\n'), input = bytes_split(&rest, '\n');
    const struct api_route *route = api_route_find(method, path);
    struct params params;
    struct error error = {0};
    try_headers(method, header, &arena);
    if (route == NULL) {
        return 0;
    }
    if (params_parse(route, path, input, &arena, &params, &error) != STATUS_OK) {
        CHECK(error.text[0] != '\0');
    } else if (route->command != NULL) {
        try_command(route, &params, &arena);
    } else {
        try_filter(&params, rest, &arena);
    }
    return 0;
}
