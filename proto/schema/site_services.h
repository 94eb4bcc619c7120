/* What a site serves besides Weir's own protocol, as bits of SiteServices. They are stored. */
#pragma once

enum site_service {
    SERVICE_AWS = 1,
    SERVICE_AWS_CLEARTEXT = 2,
    SERVICE_AWS_ENDPOINTS = 4,
    SERVICE_KAFKA = 8,
    SERVICE_KAFKA_CLEARTEXT = 16,
    SERVICE_KAFKA_ENDPOINTS = 32,
    SERVICE_NATIVE_ENDPOINTS = 64,
    SERVICE_DELIVERY = 1 << 16,
    SERVICE_ANALYST = 1 << 17,
    SERVICE_FOLLOWED =
        1 << 24, /* a standby follows it, and --max-behind is auto; no standby needs this */
    SERVICE_WORKERS = SERVICE_DELIVERY | SERVICE_ANALYST,
};
