/* What a definition of the kind `target` says: where objects go, and with which credentials. Any
 * thread; nothing changes after target_parse(). */
#pragma once

#include "base/json.h"
#include "lib/delivery/spec/destinations.def"

#define TARGET_KIND "target"
#define TARGET_OWN_KIND \
    "delivery-target" /* of a delivery of its name: not made by an administrator */
#define TARGET_SECRET      "secret-key"       /* a secret of the definition: of the access key */
#define TARGET_DEV_CATALOG "weir-dev-iceberg" /* of `weir dev`, for catalogs without a target */

enum {
    TARGET_PATH_BYTES = 1025,
    TARGET_REGION_BYTES = 65,
    TARGET_KEY_BYTES = 129,
    TARGET_SECRET_BYTES = 1025,
    TARGET_TOKEN_PARTS = 8, /* controllers keep secrets of 1 KiB; a session token takes several */
    TARGET_TOKEN_PART_BYTES = 1024,
    TARGET_TOKEN_BYTES = TARGET_TOKEN_PARTS * TARGET_TOKEN_PART_BYTES + 1,
    TARGET_ROLE_BYTES = 129,
    TARGET_AUTHORITY_BYTES = 16 * 1024,
    TARGET_CONNECTIONS_DEFAULT = 8,
    TARGET_CONNECTIONS_MAX = 1000,
};

enum target_type {
#define X(NAME, word, value, help) TARGET_##NAME,
    DESTINATIONS(X)
#undef X
        TARGET_TYPES
};

/* How requests to a REST catalog are authenticated. */
enum target_auth {
    TARGET_AUTH_NONE,
    TARGET_AUTH_BEARER, /* `session_token` is the token */
    TARGET_AUTH_OAUTH2, /* client credentials: `access_key` is the ID, `secret` the secret */
    TARGET_AUTH_SIGV4,  /* `role` names the store whose region and keys sign */
};

/* The server-side encryption that a store is asked for. */
enum target_sse { TARGET_SSE_NONE, TARGET_SSE_S3, TARGET_SSE_KMS, TARGET_SSE_KMS_DUAL };

struct target {
    enum target_type type;
    char path[TARGET_PATH_BYTES]; /* of a folder */
    char url[TARGET_PATH_BYTES]; /* of a store: https://host:port; of an endpoint, with a path; of a
                                   * database: postgresql://host:port/database */
    char region[TARGET_REGION_BYTES];
    bool path_style;                   /* the bucket stands in the path, not in the host's name */
    char access_key[TARGET_KEY_BYTES]; /* of others than stores: the user's name */
    char
        role[TARGET_ROLE_BYTES]; /* of a search service: the store whose region and keys sign; "" */
    char authority[TARGET_AUTHORITY_BYTES]; /* PEM; "": the system's */
    bool worker_credentials; /* of a store: in place of keys, as in lib/objects/credentials.h */
    /* Patterns of the names in AWS's calls that it stands for (match.h); "": none. */
    char roles[TARGET_PATH_BYTES], buckets[TARGET_PATH_BYTES], functions[TARGET_PATH_BYTES];
    /* Of a store: the only other servers that get its credentials (sharing.h); "": it has no such list. */
    char share_with[TARGET_PATH_BYTES];
    enum target_sse sse;                 /* of a store */
    char sse_kms_key[TARGET_PATH_BYTES]; /* "": the store's default key */
    uint64_t max_connections;            /* of each worker to a database; 0: the default */
    /* Of a REST catalog, whose `url` ends before /v1. */
    char store[TARGET_ROLE_BYTES];     /* the S3 or directory target that has the tables' files */
    char warehouse[TARGET_PATH_BYTES]; /* "": the catalog's default */
    char location[TARGET_PATH_BYTES];  /* new tables are below it; "": the catalog decides */
    enum target_auth auth;
    char oauth_url[TARGET_PATH_BYTES];      /* "": the catalog's /v1/oauth/tokens */
    char oauth_scope[TARGET_PATH_BYTES];    /* "": catalog */
    char signing_name[TARGET_REGION_BYTES]; /* the service in SigV4's scope, such as glue */
    bool rejects_unknown_ids; /* of a registry: else a record whose schema it lacks waits */
    /* Not in the body. */
    struct target_grant {
        char name[TARGET_ROLE_BYTES], url[TARGET_PATH_BYTES];
    } grant; /* the store whose worker credentials sign; no name: the keys here do */
    bool
        is_given; /* by an administrator: then its address may be one of this machine or its link */
    char secret[TARGET_SECRET_BYTES], session_token[TARGET_TOKEN_BYTES];
};

struct spec;

/* What a destination can do, and what its definitions must satisfy. Code outside a destination asks
 * these, and does not compare types. */
struct target_traits {
    bool has_objects; /* it keeps objects under their names; all others take records */
    bool is_local;    /* those objects are files below `path` */
    bool has_buckets; /* they are in an S3 store, whose keys can also sign for other targets */
    bool is_database; /* it speaks PostgreSQL's protocol */
    bool is_catalog;  /* it names tables whose files are elsewhere: REST at `url`, or `path` */
    bool is_function; /* it can be invoked, and can transform records */
    bool has_streams; /* a delivery names one with `into`, and records keep their partition keys */
    bool has_schemas; /* it is a registry, which is read and takes no records */
    bool needs_table; /* a delivery must name a table or an index */
    bool manages_table;    /* workers create and alter the table, and replace its rows by keys */
    bool stages_in_backup; /* it loads files from the backup's store, and gets that store's keys */
    bool takes_api_keys; /* requests carry SigV4 if it has a region, or a secret alone as ApiKey */
    /* Each record becomes a message of this cluster's queue or topic, whose name is `url`. */
    enum { TARGET_NO_MESSAGES, TARGET_SENDS_MESSAGES, TARGET_PUBLISHES_MESSAGES } messages;
    /* Whether inferred columns are sure to get a further one when a new field has its first value. */
    enum {
        TARGET_ADDS_NO_COLUMNS,
        TARGET_ADDS_COLUMNS_WITHOUT_KEYS,
        TARGET_ADDS_COLUMNS
    } adds_columns;

    /* All return INVALID with a sentence, and only the first one must be set. */
    enum status (*check)(const struct target *target, struct error *error); /* of stored ones too */
    /* These two are for new definitions, as in usable.h. */
    enum status (*check_usable)(const struct target *target, struct error *error);
    enum status (*check_spec)(const struct spec *spec, struct error *error);
};

#define X(NAME, word, value, help) extern const struct target_traits word##_traits;
DESTINATIONS(X)
#undef X
extern const struct target_traits *const target_types[TARGET_TYPES];
extern const char *const target_type_words[TARGET_TYPES + 1]; /* ends with NULL */

static inline const struct target_traits *target_traits(const struct target *target)
{
    return target_types[target->type];
}
static inline bool target_has_objects(enum target_type type)
{
    return target_types[type]->has_objects;
}

static inline bool target_is_glue(const struct target *target)
{
    return target_traits(target)->has_schemas && target->region[0] != '\0';
}

/* A registry's `url` is a list between commas. Takes the next off *list. False: there is none. */
bool registry_take_url(const char **list, char out[TARGET_PATH_BYTES]);

/* The names of the definition's secrets that hold the parts of the session token, in order. */
extern const char *const target_token_parts[TARGET_TOKEN_PARTS];

extern const char *const target_auth_words[], *const target_sse_words[]; /* end with NULL */

/* False: it is not none, bearer, oauth2 or sigv4. */
NODISCARD bool target_auth_parse(const char *word, enum target_auth *out);

/* False: it is not none, AES256, aws:kms or aws:kms:dsse. */
NODISCARD bool target_sse_parse(const char *word, enum target_sse *out);
/* The values of S3's two headers for a new object; "": none. `own_key`, unless it is NULL or "", takes
 * the place of the target's key. */
void target_choose_sse(const struct target *target, const char *own_key, const char **out_sse,
                       const char **out_key);

static inline uint32_t target_max_connections(const struct target *target)
{
    return target->max_connections != 0 ? (uint32_t)target->max_connections
                                        : TARGET_CONNECTIONS_DEFAULT;
}

/* Whether a delivery may put new tables below `location`: that is the catalog's own, or lies below it.
 * INVALID with a sentence. */
NODISCARD enum status target_check_location(const struct target *catalog, const char *location,
                                            struct error *error);

/* For target_traits.check: an address with http or https, the same with an optional path, and an
 * absolute `path`. */
NODISCARD enum status target_check_url(const char *url, bool may_have_path, struct error *error);
NODISCARD enum status target_check_endpoint(const struct target *target, struct error *error);
NODISCARD enum status target_check_directory(const struct target *target, struct error *error);

/* INVALID with a sentence. */
NODISCARD enum status target_check(const struct target *target, struct error *error);
void target_write(const struct target *target, struct json *json);
/* Parses and checks. */
NODISCARD enum status target_parse(struct bytes body, struct target *out, struct error *error);
/* After that, for a definition of TARGET_KIND. */
void target_set_given(struct target *target, const char *name);
/* After that: a secret of its definition. One that is unknown or too long is ignored. */
void target_take_secret(struct target *target, const char *name, struct bytes value);
