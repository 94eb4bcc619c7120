import { type Delivery, deliveryOptions, type Target } from "@/api/types";
import { ONCE, SLOW, useApi } from "@/api/useApi";
import { bytes, count, duration, plural } from "@/lib/format";
import { navigate } from "@/lib/router";
import { useClock } from "@/lib/time";
import { RejectedLink } from "@/pages/rejected/RejectedLink";
import { Action, POSITION_HINT, showOutput } from "@/ui/Action";
import { Field } from "@/ui/Field";
import { Figure } from "@/ui/Figure";
import { Card, Facts, Page } from "@/ui/Layout";
import { Loaded } from "@/ui/Loaded";
import { about, Outcomes } from "@/ui/Outcomes";
import { DeliveryState, Flow, reported } from "./Flow";
import { OptionFields, optionsOf, parametersOf, type Values, valuesOf } from "./Options";
import { typeOf } from "./Targets";

function Actions({ delivery }: { delivery: Delivery }) {
  const clock = useClock();
  const { name, state } = delivery;
  const titled = (label: string) => ({ label, title: `${label} ${name}` });
  const args = () => ({ name });
  return (
    <>
      <Action {...titled("Test")} route="POST /deliveries/:name/test" args={args} result={showOutput}>
        <p>Checks that a worker can use the target.</p>
      </Action>
      {state === "paused" ? (
        <Action {...titled("Resume")} route="POST /deliveries/:name/resume" args={args} />
      ) : (
        <Action {...titled("Pause")} route="POST /deliveries/:name/pause" args={args}>
          <p>Records wait at the source for as long as it retains them.</p>
        </Action>
      )}
      {!delivery.definition.from_queue && (
        <Action
          {...titled("Rewind")}
          route="POST /deliveries/:name/rewind"
          initial={{ from: "" }}
          args={({ from }) => ({ name, from: clock.absolute(from) })}
          confirm={name}
        >
          {({ bind }) => (
            <>
              <p>An earlier position delivers records again. A later one skips them.</p>
              <Field label="Continue from" required hint={POSITION_HINT} {...bind("from")} />
            </>
          )}
        </Action>
      )}
      <Action
        {...titled("Redrive")}
        route="POST /deliveries/:name/redrive"
        initial={{ from: "" }}
        args={({ from }) => ({ name, from: clock.absolute(from) })}
        result={showOutput}
      >
        {({ bind }) => (
          <Field label="Process failed records again, since" placeholder="the beginning" {...bind("from")} />
        )}
      </Action>
      <Action
        {...titled("Delete")}
        route="DELETE /deliveries/:name"
        args={args}
        confirm={name}
        onDone={() => navigate("/deliveries")}
      />
    </>
  );
}

function Settings({
  delivery: { name, definition, options },
  targets = [],
}: {
  delivery: Delivery;
  targets?: Target[];
}) {
  const target = targets.find((one) => one.name === definition.target);
  const callsFunction = definition.from_queue ? "function_from_queue" : definition.invokes && "function";
  const type = callsFunction || (target ? typeOf(target) : "folder");
  const initial = valuesOf(options);
  /** Only what the user has changed: an emptied field gets its default. */
  const args = (values: Values) => {
    const changed = optionsOf(type).filter((row) => values[row.name] !== initial[row.name]);
    const unset = changed.map((row) => row.name).filter((option) => !values[option]);
    return { name, ...parametersOf(changed, values), unset: unset.join(",") };
  };
  const change = (
    <Action label="Change settings" route="PUT /deliveries/:name" initial={initial} args={args}>
      {(form) => <OptionFields form={form} type={type} targets={targets} />}
    </Action>
  );
  return (
    <Card title="Settings" aside={change}>
      <Facts facts={Object.fromEntries(deliveryOptions.map((row) => [row.label, options[row.name] ?? false]))} />
    </Card>
  );
}

export function DeliveryPage({ name }: { name: string }) {
  const resource = useApi("GET /deliveries/:name", { name }, SLOW);
  const targets = useApi("GET /targets", {}, ONCE).data?.targets;
  const { data } = resource;
  return (
    <Page
      title={name}
      parent="Deliveries"
      summary={
        data && (
          <>
            <DeliveryState delivery={data} />
            {plural(data.workers, "worker")}
          </>
        )
      }
      actions={data && <Actions delivery={data} />}
    >
      <Loaded of={resource}>
        {(delivery) => (
          <>
            <Flow delivery={delivery} targets={targets} />
            <div className="figures">
              <Figure
                label="Read lag"
                note="buffering comes on top"
                value={duration(reported(delivery, "behind_ms"))}
              />
              <Figure
                label="Records waiting"
                value={about(delivery.counts) + count(reported(delivery, "behind_records"))}
                note={bytes(reported(delivery, "behind_bytes"))}
              />
              <Figure
                label="Records delivered"
                value={count(delivery.counts?.delivered ?? null)}
                note={`of ${about(delivery.counts)}${count(delivery.counts?.read ?? null)} read`}
              />
              <Figure
                label="Objects or batches written"
                value={count(reported(delivery, "objects"))}
                note={`${bytes(reported(delivery, "object_bytes"))} since it last started`}
              />
            </div>
            <Card title="Records since its creation" aside={<RejectedLink of="delivery" name={name} />}>
              <Outcomes counts={delivery.counts} />
            </Card>
            <Settings delivery={delivery} targets={targets} />
          </>
        )}
      </Loaded>
    </Page>
  );
}
