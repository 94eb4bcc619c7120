/* A request on its way, and what its operations share. Private. */
#pragma once

#include "base/json.h"
#include "base/stream_name.h"
#include "broker/gateway/controller_call.h"
#include "broker/gateway/firehose/firehose.h"
#include "lib/aws/tree.h"
#include "lib/delivery/spec/spec.h"
#include "lib/delivery/spec/target.h"
#include "proto/schema/definition.pb-c.h"

enum { FIREHOSE_NAME_BYTES = 65 };

enum destination {
    DESTINATION_S3,
    DESTINATION_HTTP,
    DESTINATION_SPLUNK,
    DESTINATION_ELASTICSEARCH,
    DESTINATION_OPENSEARCH,
    DESTINATION_REDSHIFT,
    DESTINATION_ICEBERG,
    DESTINATION_COUNT,
};

/* What the configuration of a destination says. */
struct config {
    struct spec *spec;
    char schema[SPEC_NAME_BYTES]; /* DATABASE.TABLE, whose columns the records have; "": none */
    struct target own;            /* url "": an administrator has made its target */
};

/* In the arena of its request. */
struct call {
    struct gateway_request *r;
    const struct value *in;         /* the body, valid by its shape in api.def */
    char name[FIREHOSE_NAME_BYTES]; /* DeliveryStreamName */
    /* What goes to the controllers. */
    Weir__DefinitionControl control;
    Weir__Definition definition;
    Weir__LeasePosition position;
    char application[sizeof(SPEC_APPLICATION) + FIREHOSE_NAME_BYTES];
    void (*asked)(struct call *call, const Weir__DefinitionReply *reply);
    /* What a definition says. */
    struct spec spec;
    const struct value *view;   /* of the API: what it was created with */
    const struct value *merged; /* the destination, with an update in it */
    void (*next)(struct call *call);
    uint32_t version; /* of the definition */
    bool starts;      /* it has a stream of its own */
    bool is_update;
    bool has_tags; /* `view` was fetched for the decision */
    enum destination kind;
    struct config config;
    /* What prepare.c looks for. */
    Weir__DefinitionControl look;
    Weir__Definition wanted;
    Weir__DefinitionSecret secret, *secrets[1];
    void (*ready)(struct call *call);
    int prepared;
    bool has_own;
    const Weir__DefinitionReply *targets; /* all of the operators' */
    /* Before an update; else NULL. */
    const struct spec *stored;
    const Weir__Definition *stored_own; /* NULL also without an own target */
    /* Of an encryption at the creation. */
    bool made_stream, asked_encryption;
    enum status failure;
    const char *failure_text;
    struct put *put; /* of put.c */
};

/* ---- firehose.c ---- */

void call_refuse(struct call *call, const char *code, const char *format, ...)
    __attribute__((format(printf, 3, 4)));
#define FIREHOSE_KEY     "alias/aws/kinesis" /* what AWS_OWNED_CMK means */
#define INVALID_ARGUMENT "InvalidArgumentException"
void call_not_found(struct call *call);
void call_exists(struct call *call);
void call_answer_nothing(struct call *call);
const char *call_arn(const struct call *call);
/* With the tags of call->view, and its key. */
struct access_resource call_resource(struct call *call);

/* One call about call->definition: `asked` comes when it was answered OK; what fails is answered to
 * the client. */
void call_ask(struct call *call, Weir__DefinitionControl__Action action,
              void (*asked)(struct call *call, const Weir__DefinitionReply *reply));
/* The definition of call->name, with call->spec and call->view filled. */
void call_fetch(struct call *call, void (*fetched)(struct call *call));
/* Fills `spec` and `view` from a row. False: it is no delivery stream of this interface. */
bool call_read_row(struct call *call, const Weir__Definition *row);
/* spec and view as the definition's new body. False: answered. */
bool call_set_body(struct call *call, const struct json *view);
/* Whether a delivery stream has made this stream, and not somebody for himself. */
bool firehose_owns(const struct route_stream *stream);

/* ---- config.c ---- */

/* What the configuration of a destination means for a delivery. INVALID with AWS's sentence. */
NODISCARD enum status config_read(enum destination kind, const struct value *config,
                                  struct config *out, struct error *error);
/* The last part of arn:aws:iam::ACCOUNT:role/NAME, or of any ARN. {NULL, 0}: it is none. */
struct bytes arn_name(struct bytes arn, const char *kind);

/* Parts of it. As config_read(). */
struct config_place {
    char *target, *bucket; /* SPEC_NAME_BYTES, SPEC_BUCKET_BYTES */
};
NODISCARD enum status config_place(const struct value *config, struct config_place *out,
                                   struct error *error);
NODISCARD enum status config_text(struct bytes from, const char *name, char *out, size_t size,
                                  struct error *error);
NODISCARD enum status config_hints(const struct value *config, struct spec *out,
                                   struct error *error);
NODISCARD enum status config_format(const struct value *config, enum format_kind *out,
                                    struct error *error);
/* S3Configuration, or S3BackupConfiguration. */
NODISCARD enum status config_backup(const struct value *config, struct spec *out,
                                    struct error *error);
/* conversion.c */
NODISCARD enum status config_conversion(const struct value *config, struct config *out,
                                        struct error *error);
/* processors.c */
NODISCARD enum status config_processors(const struct value *config, struct spec *out,
                                        struct error *error);
/* iceberg.c */
NODISCARD enum status config_iceberg(const struct value *config, struct spec *out,
                                     struct error *error);
/* endpoints.c */
NODISCARD enum status config_read_endpoint(enum destination kind, const struct value *config,
                                           struct config *out, struct error *error);
/* "HttpEndpoint": what stands before DestinationConfiguration, ...Update and ...Description. */
const char *destination_name(enum destination kind);
enum destination destination_named(struct bytes name);

/* ---- prepare.c ---- */

/* Finds and authorizes all that call->spec and call->config name; then `ready`. */
void firehose_prepare(struct call *call, void (*ready)(struct call *call));

/* ---- redirect.c ---- */

/* Whether the caller may send stored records and secrets to the request's destination. False: rejected. */
bool firehose_authorize_destination(struct call *call);
/* The same for a new delivery stream whose own stream exists already. It rejects the request, or calls `on_allowed`. */
void firehose_authorize_takeover(struct call *call, const struct route_stream *stream,
                                 void (*on_allowed)(struct call *call));

/* ---- describe.c ---- */

void firehose_describe(struct call *call);
void firehose_list(struct call *call);
void firehose_list_tags(struct call *call);

/* ---- change.c ---- */

void firehose_create(struct call *call);
void firehose_update(struct call *call);
void firehose_delete(struct call *call);
void firehose_tag(struct call *call);
void firehose_untag(struct call *call);
/* Deletes the stream call->spec.source. */
void firehose_delete_stream(struct call *call, gateway_result *on_reply);

/* ---- encryption.c ---- */

void firehose_start_encryption(struct call *call);
void firehose_stop_encryption(struct call *call);
/* For permissions: attributes with the key that the request names, or else those of its own stream; or NULL. */
const Weir__StreamAttributes *firehose_key_holder(struct call *call);
/* Whether the request's encryption can be had. False: rejected. */
bool firehose_check_encryption(struct call *call, bool is_direct);
/* Encrypts the new stream as the request says, and goes on when all brokers know it. */
void firehose_encrypt_new(struct call *call, void (*on_encrypted)(struct call *call));

/* ---- put.c ---- */

void firehose_put_record(struct call *call);
void firehose_put_record_batch(struct call *call);

/* Of a fetched one: it has a stream of its own, which goes with it. */
bool call_is_direct(const struct call *call);
