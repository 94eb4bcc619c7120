import { type PointerEvent, type RefObject, useEffect, useLayoutEffect, useRef, useState } from "react";

/** The value of the last render, for handlers that outlive it. */
export function useLatest<T>(value: T): { readonly current: T } {
  const latest = useRef(value);
  latest.current = value;
  return latest;
}

export function useDebounced<T>(value: T, ms = 200): T {
  const [settled, setSettled] = useState(value);
  useEffect(() => {
    const timer = setTimeout(() => setSettled(value), ms);
    return () => clearTimeout(timer);
  }, [value, ms]);
  return settled;
}

/** `key` is like "/", "Escape" or "Ctrl+k". Off while a dialog is open; characters are off while the user types. */
export function useShortcut(key: string, onPress: () => void) {
  const handler = useLatest(onPress);
  useEffect(() => {
    const onKeyDown = (event: KeyboardEvent) => {
      const pressed = `${event.ctrlKey || event.metaKey ? "Ctrl+" : ""}${event.key}`;
      const typing = key.length === 1 && document.activeElement?.matches("input, textarea, select");
      if (pressed !== key || typing || event.defaultPrevented || document.querySelector("dialog[open]")) return;
      event.preventDefault();
      handler.current();
    };
    addEventListener("keydown", onKeyDown);
    return () => removeEventListener("keydown", onKeyDown);
  }, [key, handler]);
}

/** When the component goes, gives the focus back to the element that had it before. */
export function useFocusReturn() {
  const [opener] = useState(document.activeElement);
  useEffect(
    () => () => {
      if (opener instanceof HTMLElement && document.activeElement === document.body) opener.focus();
    },
    [opener],
  );
}

export function useWidth(element: RefObject<Element>): number {
  const [width, setWidth] = useState(0);
  useLayoutEffect(() => {
    const observer = new ResizeObserver(([entry]) => setWidth(entry?.contentRect.width ?? 0));
    if (element.current) observer.observe(element.current);
    return () => observer.disconnect();
  }, [element]);
  return width;
}

/** `x` is a share of the element's width, `y` is in pixels. */
export interface Position {
  x: number;
  y: number;
}

/** Pointing, clicking and dragging across an element. Spread `handlers` on it; `brush` styles the selection. */
export function useBrush(onSelect: (from: number, to: number) => void, onClick: (at: Position) => void) {
  const [start, setStart] = useState<number>();
  const [pointer, setPointer] = useState<Position>();
  const locate = (event: PointerEvent): Position => {
    const box = event.currentTarget.getBoundingClientRect();
    return { x: Math.min(Math.max((event.clientX - box.left) / box.width, 0), 1), y: event.clientY - box.top };
  };
  const handlers = {
    onPointerDown(event: PointerEvent) {
      if (event.button !== 0) return;
      event.currentTarget.setPointerCapture(event.pointerId);
      setStart(locate(event).x);
    },
    onPointerMove: (event: PointerEvent) => setPointer(locate(event)),
    onPointerLeave: () => setPointer(undefined),
    onPointerCancel: () => setStart(undefined),
    onPointerUp(event: PointerEvent) {
      if (start === undefined) return;
      const end = locate(event);
      setStart(undefined);
      if (Math.abs(end.x - start) * event.currentTarget.clientWidth < 5) onClick(end);
      else onSelect(Math.min(start, end.x), Math.max(start, end.x));
    },
  };
  const brush = start !== undefined &&
    pointer && { left: `${Math.min(start, pointer.x) * 100}%`, width: `${Math.abs(pointer.x - start) * 100}%` };
  return { handlers, pointer, brush };
}
