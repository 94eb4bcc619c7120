import { Page, Tabs } from "@/ui/Layout";
import { Applications } from "./Applications";
import { Workbench } from "./Workbench";
import "./sql.css";

export function SqlPage({ tab }: { tab: string }) {
  return (
    <Page title="SQL">
      <Tabs base="/sql" tabs={{ "": "Editor", apps: "Applications" }} current={tab} />
      {tab === "apps" ? <Applications /> : <Workbench />}
    </Page>
  );
}
