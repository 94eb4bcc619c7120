import { useState } from "react";
import { useShortcut } from "@/lib/hooks";
import { Dialog } from "@/ui/Overlay";

const KEYS = {
  "Ctrl K": "Find a page or resource",
  "/": "Filter the page",
  "↑ ↓": "Move between rows",
  Enter: "Open a row",
  Esc: "Close a panel or dialog; stop a query",
  "Ctrl Enter": "Run the query",
  "Ctrl Space": "Complete a name in SQL",
  "?": "Show this list",
};

export function Shortcuts() {
  const [open, setOpen] = useState(false);
  useShortcut("?", () => setOpen(true));
  if (!open) return null;
  return (
    <Dialog title="Keyboard shortcuts" onClose={() => setOpen(false)}>
      <ul className="stack tight">
        {Object.entries(KEYS).map(([key, effect]) => (
          <li key={key} className="row">
            {effect}
            <kbd className="end">{key}</kbd>
          </li>
        ))}
      </ul>
    </Dialog>
  );
}
