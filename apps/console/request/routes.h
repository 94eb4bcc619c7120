/* The routes of api.def, and the parameters of a request checked against them. Pure. */
#pragma once

#include "base/json_tree.h"
#include "base/split.h"

#define API_PREFIX "/api/v1"

enum api_access { API_PUBLIC, API_READ, API_CHANGE };

struct api_route {
    const char *method, *path, *parameters, *reply;
    const char *command; /* NULL: it has a handler */
    enum api_access access;
};
/* In the order of api.def. */
extern const struct api_route api_routes[];
extern const size_t api_route_count;

/* `path` is what follows API_PREFIX, still percent-encoded. NULL: there is no such route. */
const struct api_route *api_route_find(struct bytes method, struct bytes path);

enum { PARAMS_MAX = 64 };

struct param {
    const char *name;
    struct bytes text; /* zero-terminated; only record data and keys can contain a zero */
    uint64_t number;   /* of a number or a boolean */
    bool is_boolean;
    const struct node *node; /* of a list or a map; it borrows from the body */
};

struct params {
    size_t count;
    struct param list[PARAMS_MAX];
};

/* Reads the :names of a path that matches the route, and `input`: the query of a GET, or else the body.
 * Null, and an empty value in a query, count as absent. INVALID with a sentence; NO_MEMORY. */
NODISCARD enum status params_parse(const struct api_route *route, struct bytes path,
                                   struct bytes input, struct arena *arena, struct params *out,
                                   struct error *error);

/* These three give NULL for an absent parameter. */
const struct param *params_find(const struct params *params, const char *name);
const char *params_text(const struct params *params, const char *name);
const struct node *params_node(const struct params *params, const char *name);
/* An absent parameter is "". */
struct bytes params_bytes(const struct params *params, const char *name);
uint64_t params_number(const struct params *params, const char *name, uint64_t fallback);

/* Up to 18 digits and nothing else. */
bool number_parse(struct bytes text, uint64_t *out);
