/** Fits a table's columns to the names in them. Data and sentences may be cut, but a name never is. */
import { useEffect, useLayoutEffect, useState } from "react";

const FLEXIBLE_WIDTH_MIN = 130;
const CELL_PADDING = 20;
const NAME = /^(?=.*[a-z])\S{8,300}$/i;

interface Sized {
  title: string;
  width?: number;
  kind?: string;
  minor?: boolean;
}

export const widthOf = (columns: Sized[]) =>
  columns.reduce((total, column) => total + (column.width ?? FLEXIBLE_WIDTH_MIN), 0);

/** The width that a column needs if it cuts a name, otherwise 0. */
function neededWidth(frame: HTMLElement, index: number): number {
  const cells = [...frame.querySelectorAll(`td:nth-child(${index + 1})`)];
  const cut = cells.filter((cell) => NAME.test(cell.textContent ?? "") && cell.scrollWidth > cell.clientWidth);
  return Math.max(0, ...cut.map((cell) => cell.scrollWidth + CELL_PADDING));
}

/** Columns only grow, so live rows move nothing back and forth. Minor ones make room, the last first. */
export function useFit<Column extends Sized>(wanted: Column[]) {
  const [frame, setFrame] = useState<HTMLElement | null>(null);
  const [room, setRoom] = useState(Infinity);
  const [grown, setGrown] = useState(new Map<string, number>());

  let columns = wanted.map((column): Column => ({ ...column, width: grown.get(column.title) ?? column.width }));
  for (const minor of columns.filter((column) => column.minor && !grown.has(column.title)).reverse())
    if (grown.size > 0 && widthOf(columns) > room) columns = columns.filter((column) => column !== minor);

  useEffect(() => {
    if (!frame) return;
    const observer = new ResizeObserver(() => setRoom(frame.clientWidth));
    observer.observe(frame);
    return () => observer.disconnect();
  }, [frame]);

  useLayoutEffect(() => {
    const wider = columns
      .map(({ title, kind }, i) => [title, frame && !kind ? neededWidth(frame, i) : 0] as const)
      .filter(([title, width]) => width > (grown.get(title) ?? 0));
    if (wider.length > 0) setGrown(new Map([...grown, ...wider]));
  });

  return { columns, scrolls: widthOf(columns) > room, setFrame };
}
