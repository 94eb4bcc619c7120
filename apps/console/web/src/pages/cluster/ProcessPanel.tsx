import type { Broker, Cluster, Controller } from "@/api/types";
import { SLOW, useApi } from "@/api/useApi";
import { byteRate, duration } from "@/lib/format";
import { shell, visible } from "@/lib/text";
import { DAY, serverNow } from "@/lib/time";
import { Command } from "@/ui/Copy";
import { Facts } from "@/ui/Layout";
import { Loaded } from "@/ui/Loaded";
import { Panel } from "@/ui/Overlay";
import { Status } from "@/ui/Status";
import { Ago, Time } from "@/ui/Time";
import { Drain, Replace, Undrain } from "./actions";
import { BrokerState, ControllerState, isDraining } from "./Zones";

function CertificateEnd({ ms }: { ms: number | null }) {
  if (!ms || ms > serverNow() + 14 * DAY) return <Time ms={ms} to="date" />;
  return (
    <Status tone={ms < serverNow() ? "problem" : "warning"}>
      <Ago ms={ms} />
    </Status>
  );
}

const processFacts = ({ host, port, software, certificate_end_ms }: Broker | Controller) => ({
  Address: `${host}:${port}`,
  Version: software,
  "Certificate ends": <CertificateEnd ms={certificate_end_ms} />,
});

export function BrokerFacts({ broker }: { broker: Broker }) {
  return (
    <Facts
      facts={{
        In: byteRate(broker.in_bytes_per_s),
        Out: byteRate(broker.out_bytes_per_s),
        "Commit p99": duration(broker.commit_p99_ms),
        "Unfit to lead": broker.unfit_to_lead || false,
        ...processFacts(broker),
      }}
    />
  );
}

function BrokerDetails({ broker }: { broker: Broker }) {
  return (
    <>
      <BrokerState broker={broker} />
      <BrokerFacts broker={broker} />
      <div className="row">
        {isDraining(broker) ? <Undrain broker={broker.name} /> : <Drain broker={broker.name} />}
        {broker.state !== "up" && <Replace broker={broker.name} />}
      </div>
    </>
  );
}

function ControllerDetails({ controller }: { controller: Controller }) {
  return (
    <>
      <ControllerState controller={controller} />
      <Facts facts={{ Votes: controller.voter ? "Yes" : "No", ...processFacts(controller) }} />
      <div className="field">
        <small>Controllers are backed up and replaced on the command line:</small>
        <Command text="weirctl controller backup --out metadata.backup" />
        <Command text={shell`weirctl controller replace ${controller.name} NEW=HOST:PORT`} />
      </div>
    </>
  );
}

export function ProcessPanel({ cluster, process, onClose }: { cluster: Cluster; process: string; onClose(): void }) {
  const log = useApi("GET /processes/:process/log", { process }, SLOW);
  const broker = cluster.brokers.find(({ name }) => name === process);
  const controller = cluster.controllers.find(({ name }) => name === process);
  return (
    <Panel title={process} onClose={onClose}>
      {broker && <BrokerDetails broker={broker} />}
      {controller && <ControllerDetails controller={controller} />}
      <h3>Log, newest first</h3>
      <Loaded of={log}>{({ lines }) => <pre>{lines.map(visible).reverse().join("\n\n") || "No lines."}</pre>}</Loaded>
    </Panel>
  );
}
