import { ONCE, useApi } from "@/api/useApi";
import { useDebounced } from "@/lib/hooks";
import { type Binding, Field } from "@/ui/Field";

/** The name of a stream, with suggestions. */
export function StreamField(props: Binding & { label?: string; placeholder?: string; required?: boolean }) {
  const { data } = useApi("GET /streams", { q: useDebounced(props.value), limit: 20 }, { ...ONCE, keep: true });
  return <Field label="Stream" suggestions={data?.streams.map(({ name }) => name) ?? []} {...props} />;
}
