/* libweir: produce to, read from and administer a Weir cluster. This header includes all others.
 *
 * Names of the interface begin with weir_ or WEIR_; nothing else is part of it. */
#pragma once

#include <weir/admin.h>
#include <weir/app.h>
#include <weir/archive.h>
#include <weir/balance.h>
#include <weir/client.h>
#include <weir/consumer.h>
#include <weir/control.h>
#include <weir/controllers.h>
#include <weir/definitions.h>
#include <weir/details.h>
#include <weir/events.h>
#include <weir/identity.h>
#include <weir/keyring.h>
#include <weir/keys.h>
#include <weir/metadata.h>
#include <weir/monitor.h>
#include <weir/moves.h>
#include <weir/process.h>
#include <weir/producer.h>
#include <weir/queue.h>
#include <weir/reader.h>
#include <weir/rights.h>
#include <weir/space.h>
#include <weir/status.h>
#include <weir/topic.h>
