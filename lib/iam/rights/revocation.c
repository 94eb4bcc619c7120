#include "lib/iam/rights/revocation.h"

#include <ctype.h>
#include <stdio.h>
#include <string.h>

void revocation_row_name(const struct certificate *certificate, char out[REVOCATION_NAME_BYTES])
{
    (void)snprintf(out, REVOCATION_NAME_BYTES, "%s/%s", certificate->name, certificate->serial);
}

void revocation_person(const char *person, char out[REVOCATION_PERSON_BYTES])
{
    size_t size = strnlen(person, REVOCATION_PERSON_BYTES - 1);
    for (size_t i = 0; i < size; i++) {
        out[i] = (char)tolower((uint8_t)person[i]);
    }
    out[size] = '\0';
}

bool certificate_is_of_server(const struct certificate *certificate)
{
    return strcmp(certificate->role, "broker") == 0 || strcmp(certificate->role, "controller") == 0;
}

uint64_t revocation_of_certificate(const struct rights *rights,
                                   const struct certificate *certificate)
{
    const Weir__RightsRow__Kind kind = WEIR__RIGHTS_ROW__KIND__CERTIFICATE;
    char name[REVOCATION_NAME_BYTES];
    if (rights_count(rights, kind) == 0) {
        return 0;
    }
    revocation_row_name(certificate, name);
    const Weir__RightsRow *own = rights_find(rights, kind, name);
    if (own != NULL && own->revoked_ms != 0) {
        return own->revoked_ms;
    }
    const Weir__RightsRow *all =
        certificate_is_of_server(certificate) ? NULL : rights_find(rights, kind, certificate->name);
    uint64_t issued_ms = own != NULL ? own->created_ms : certificate->from_ms;
    return all != NULL && issued_ms < all->revoked_ms ? all->revoked_ms : 0;
}

void revocation_note(struct rights *rights, struct rights_request request,
                     const struct certificate *certificate)
{
    request.caller = (struct rights_caller){.kind = RIGHTS_USER, .name = ""};
    request.certificate = certificate->name;
    request.action = "weir:Authenticate";
    request.resource = "*";
    request.error_code = "CertificateRevoked";
    request.error_text = bytes_of_string(certificate->serial);
    rights_note_refused(rights, &request);
}

bool revocation_ends_session(const struct rights *rights, const struct rights_caller *caller)
{
    const Weir__RightsRow__Kind kind = WEIR__RIGHTS_ROW__KIND__PERSON;
    for (size_t i = 0; i <= caller->person_count && rights_count(rights, kind) > 0; i++) {
        char name[REVOCATION_PERSON_BYTES];
        revocation_person(i < caller->person_count ? caller->person[i] : caller->session, name);
        const Weir__RightsRow *row = rights_find(rights, kind, name);
        if (row != NULL && caller->signed_in_ms < row->revoked_ms) {
            return true;
        }
    }
    return false;
}
