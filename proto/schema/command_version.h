/* A value of ClusterSettings.command_version (`command` in base/formats.h). */
#pragma once

/* The first after release bc0af23f. */
enum { COMMAND_VERSION_5 = 5 };

/* The first after release 1.0. */
enum { COMMAND_VERSION_6 = 6 };

/* The first after release 1.1. */
enum { COMMAND_VERSION_7 = 7 };

/* The first after release 1.2. */
enum { COMMAND_VERSION_8 = 8 };

/* The first after release 1.3. */
enum { COMMAND_VERSION_9 = 9 };

/* Of release 1.3. Every server knows it, and the cluster has reached it before it serves. Only
 * controller/state asks for the versions up to it, because it replays stored logs. */
enum { OLDEST_PEER_COMMANDS = COMMAND_VERSION_8 };
