import {
  type KeyboardEvent,
  type MouseEvent,
  type ReactNode,
  type RefObject,
  useEffect,
  useRef,
  useState,
} from "react";
import { navigate } from "@/lib/router";
import { createStore, useStore } from "@/lib/store";
import { classes, visible } from "@/lib/text";
import type { Binding } from "./Field";
import { Icon } from "./Icon";
import { display } from "./Layout";
import { Link } from "./Link";
import { useFit, widthOf } from "./useFit";

export interface Column<Row> {
  title: string;
  cell(row: Row): ReactNode;
  /** In pixels, so that live values move nothing. Columns without one share the rest. */
  width?: number;
  kind?: "number" | "data" | "actions";
  /** Left out on a phone, and where long names need the room. */
  minor?: boolean;
  /** The server's name for this order. */
  sort?: string;
}

interface Props<Row> {
  label: string;
  columns: Column<Row>[];
  rows: Row[];
  id(row: Row): string;
  /** Makes the first cell a link, and the whole row clickable. */
  to?(row: Row): string;
  selected?: string;
  /** A column's `sort`, after "-" for descending. */
  order?: Binding;
  /** Shown instead of a table without rows. */
  empty?: ReactNode;
  /** Scrolls sideways on a phone. Other tables that are too wide wrap each row, with labels. */
  dense?: boolean;
}

const ROW_HEIGHT = 36;
const WINDOW_STEP = 5;
const PHONE_WIDTH = 341;
/** Wrapped rows differ in height, so all of them are rendered. */
const WRAPPED_ROWS_MAX = 100;

const phone = matchMedia("(max-width: 600px)");
const isPhone = createStore(phone.matches);
phone.addEventListener("change", () => isPhone.set(phone.matches));

/** Enough for the viewport and for a few steps above and below it. */
const windowRows = () => Math.ceil(Math.max(innerHeight, screen.height) / ROW_HEIGHT) + 5 * WINDOW_STEP;

/** The rows that a long table renders: those around the viewport. Before any scrolling, a screenful and a step. */
function useWindow(body: RefObject<HTMLElement>, length: number): [first: number, end: number] {
  const [first, setFirst] = useState(-4 * WINDOW_STEP);
  useEffect(() => {
    const onScroll = () => {
      const above = -(body.current?.getBoundingClientRect().top ?? 0) / ROW_HEIGHT;
      setFirst((Math.floor(above / WINDOW_STEP) - 2) * WINDOW_STEP);
    };
    addEventListener("scroll", onScroll, { passive: true, capture: true });
    return () => removeEventListener("scroll", onScroll, { capture: true });
  }, [body]);
  const size = windowRows();
  if (length <= size) return [0, length];
  const start = Math.min(first, length - size);
  return [Math.max(start, 0), Math.max(start + size, WINDOW_STEP)];
}

/** Keeps rows in their places while the pointer is over them. */
function useSteadyOrder<Row>(rows: Row[], id: (row: Row) => string) {
  const [places, setPlaces] = useState<Map<string, number>>();
  const place = (row: Row) => places?.get(id(row)) ?? -1;
  const handlers = {
    onPointerEnter: () => setPlaces(new Map(rows.map((row, i) => [id(row), i]))),
    onPointerLeave: () => setPlaces(undefined),
  };
  const same = rows.every((row) => place(row) >= 0);
  return [same ? [...rows].sort((a, b) => place(a) - place(b)) : rows, handlers] as const;
}

function moveFocus(event: KeyboardEvent) {
  const row = event.currentTarget.closest("tr");
  const next = { ArrowDown: row?.nextElementSibling, ArrowUp: row?.previousElementSibling }[event.key];
  if (!next) return;
  event.preventDefault();
  next.querySelector("a")?.focus();
}

function follow(event: MouseEvent, to: string) {
  const onControl = event.target instanceof Element && event.target.closest("a, button, dialog");
  if (!onControl && !getSelection()?.toString()) navigate(to);
}

function Heading<Row>({ column: { title, width, kind, sort }, order }: { column: Column<Row>; order?: Binding }) {
  if (!sort || !order)
    return (
      <th className={kind} style={{ width }}>
        <span>{visible(title)}</span>
      </th>
    );
  const direction = ({ [sort]: "ascending", [`-${sort}`]: "descending" } as const)[order.value];
  const descend = direction ? direction === "ascending" : kind === "number";
  return (
    <th className={kind} style={{ width }} aria-sort={direction}>
      <button type="button" onClick={() => order.onChange(descend ? `-${sort}` : sort)}>
        {title}
        {direction && <Icon name={direction === "ascending" ? "up" : "down"} size={14} />}
      </button>
    </th>
  );
}

const Spacer = ({ rows }: { rows: number }) => (rows > 0 ? <tr style={{ height: rows * ROW_HEIGHT }} /> : null);

export function Table<Row>({ label, columns: all, rows, id, to, selected, order, empty, dense }: Props<Row>) {
  const narrow = useStore(isPhone);
  const { columns, scrolls, setFrame } = useFit(all.filter((column) => !(narrow && column.minor)));
  const body = useRef<HTMLTableSectionElement>(null);
  const [ordered, pointerHandlers] = useSteadyOrder(rows, id);

  const minWidth = widthOf(columns);
  const wrapped = narrow && !dense && minWidth > PHONE_WIDTH && rows.length <= WRAPPED_ROWS_MAX;
  const [first, end] = useWindow(body, wrapped ? 0 : rows.length);
  const shown = wrapped ? ordered : ordered.slice(first, end);
  if (!rows.length && empty) return <>{empty}</>;

  const cell = (row: Row, column: Column<Row>) => {
    const content = display(column.cell(row));
    return (
      <td
        key={columns.indexOf(column)}
        className={classes(column.kind, wrapped && (column.width ?? Infinity) > 200 && "wide")}
        data-label={wrapped ? column.title : undefined}
        title={typeof content === "string" && content.length > 16 ? content : undefined}
      >
        {to && column === columns[0] ? (
          <Link to={to(row)} className="row-link" tabIndex={row === shown[0] ? 0 : -1} onKeyDown={moveFocus}>
            {content}
          </Link>
        ) : (
          content
        )}
      </td>
    );
  };
  return (
    <div ref={setFrame} className={classes("table", wrapped && "wrapped", scrolls && "scrolls")}>
      <table aria-label={label} aria-rowcount={rows.length + 1} style={wrapped ? undefined : { minWidth }}>
        <thead>
          <tr>
            {columns.map((column) => (
              <Heading key={columns.indexOf(column)} column={column} order={order} />
            ))}
          </tr>
        </thead>
        <tbody ref={body} {...pointerHandlers}>
          <Spacer rows={first} />
          {shown.map((row, i) => (
            <tr
              key={id(row)}
              aria-rowindex={first + i + 2}
              className={classes(to && "linked", id(row) === selected && "selected")}
              onClick={to && ((event) => follow(event, to(row)))}
            >
              {columns.map((column) => cell(row, column))}
            </tr>
          ))}
          <Spacer rows={rows.length - first - shown.length} />
        </tbody>
      </table>
    </div>
  );
}
