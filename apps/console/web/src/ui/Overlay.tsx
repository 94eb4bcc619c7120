import { type ReactNode, useEffect, useLayoutEffect, useRef } from "react";
import { createPortal } from "react-dom";
import { useFocusReturn, useShortcut } from "@/lib/hooks";
import { visible } from "@/lib/text";
import { IconButton } from "./Button";

interface Props {
  title: string;
  onClose(): void;
  children: ReactNode;
}

function Head({ title, onClose }: Omit<Props, "children">) {
  return (
    <header className="overlay-head">
      <h2>{visible(title)}</h2>
      <IconButton icon="close" label="Close" onClick={onClose} />
    </header>
  );
}

/** Modal while mounted. The browser makes the page behind it inert and closes it on Escape. */
export function Dialog({ title, onClose, children }: Props) {
  const dialog = useRef<HTMLDialogElement>(null);
  useFocusReturn();
  useLayoutEffect(() => {
    dialog.current?.showModal();
    dialog.current?.querySelector<HTMLElement>("input, select, textarea")?.focus();
  }, []);
  return createPortal(
    <dialog ref={dialog} aria-label={title} onClose={onClose}>
      <Head title={title} onClose={onClose} />
      <div className="overlay-body stack">{children}</div>
    </dialog>,
    document.body,
  );
}

/** Details at the right. The page beside it stays usable. */
export function Panel({ title, onClose, children }: Props) {
  const panel = useRef<HTMLElement>(null);
  useFocusReturn();
  useShortcut("Escape", onClose);
  useEffect(() => panel.current?.focus({ preventScroll: true }), []);
  return (
    <aside ref={panel} className="panel" aria-label={title} tabIndex={-1}>
      <Head title={title} onClose={onClose} />
      <div className="overlay-body stack">{children}</div>
    </aside>
  );
}
