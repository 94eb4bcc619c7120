/** Lists that the console filters, sorts and pages. Their state is in the address. */
import type { Envelope, Paged } from "@/api/types";
import { count, plural } from "@/lib/format";
import { useDebounced } from "@/lib/hooks";
import { here, navigate, useParam } from "@/lib/router";
import { Button } from "./Button";
import type { Binding } from "./Field";
import { without } from "./Loaded";

/** A parameter whose change leads back to the first page. */
export function useListParam(name: string, fallback = ""): Binding {
  const [value] = useParam(name, fallback);
  return { value, onChange: (next) => navigate(here({ [name]: next, cursor: null }), { replace: true }) };
}

export function useListing() {
  const filter = useListParam("q");
  const [cursor] = useParam("cursor");
  return { filter, page: { q: useDebounced(filter.value, 150), cursor } };
}

export function Pager({ page, shown, noun }: { page: Envelope & Paged; shown: number; noun: string }) {
  const [cursor] = useParam("cursor");
  if (!shown && !cursor) return null;
  return (
    <div className="card-bar">
      {shown < page.total && `${count(shown)} of `}
      {plural(page.total, noun)}
      {noun === "stream" && without(page) && `; figures ${without(page)}`}
      {(cursor || page.cursor) && (
        <div className="row end">
          <Button disabled={!cursor} onClick={() => navigate(here({ cursor: null }))}>
            First page
          </Button>
          <Button disabled={!page.cursor} onClick={() => navigate(here({ cursor: page.cursor }))}>
            Next page
          </Button>
        </div>
      )}
    </div>
  );
}
