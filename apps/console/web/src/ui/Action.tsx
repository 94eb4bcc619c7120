import { type FormEvent, type ReactNode, useEffect, useState } from "react";
import { flushSync } from "react-dom";
import { type Args, call, localError, type Reply, type Result, type Route } from "@/api/client";
import { commandFor, inFormsWords } from "@/api/command";
import { permissionFor, useObstacle } from "@/api/permissions";
import type { Done } from "@/api/types";
import { changes } from "@/api/useApi";
import { useDebounced } from "@/lib/hooks";
import { createStore } from "@/lib/store";
import { sentence, visible } from "@/lib/text";
import { Button, type ButtonProps } from "./Button";
import { Command } from "./Copy";
import { Field, type Form, useForm } from "./Field";
import { Failure } from "./Loaded";
import { Dialog } from "./Overlay";
import { Code } from "./Payload";
import { Notice } from "./Status";

interface Props<R extends Route, Name extends string> extends Pick<ButtonProps, "kind" | "icon"> {
  label: string;
  /** Of the dialog; by default the label. */
  title?: string;
  /** The label of the dialog's button; by default the first word of the title. */
  verb?: string;
  route: R;
  /** The permission, where route and arguments do not tell it. */
  needs?: string;
  initial?: Record<Name, string>;
  /** Fetches values that replace the initial ones when the dialog opens. */
  load?(): Promise<Record<Name, string>>;
  /** `id` stays the same until a value changes, so that the console can recognize a repetition. */
  args(values: Record<Name, string>, id: string): Args<R>;
  /** For routes that api.def has no command for. */
  command?(values: Record<Name, string>, id: string): string;
  /** Why these values cannot be sent. */
  check?(values: Record<Name, string>): string | undefined;
  /** Before a change that replaces a whole value: whether the cluster still has what the form was filled from. */
  isCurrent?(values: Record<Name, string>): Promise<boolean>;
  /** If it has not: the cause and the remedy, after "Nothing was saved, because". */
  outdated?: string;
  /** A name that the user must type, because the change cannot be undone. */
  confirm?: string;
  /** Replaces the form after success. Without it, the dialog closes. */
  result?(reply: Reply<R>): ReactNode;
  receipt?(reply: Reply<R>): Receipt;
  onDone?(values: Record<Name, string>): void;
  children?: ReactNode | ((form: Form<Name>) => ReactNode);
}

interface Receipt {
  text: string;
  /** The address of what was created. */
  to?: string;
  failed?: boolean;
  warnings?: string;
}

/** The outcome of the last change whose dialog is gone. */
export const lastReceipt = createStore<Receipt | null>(null);

const OUTDATED = "somebody has changed this since the page read it. Cancel, and open the form again.";

/** What a command has printed under its own name, although it succeeded. */
function warningsOf({ output = "" }: Partial<Done>): string {
  return [...output.matchAll(/^weir(?:ctl)?: (.+)/gm)].map(([, text = ""]) => sentence(text)).join(" ");
}

/** A change: a button, and a dialog with its form and the same change as a command. */
export function Action<R extends Route, Name extends string = never>(props: Props<R, Name>) {
  const { label, title = label, kind, icon, route, args, initial = {} as Record<Name, string> } = props;
  const [opened, setOpened] = useState<Props<R, Name> & { title: string; values: Record<Name, string> | Error }>();
  const obstacle = useObstacle(props.needs ?? permissionFor(route, args(initial, "")));
  const open = async () =>
    setOpened({ ...props, title, values: props.load ? await props.load().catch((error: Error) => error) : initial });
  const close = () => setOpened(undefined);
  // The button may turn from Pause into Resume meanwhile. Its open dialog must not.
  const chosen = opened && opened.title !== title ? opened : props;
  return (
    <>
      <Button kind={kind} icon={obstacle ? "lock" : icon} disabled={Boolean(obstacle)} title={obstacle} onClick={open}>
        {label}
      </Button>
      {opened && (
        <Dialog title={opened.title} onClose={close}>
          {opened.values instanceof Error ? (
            <Failure error={localError("failed", opened.values.message)} />
          ) : (
            <ActionForm
              {...chosen}
              title={opened.title}
              initial={opened.values}
              isCurrent={opened.isCurrent}
              onClose={close}
            />
          )}
        </Dialog>
      )}
    </>
  );
}

type FormProps<R extends Route, Name extends string> = Props<R, Name> & {
  title: string;
  initial: Record<Name, string>;
  onClose(): void;
};

/** What a command would ask on a terminal (apps/cli/common/confirm.h). */
interface Question {
  question: string;
  effects: string;
}

const questionOf = (reply?: object) => {
  const result = (reply as Partial<Done> | undefined)?.result as Partial<Question> | undefined;
  return result?.question === undefined ? undefined : (result as Question);
};

/** The question of a deletion, with what it would destroy or break. Null while it loads. */
function useDeletion<R extends Route>(route: R, args: Args<R>, applies: boolean) {
  const [reply, setReply] = useState<Result<R>>();
  const [first] = useState(args);
  useEffect(() => {
    if (applies) call(route, { ...first, ask: "only" }).then(setReply);
  }, [route, first, applies]);
  if (applies && !reply) return null;
  return reply?.error ? { question: "What this affects is not known.", effects: "" } : questionOf(reply?.data);
}

function ActionForm<R extends Route, Name extends string>(props: FormProps<R, Name>) {
  const { title, verb = title.split(" ")[0], route, confirm, result, children, onClose } = props;
  const form = useForm(props.initial);
  const [typed, setTyped] = useState("");
  const [busy, setBusy] = useState(false);
  const [outcome, setOutcome] = useState<Result<R>>();
  const args = props.args(form.values, form.id);
  const command = props.command?.(form.values, form.id) ?? commandFor(route, args);
  const obstacle = useObstacle(useDebounced(permissionFor(route, args))) ?? props.check?.(form.values);
  const isCommand = Boolean(commandFor(route, args));
  const deletion = useDeletion(route, args, isCommand && Boolean(confirm) && /^DELETE |purge$/.test(route));
  const [asked, setAsked] = useState<Question & { id: string }>();
  const isAsked = asked?.id === form.id;
  const question = isAsked ? asked : deletion;
  const blocked = busy || deletion === null || Boolean(obstacle) || typed !== (confirm ?? "");

  const send = async (): Promise<Result<R>> => {
    const isCurrent = await props.isCurrent?.(form.values).catch((error: Error) => error);
    if (isCurrent instanceof Error) return { error: localError("failed", isCurrent.message) };
    if (isCurrent !== false) return call(route, isCommand && !confirm && !isAsked ? { ...args, ask: "first" } : args);
    changes.set(changes.get() + 1);
    return { error: localError("conflict", `Nothing was saved, because ${props.outdated ?? OUTDATED}`) };
  };

  const onSubmit = async (event: FormEvent) => {
    event.preventDefault();
    event.stopPropagation();
    const element = event.currentTarget;
    setBusy(true);
    const reply = await send();
    setBusy(false);
    const next = questionOf(reply.data);
    if (reply.error) reply.error = { ...reply.error, message: inFormsWords(reply.error.message, route, element) };
    setOutcome(next ? undefined : reply);
    if (next && !element.isConnected) lastReceipt.set({ text: `${title}: nothing was changed.`, failed: true });
    if (next) return setAsked({ ...next, id: form.id });
    if (reply.error && !element.isConnected)
      lastReceipt.set({ text: `${title}: ${reply.error.message}`, failed: true });
    if (reply.error) return;
    if (!result) {
      lastReceipt.set(
        props.receipt?.(reply.data) ?? {
          text: `${title}: accepted.`,
          warnings: warningsOf(reply.data as Partial<Done>),
        },
      );
      onClose();
    }
    // Leave the page of a deleted resource before it is refreshed.
    flushSync(() => props.onDone?.(form.values));
    changes.set(changes.get() + 1);
  };

  if (outcome?.data && result) {
    return (
      <>
        {result(outcome.data)}
        <Button className="end" autoFocus onClick={onClose}>
          Done
        </Button>
      </>
    );
  }
  return (
    <form className="stack" onSubmit={onSubmit}>
      {typeof children === "function" ? children(form) : children}
      {question?.question && (
        <Notice tone="warning" role="alert">
          <b>{visible(question.question)}</b>
          {question.effects.split("\n").map((line) => line && <p key={line}>{visible(line)}</p>)}
        </Notice>
      )}
      {confirm && <Field label={`Type ${confirm} to confirm`} value={typed} onChange={setTyped} />}
      {command && (
        <div className="field">
          <small>The same as a command</small>
          <Command text={command} />
        </div>
      )}
      {obstacle && <Notice tone="info">{obstacle}</Notice>}
      {!busy && <Failure error={outcome?.error} />}
      <div className="row end">
        <Button disabled={busy} onClick={onClose}>
          Cancel
        </Button>
        <Button
          type="submit"
          kind={confirm || isAsked ? "danger" : "primary"}
          icon={busy ? "busy" : undefined}
          disabled={blocked}
        >
          {isAsked ? `Yes, ${verb?.toLowerCase()}` : verb}
        </Button>
      </div>
    </form>
  );
}

/** A `result` that shows what the command printed. */
export const showOutput = ({ output }: Done) => <Code text={output.trim() || "Done."} />;

/** For the value of a number field that may be empty. */
export const optionalNumber = (text: string) => (text ? Number(text) : undefined);

export const POSITION_HINT = "trim-horizon (the oldest), latest, or a time such as 2h or 14:00";
