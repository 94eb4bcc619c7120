import { type KeyboardEvent, useId, useState } from "react";
import { pageOf } from "@/api/subjects";
import type { Subject } from "@/api/types";
import { ONCE, useApi } from "@/api/useApi";
import { useDebounced, useShortcut } from "@/lib/hooks";
import { navigate } from "@/lib/router";
import { visible } from "@/lib/text";
import { Icon, type IconName } from "@/ui/Icon";
import { Failure } from "@/ui/Loaded";
import { Dialog } from "@/ui/Overlay";
import { SECTIONS } from "./Menu";

const ICONS: Record<Subject["kind"], IconName> = {
  cluster: "cluster",
  broker: "cluster",
  controller: "cluster",
  stream: "streams",
  app: "consumers",
  group: "consumers",
  delivery: "deliveries",
  sql: "sql",
  queue: "queues",
  topic: "topics",
};

export function Search() {
  const [open, setOpen] = useState(false);
  useShortcut("Ctrl+k", () => setOpen(true));
  return (
    <>
      <button type="button" className="search-button" onClick={() => setOpen(true)}>
        <Icon name="search" />
        <span>Search streams, consumers, brokers</span>
        <kbd>Ctrl K</kbd>
      </button>
      {open && <SearchDialog onClose={() => setOpen(false)} />}
    </>
  );
}

function SearchDialog({ onClose }: { onClose(): void }) {
  const id = useId();
  const [text, setText] = useState("");
  const [active, setActive] = useState(0);
  const q = useDebounced(text.trim(), 100);
  const { data, error } = useApi("GET /search", q ? { q } : null, { ...ONCE, keep: true });
  const results = [
    ...SECTIONS.map((section) => ({ ...section, kind: "page" })),
    ...(data?.results ?? []).map(({ kind, name }) => ({
      icon: ICONS[kind],
      label: name,
      to: pageOf(kind, name),
      kind,
    })),
  ]
    .filter(({ label }) => label.toLowerCase().includes(text.trim().toLowerCase()))
    .slice(0, 12);

  const choose = (to?: string) => {
    if (!to) return;
    navigate(to);
    onClose();
  };
  const onKeyDown = (event: KeyboardEvent) => {
    const step = { ArrowDown: 1, ArrowUp: -1, Enter: 0 }[event.key];
    if (step === undefined || !results.length) return;
    event.preventDefault();
    if (step) setActive((active + step + results.length) % results.length);
    else choose(results[active]?.to);
  };
  return (
    <Dialog title="Search" onClose={onClose}>
      <input
        role="combobox"
        aria-label="Name"
        aria-expanded
        aria-controls={id}
        aria-activedescendant={id + active}
        placeholder="A page, or a part of any name"
        value={text}
        onKeyDown={onKeyDown}
        onChange={(event) => {
          setText(event.target.value);
          setActive(0);
        }}
      />
      <div id={id} className="results" role="listbox" aria-label="Results">
        {results.map(({ icon, label, to, kind }, i) => (
          <button
            key={to}
            id={id + i}
            type="button"
            role="option"
            tabIndex={-1}
            aria-selected={i === active}
            onClick={() => choose(to)}
          >
            <Icon name={icon} />
            {visible(label)}
            <small className="end">{kind}</small>
          </button>
        ))}
      </div>
      {data && !results.length && <p className="muted">Nothing has such a name.</p>}
      <Failure error={error} />
    </Dialog>
  );
}
