#include "broker/gateway/targets.h"

#include <stdio.h>
#include <string.h>

#include "broker/gateway/authorize.h"
#include "lib/delivery/spec/match.h"
#include "lib/delivery/spec/sharing.h"

void gateway_list_targets(struct gateway_request *r, gateway_reply *on_reply)
{
    struct {
        Weir__DefinitionControl control;
        Weir__Definition definition;
    } *list = gateway_take(r, sizeof(*list));
    if (list != NULL) {
        gateway_begin_definition(r, &list->control, &list->definition, DEFINITION_ACTION(LIST),
                                 TARGET_KIND, "");
        list->control.bodies = true;
        gateway_ask_controller(r, RPC_DEFINITION_CONTROL, &list->control.base, on_reply);
    }
}

const Weir__Definition *gateway_find_target(const Weir__DefinitionReply *targets, const char *name)
{
    for (size_t i = 0; i < targets->n_definitions; i++) {
        if (strcmp(targets->definitions[i]->name, name) == 0) {
            return targets->definitions[i];
        }
    }
    return NULL;
}

/* NULL: none. A target of a newer release counts by its name, and is left to the workers. */
static const char *choose(const Weir__DefinitionReply *targets, struct target_query query)
{
    struct target_choice choice = {0};
    for (size_t i = 0; i < targets->n_definitions; i++) {
        const Weir__Definition *row = targets->definitions[i];
        struct target target;
        struct error error;
        if (target_parse(bytes_of(row->body.data, row->body.len), &target, &error) != STATUS_OK) {
            if (strcmp(row->name, query.name) == 0) {
                return row->name;
            }
        } else if (query.bucket != NULL || target_traits(&target)->is_function) {
            target_consider(&target, row->name, query, &choice);
        }
    }
    return choice.name;
}

bool gateway_choose_store(const Weir__DefinitionReply *targets, char name[SPEC_NAME_BYTES],
                          const char *bucket)
{
    const char *chosen = choose(targets, (struct target_query){.name = name, .bucket = bucket});
    if (chosen != NULL) {
        (void)snprintf(name, SPEC_NAME_BYTES, "%s", chosen);
    }
    return chosen != NULL;
}

bool gateway_choose_function(const Weir__DefinitionReply *targets, char name[SPEC_NAME_BYTES],
                             char out_function[SPEC_NAME_BYTES])
{
    const char *chosen = choose(targets, (struct target_query){.name = name});
    out_function[0] = '\0';
    if (chosen != NULL && strcmp(chosen, name) != 0) {
        memcpy(out_function, name, SPEC_NAME_BYTES);
        (void)snprintf(name, SPEC_NAME_BYTES, "%s", chosen);
    }
    return chosen != NULL;
}

bool gateway_authorize_prefixes(struct gateway_request *r, const struct spec *spec)
{
    const Weir__ArchiveSettings *archive = route_settings(r->options->route)->archive;
    return archive == NULL ||
           !sharing_writes_into(
               spec, (struct store_area){archive->target, archive->bucket, archive->prefix}) ||
           gateway_authorize_also(r, ACCESS_weir_OperateCluster, ACCESS_OWN, access_cluster,
                                  ARCHIVE_HINT);
}
