import { Page, Tabs } from "@/ui/Layout";
import { Allow } from "./Allow";
import { Denials } from "./Denials";
import { Explain } from "./Explain";
import { Identities } from "./Identities";
import { CreateKey, Keys } from "./Keys";

const TABS = { "": "Users and roles", keys: "Keys", denials: "Denials", explain: "Explain" };
const VIEWS = new Map([
  ["keys", Keys],
  ["denials", Denials],
  ["explain", Explain],
]);

export function AccessPage({ tab }: { tab: string }) {
  const View = VIEWS.get(tab) ?? Identities;
  return (
    <Page
      title="Access"
      actions={
        <>
          <Allow />
          <CreateKey />
        </>
      }
    >
      <Tabs base="/access" tabs={TABS} current={tab} />
      <View />
    </Page>
  );
}
