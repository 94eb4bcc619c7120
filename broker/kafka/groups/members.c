/* JoinGroup, SyncGroup, Heartbeat and LeaveGroup. */
#include "base/hex.h"
#include "base/random.h"
#include "base/text.h"
#include "broker/kafka/groups/private.h"

static int16_t error_of_member(enum kafka_error error, const Weir__KafkaMemberReply *reply)
{
    return (int16_t)(reply == NULL ? (int)error : (int)reply->error);
}

/* `who` becomes the call's member. */
static Weir__KafkaMemberCall member_call(Weir__KafkaMemberCall__Kind kind, const char *group,
                                         Weir__KafkaMember *who, const char *id,
                                         const char *instance)
{
    Weir__KafkaMemberCall call = WEIR__KAFKA_MEMBER_CALL__INIT;
    weir__kafka_member__init(who);
    who->id = field_of_text(id);
    who->instance = field_of_text(instance);
    call.kind = kind;
    call.group = field_of_text(group);
    call.member = who;
    return call;
}

static void relay_if_allowed(struct kafka_request *r, const Weir__KafkaMemberCall *call,
                             relay_member_done *done)
{
    enum kafka_error error = admit_group(r, ACCESS_kafka_AlterGroup, call->group);
    if (error == KAFKA_NONE) {
        relay_member(r, call, done);
    } else {
        done(r, error, NULL);
    }
}

/* ---- JoinGroup ---- */

static void on_joined(struct kafka_request *r, enum kafka_error error,
                      const Weir__KafkaMemberReply *reply)
{
    struct kafka_join_group_response *out = &r->out.join_group;
    const Weir__KafkaGroup *group = reply == NULL ? NULL : reply->group;
    out->error_code = error_of_member(error, reply);
    out->member_id = reply == NULL ? r->in.join_group.member_id : reply->member_id;
    out->protocol_type = out->protocol_name = NULL;
    if (group != NULL) {
        out->generation_id = group->generation;
        out->protocol_type = group->protocol_type;
        out->protocol_name = group->protocol;
        out->leader = group->leader;
        out->skip_assignment = reply->skips_assignment;
        KAFKA_LIST(&r->arena, out->members, joined_member, group->n_members);
        for (uint32_t i = 0; i < out->members.count; i++) {
            const Weir__KafkaMember *m = group->members[i];
            out->members.at[i].member_id = m->id;
            out->members.at[i].group_instance_id = null_if_empty(m->instance);
            out->members.at[i].metadata =
                m->n_protocols == 0 ? bytes_of("", 0) : bytes_of_field(m->protocols[0]->metadata);
        }
    }
    kafka_respond(r);
}

/* What can be shown of a client's text: its valid beginning, as long as a name. */
static struct bytes shown_part(const char *text)
{
    struct bytes all = bytes_of_string(text);
    return utf8_cut(bytes_of(all.data, utf8_valid(all)), KAFKA_GROUP_NAME_BYTES - 1);
}

static char *fresh_member_id(struct arena *arena, const char *prefix)
{
    uint8_t noise[UUID_BYTES];
    char uuid[UUID_TEXT_BYTES];
    random_fill(noise, sizeof(noise));
    uuid_write_random(noise, uuid);
    struct bytes name = shown_part(prefix);
    return field_of_text(
        (const char *)arena_format(arena, "%.*s-%s", (int)name.size, prefix, uuid).data);
}

void serve_join_group(struct kafka_request *r)
{
    enum { REQUIRES_ID_FROM = 4, SKIPS_ASSIGNMENT_FROM = 9 };
    const struct kafka_join_group_request *in = &r->in.join_group;
    Weir__KafkaMember who;
    Weir__KafkaMemberCall call =
        member_call(MEMBER_CALL(JOIN), in->group_id, &who, in->member_id, in->group_instance_id);
    who.client_id =
        field_of_text((const char *)arena_copy(&r->arena, shown_part(r->header.client_id)).data);
    who.client_host =
        field_of_text((const char *)arena_format(&r->arena, "/%s", r->connection->source).data);
    who.session_ms = in->session_timeout_ms;
    who.rebalance_ms = r->header.version == 0 ? in->session_timeout_ms : in->rebalance_timeout_ms;
    who.protocols =
        new_messages(&r->arena, &weir__kafka_member__protocol__descriptor, in->protocols.count);
    bool is_text = utf8_is_valid(bytes_of_string(who.instance)) &&
                   utf8_is_valid(bytes_of_string(in->protocol_type));
    for (uint32_t i = 0; who.protocols != NULL && i < in->protocols.count; i++) {
        who.protocols[i]->name = field_of_text(in->protocols.at[i].name);
        who.protocols[i]->metadata = field_of_bytes(in->protocols.at[i].metadata);
        who.n_protocols++;
        is_text = is_text && utf8_is_valid(bytes_of_string(who.protocols[i]->name));
    }
    call.protocol_type = field_of_text(in->protocol_type);
    call.requires_id = r->header.version >= REQUIRES_ID_FROM;
    call.can_skip_assignment = r->header.version >= SKIPS_ASSIGNMENT_FROM;
    if (who.id[0] == '\0') {
        call.fresh_id =
            fresh_member_id(&r->arena, who.instance[0] != '\0' ? who.instance : who.client_id);
    }
    if (is_text) {
        relay_if_allowed(r, &call, on_joined);
    } else {
        on_joined(r, KAFKA_INVALID_REQUEST, NULL);
    }
}

/* ---- SyncGroup ---- */

static void on_synced(struct kafka_request *r, enum kafka_error error,
                      const Weir__KafkaMemberReply *reply)
{
    struct kafka_sync_group_response *out = &r->out.sync_group;
    out->error_code = error_of_member(error, reply);
    out->protocol_type = out->protocol_name = NULL;
    if (reply != NULL && reply->group != NULL) {
        out->protocol_type = reply->group->protocol_type;
        out->protocol_name = reply->group->protocol;
        out->assignment = bytes_of_field(reply->assignment);
    }
    kafka_respond(r);
}

void serve_sync_group(struct kafka_request *r)
{
    enum { NAMES_PROTOCOL_FROM = 5 };
    const struct kafka_sync_group_request *in = &r->in.sync_group;
    Weir__KafkaMember who;
    Weir__KafkaMemberCall call =
        member_call(MEMBER_CALL(SYNC), in->group_id, &who, in->member_id, in->group_instance_id);
    call.generation = in->generation_id;
    call.protocol_type = field_of_text(in->protocol_type);
    call.protocol = field_of_text(in->protocol_name);
    call.others = new_messages(&r->arena, &weir__kafka_member__descriptor, in->assignments.count);
    for (uint32_t i = 0; call.others != NULL && i < in->assignments.count; i++) {
        call.others[i]->id = field_of_text(in->assignments.at[i].member_id);
        call.others[i]->assignment = field_of_bytes(in->assignments.at[i].assignment);
        call.n_others++;
    }
    if (r->header.version >= NAMES_PROTOCOL_FROM &&
        (in->protocol_type == NULL || in->protocol_name == NULL)) {
        on_synced(r, KAFKA_INCONSISTENT_GROUP_PROTOCOL, NULL);
    } else {
        relay_if_allowed(r, &call, on_synced);
    }
}

/* ---- Heartbeat ---- */

static void on_heartbeat(struct kafka_request *r, enum kafka_error error,
                         const Weir__KafkaMemberReply *reply)
{
    r->out.heartbeat.error_code = error_of_member(error, reply);
    kafka_respond(r);
}

void serve_heartbeat(struct kafka_request *r)
{
    const struct kafka_heartbeat_request *in = &r->in.heartbeat;
    Weir__KafkaMember who;
    Weir__KafkaMemberCall call = member_call(MEMBER_CALL(HEARTBEAT), in->group_id, &who,
                                             in->member_id, in->group_instance_id);
    call.generation = in->generation_id;
    relay_if_allowed(r, &call, on_heartbeat);
}

/* ---- LeaveGroup ---- */

enum { LEAVES_MANY_FROM = 3 };

static void on_left(struct kafka_request *r, enum kafka_error error,
                    const Weir__KafkaMemberReply *reply)
{
    const struct kafka_leave_group_request *in = &r->in.leave_group;
    struct kafka_leave_group_response *out = &r->out.leave_group;
    size_t count = reply == NULL ? 0 : reply->n_errors;
    out->error_code = error_of_member(error, reply);
    if (r->header.version < LEAVES_MANY_FROM && count == 1) {
        out->error_code = (int16_t)reply->errors[0];
    } else if (count > 0 && count == in->members.count) {
        KAFKA_LIST(&r->arena, out->members, leaving_member_result, count);
        for (uint32_t i = 0; i < out->members.count; i++) {
            out->members.at[i].member_id = in->members.at[i].member_id;
            out->members.at[i].group_instance_id = in->members.at[i].group_instance_id;
            out->members.at[i].error_code = (int16_t)reply->errors[i];
        }
    }
    kafka_respond(r);
}

void serve_leave_group(struct kafka_request *r)
{
    const struct kafka_leave_group_request *in = &r->in.leave_group;
    bool has_list = r->header.version >= LEAVES_MANY_FROM;
    size_t count = has_list ? in->members.count : 1;
    Weir__KafkaMember nobody;
    Weir__KafkaMemberCall call = member_call(MEMBER_CALL(LEAVE), in->group_id, &nobody, "", "");
    call.others = new_messages(&r->arena, &weir__kafka_member__descriptor, count);
    for (size_t i = 0; call.others != NULL && i < count; i++) {
        call.others[i]->id = field_of_text(has_list ? in->members.at[i].member_id : in->member_id);
        call.others[i]->instance =
            field_of_text(has_list ? in->members.at[i].group_instance_id : "");
        call.n_others++;
    }
    relay_if_allowed(r, &call, on_left);
}
