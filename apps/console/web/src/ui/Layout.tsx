import { createContext, type ReactNode, useContext } from "react";
import { UNKNOWN } from "@/lib/format";
import { classes, visible } from "@/lib/text";
import { Icon, type IconName } from "./Icon";
import { Link } from "./Link";

interface PageProps {
  title: string;
  /** The list that this page belongs to. Its address is its name in lower case. */
  parent?: string;
  summary?: ReactNode;
  actions?: ReactNode;
  children: ReactNode;
}

export function Page({ title, parent, summary, actions, children }: PageProps) {
  return (
    <>
      <header className="page-head">
        <div className="page-title">
          {parent && (
            <>
              <Link to={`/${parent.toLowerCase()}`}>{parent}</Link>
              <Icon name="right" />
            </>
          )}
          <h1>{visible(title)}</h1>
        </div>
        {summary && <div className="page-summary">{summary}</div>}
        {actions && <div className="row end">{actions}</div>}
      </header>
      {children}
    </>
  );
}

/** `tabs` has labels by the segment that follows `base`; the first one's is "". */
export function Tabs({ base, tabs, current }: { base: string; tabs: Record<string, string>; current: string }) {
  return (
    <nav className="tabs" aria-label="Tabs">
      {Object.entries(tabs).map(([tab, label]) => (
        <Link key={tab} to={tab ? `${base}/${tab}` : base} aria-current={tab === current ? "page" : undefined}>
          {label}
        </Link>
      ))}
    </nav>
  );
}

interface CardProps {
  title?: string;
  aside?: ReactNode;
  /** No padding around the content, for tables and lists. */
  flush?: boolean;
  children: ReactNode;
}

export function Card({ title, aside, flush, children }: CardProps) {
  return (
    <section className="card" aria-label={title}>
      {title && (
        <header>
          <h2>{visible(title)}</h2>
          {aside && <div className="row end">{aside}</div>}
        </header>
      )}
      <div className={classes(!flush && "card-body stack")}>{children}</div>
    </section>
  );
}

/** Within a list that may be incomplete, and so cannot say that there are none. */
export const IsPartial = createContext(false);

export function Empty({ icon, title, children }: { icon?: IconName; title: string; children?: ReactNode }) {
  const isPartial = useContext(IsPartial);
  return (
    <div className={classes("empty", icon && "large")}>
      {icon && <Icon name={icon} size={40} />}
      <p className="empty-title">{isPartial ? "None that you may see." : visible(title)}</p>
      {children}
    </div>
  );
}

/** A value for a cell: unknown becomes a dash, and hidden characters in a string become escapes. */
export const display = (value: ReactNode) => (typeof value === "string" ? visible(value) : (value ?? UNKNOWN));

/** Values by label. A value of false leaves its line out. */
export function Facts({ facts }: { facts: Record<string, ReactNode> }) {
  return (
    <dl className="facts">
      {Object.entries(facts)
        .filter(([, value]) => value !== false)
        .map(([label, value]) => (
          <div key={label}>
            <dt>{visible(label)}</dt>
            <dd>{display(value)}</dd>
          </div>
        ))}
    </dl>
  );
}
