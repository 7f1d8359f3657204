import { useForm as useFormState, useSelector } from '@tanstack/react-form';
import { useEffect, useRef, useState, type ChangeEvent } from 'react';
import { ApiError } from '../api/errors';
import { useAction, type Action } from '../app/mutate';
import { useT } from '../i18n';
import { changesOf, merge, trimmed, type Conflict, type Name, type Values } from './values';

/** The message of each field that breaks a rule. */
export type Problems<V> = Partial<Record<Name<V>, string | false | undefined>>;

/** How a form reads the item that it edits. */
export interface Editing<V, S> {
  id: string;
  /** Reads the item from the server, not from the query cache. */
  read: () => Promise<S>;
  valuesOf: (item: S) => V;
}

/** Describes the item that a form edits. id names the form's row in test/console-ui/forms, and must be a literal. */
export const editing = <V, S>(id: string, read: () => Promise<S>, valuesOf: (item: S) => V): Editing<V, S> => ({ id, read, valuesOf });

/** What a form saves. */
export interface Submission<V, S> {
  /** The trimmed values. In an edit, each field that the user did not change has its current value on the server. */
  values: V;
  /** The fields of values that differ from before. */
  changed: Partial<V>;
  /** The current values on the server, or the initial values if the form creates an item. */
  before: V;
  /** The item as it was just read, with its revision. It is undefined if the form creates an item. */
  stored: S | undefined;
}

/** Stops a submission because someone else has changed the same fields. */
export class Overtaken extends Error {
  constructor(readonly conflicts: Conflict[]) {
    super('changed by another user');
  }
}

// Stops a submission whose form was closed before it was sent.
class Closed extends Error {}

interface Options<V, S, R> extends Omit<Action<void, R>, 'run'> {
  /** The values when the form opens. Later changes are ignored. */
  initial: V;
  edit?: Editing<V, S> | false | undefined;
  /** The fields that are not trimmed, such as passwords and content. */
  raw?: readonly Name<V>[];
  /** Checks the trimmed values. */
  rules?: (values: V) => Problems<V>;
  /** The form field of each server parameter that has another name. */
  params?: Record<string, Name<V>>;
  /** Omit it if a previewed write sends the values. */
  save?: (submission: Submission<V, S>) => Promise<R>;
}

/** The state of a form. The components in fields.tsx and dialog.tsx render it. */
export interface Form<V, S = unknown> {
  /** The values as typed. */
  typed: V;
  /** The trimmed values. */
  values: V;
  changed: Partial<V>;
  isEdited: boolean;
  set<N extends Name<V>>(name: N, value: V[N]): void;
  /** Returns the props of a text input. */
  bind(name: Name<V>): { value: string; onChange: (event: ChangeEvent<HTMLElement & { value: string }>) => void };
  /** Starts again with other initial values. */
  reset(values: V): void;
  /** Returns the broken rule of a field that the user has changed. */
  problemOf(name: Name<V>): string | undefined;
  /** The reason why the form cannot be submitted yet, or false. */
  why: string | false;
  busy: boolean;
  submit(): void;
  /** Reads the edited item again, and merges it into the form. It throws Overtaken after a conflict. */
  prepare(): Promise<Submission<V, S>>;
  /** The error of the last submission. */
  error: unknown;
  showError(error: unknown): void;
  /** The field at which the server's error belongs. */
  errorField: string | undefined;
  conflicts: Conflict[];
  /** Replaces the user's value with the other side of a conflict. */
  acceptTheirs(conflict: Conflict): void;
  /** The fields that are on the screen, and so can show their own errors. */
  shown: Set<string>;
}

function withTheirs(value: unknown, { key, theirs }: Conflict): unknown {
  if (key === undefined) return theirs;
  const others = (value as { key: string }[]).filter((pair) => pair.key !== key);
  return theirs === undefined ? others : [...others, { key, value: theirs }];
}

function useIsOpen() {
  const isOpen = useRef(true);
  useEffect(() => {
    isOpen.current = true;
    return () => {
      isOpen.current = false;
    };
  }, []);
  return isOpen;
}

/** Holds the values of a form, checks them, and saves what the user has changed. */
export function useForm<V extends Values, S = unknown, R = unknown>(options: Options<V, S, R>): Form<V, S> {
  const { initial, edit, raw, rules, params, save, fail, ...outcome } = options;
  const t = useT();
  const [defaultValues] = useState<object>(initial);
  const api = useFormState({ defaultValues: defaultValues as Record<string, string> }); // Form<V> supplies the types
  const typed = useSelector(api.store, (state) => state.values) as V;
  const meta = useSelector(api.store, (state) => state.fieldMetaBase);
  const [base, setBase] = useState(initial);
  const [error, showError] = useState<unknown>();
  const [shown] = useState(() => new Set<string>());
  const isOpen = useIsOpen();
  const values = trimmed(base, typed, raw);
  const changed = changesOf(base, values);
  const isEdited = Object.keys(changed).length > 0;
  const problems = rules?.(values) ?? ({} as Problems<V>);
  const conflicts = error instanceof Overtaken ? error.conflicts : [];
  const param = error instanceof ApiError ? error.field : undefined;
  const errorField = param && (params?.[param] ?? param);
  const set = (name: string, value: unknown) => {
    api.setFieldValue(name, () => value as string);
    if (name === errorField) showError(undefined);
  };
  const prepare = async (): Promise<Submission<V, S>> => {
    if (!edit) return { values, changed, before: base, stored: undefined };
    const stored = await edit.read();
    if (!isOpen.current) throw new Closed();
    const before = edit.valuesOf(stored);
    const merged = merge(base, values, before);
    for (const [name, value] of Object.entries(changesOf(values, merged.values))) api.setFieldValue(name, () => value as string, { dontUpdateMeta: true });
    setBase(before);
    if (merged.conflicts.length) throw new Overtaken(merged.conflicts);
    return { values: merged.values, changed: changesOf(before, merged.values), before, stored };
  };
  const action = useAction<void, R>({
    ...outcome,
    run: async () => {
      showError(undefined);
      return save!(await prepare());
    },
    fail: (cause) => {
      if (cause instanceof Closed || fail?.(cause)) return true;
      showError(cause);
      return isOpen.current; // otherwise, a toast reports the error
    },
  });
  const why = Object.values<string | false | undefined>(problems).find(Boolean) || (Boolean(edit) && !isEdited && t.edit.unchanged);
  return {
    ...{ typed, values, changed, isEdited, set, why, prepare, error, showError, errorField, conflicts, shown },
    bind: (name) => ({ value: String(typed[name] ?? ''), onChange: (event) => set(name, event.target.value) }),
    reset: (next) => {
      api.reset(next as Record<string, string>, { keepDefaultValues: true });
      setBase(next);
      showError(undefined);
    },
    problemOf: (name) => (meta[name]?.isTouched && problems[name]) || undefined,
    busy: action.isPending,
    submit: () => {
      if (!why) action.mutate();
    },
    acceptTheirs: (conflict) => {
      set(conflict.field, withTheirs(typed[conflict.field as Name<V>], conflict));
      const rest = conflicts.filter((one) => one !== conflict);
      showError(rest.length ? new Overtaken(rest) : undefined);
    },
  };
}
