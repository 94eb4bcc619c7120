import { features } from "@/api/live";
import type { Session } from "@/api/types";
import { segments, useAddress } from "@/lib/router";
import { useStore } from "@/lib/store";
import { classes } from "@/lib/text";
import { Icon, type IconName } from "@/ui/Icon";
import { Link } from "@/ui/Link";

const section = (icon: IconName, label: string, to = `/${icon}`) => ({ icon, label, to });

const GROUPS = {
  "": [section("overview", "Overview", "/"), section("map", "Map")],
  Data: [section("streams", "Streams"), section("queues", "Queues"), section("topics", "Topics")],
  Processing: [section("consumers", "Consumers"), section("deliveries", "Deliveries"), section("sql", "SQL")],
  Operations: [
    section("cluster", "Cluster"),
    section("access", "Access"),
    section("events", "Events"),
    section("usage", "Usage"),
  ],
};

export const SECTIONS = Object.values(GROUPS).flat();

export const Brand = () => (
  <div className="brand">
    <Icon name="mark" size={22} />
    Weir
  </div>
);

export function Menu({ current, open, onChoose }: { current: Session; open: boolean; onChoose(): void }) {
  const active = `/${segments(useAddress())[0] ?? ""}`;
  const { queues, topics } = useStore(features) ?? current.features;
  const unused = [!queues && "/queues", !queues && !topics && "/topics"].filter((to) => to !== active);
  return (
    <nav className={classes("menu", open && "open")} aria-label="Sections">
      <Brand />
      {Object.entries(GROUPS).map(([group, sections]) => (
        <div key={group} className="menu-group">
          {group && <small>{group}</small>}
          {sections
            .filter(({ to }) => !unused.includes(to))
            .map(({ icon, label, to }) => (
              <Link key={to} to={to} aria-current={to === active ? "page" : undefined} onClickCapture={onChoose}>
                <Icon name={icon} />
                {label}
              </Link>
            ))}
        </div>
      ))}
      <div className="menu-group menu-foot">
        <a href="/manual/" target="_blank" rel="noreferrer">
          <Icon name="manual" />
          Manual
        </a>
      </div>
      <small>
        {current.region} · {current.version}
        {current.read_only && " · read-only"}
      </small>
    </nav>
  );
}
