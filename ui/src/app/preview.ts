import { useQueries } from '@tanstack/react-query';
import { createElement, useEffect, useRef, useState, type ReactNode } from 'react';
import { ApiError } from '../api/errors';
import type { ServicePreview } from '../api/generated';
import { dryRun, perform, type SecretsChoice, type Write } from '../api/preview';
import type { Form } from '../form/form';
import { useT } from '../i18n';
import { errorText } from '../i18n/errors';
import { spreadsFailure } from '../lib/audience';
import { useDebounced } from '../lib/debounce';
import { useConsent, type ConsentOptions } from './consent';
import { defaultChoice, SecretsQuestion } from './earliersecrets';
import { useFailureGate } from './failure';
import { useAction, type Action } from './mutate';
import { hasInvalidSyntax, useSyntaxGate, withEditorCheck } from './syntax';

export interface Previews {
  /** One preview for each write. While loading, these are the previews of the previous input. */
  data: ServicePreview[] | undefined;
  error: unknown;
  loading: boolean;
  /** The reason why the writes cannot be confirmed. It is false only if data describes the current input. */
  why: string | false;
  /** The checkbox that accepts invalid content, if the writes have any. */
  acceptance: ReactNode;
  /** The checkbox that accepts sending a failing version to more clients, if the writes do so. */
  override: ReactNode;
  /** The question about secrets that would get an earlier value, if there are any. The writes must send its answer, secrets. */
  secretsQuestion: ReactNode;
  secrets: SecretsChoice | undefined;
  refetch: () => void;
}

function useDryRuns(writes: Write[]) {
  const t = useT();
  return useQueries({
    // A preview must not change while the user reads it, so only refetch renews it.
    queries: writes.map((write) => ({
      queryKey: ['dry run', write],
      queryFn: async () => withEditorCheck(t, await dryRun(write)),
      staleTime: 'static' as const,
      gcTime: 0,
      retry: false,
      networkMode: 'always' as const,
    })),
  });
}

/** Runs writes as dry runs, and again whenever they change. */
export function usePreviews(writes: Write[]): Previews {
  const t = useT();
  const wanted = writes.length ? JSON.stringify(writes) : '';
  const settled = useDebounced(wanted);
  const asked = JSON.parse(settled || '[]') as Write[];
  // A dry run without a choice shows the earlier secrets restored, so only keeping them needs a second one.
  const plain = useDryRuns(asked);
  const earlier = plain.flatMap((one) => one.data?.earlierSecrets ?? []);
  const question = JSON.stringify(earlier);
  const [answer, setAnswer] = useState<{ question: string; choice: SecretsChoice }>(); // an answer applies only to the secrets that it was given for
  const choice = answer?.question === question ? answer.choice : defaultChoice(earlier);
  const kept = useDryRuns(choice === 'keep' ? asked.map((write) => ({ ...write, params: { ...write.params, secrets: choice } })) : []);
  const results = kept.length ? kept : plain;
  const loading = settled !== wanted || [...plain, ...kept].some((one) => one.isPending || one.isFetching);
  const error = loading ? undefined : [...plain, ...kept].find((one) => one.error)?.error;
  const shown = useRef<ServicePreview[]>(undefined);
  if (!loading) shown.current = wanted && !error ? results.map((one) => one.data!) : undefined;
  const data = shown.current;
  const syntax = useSyntaxGate(data?.some(hasInvalidSyntax) ?? false);
  const failure = useFailureGate(data?.some(({ effects }) => spreadsFailure(effects)));
  return {
    data,
    error,
    loading,
    why: error
      ? errorText(error)
      : loading || !data
        ? t.preview.loading
        : data.every((one) => !one.effects.length)
          ? t.preview.nothing
          : syntax.why || failure.why || (earlier.length > 0 && !choice && t.preview.earlierSecrets.choose),
    acceptance: syntax.field,
    override: failure.field,
    secretsQuestion: earlier.length > 0 && createElement(SecretsQuestion, { all: earlier, choice, onChange: (next) => setAnswer({ question, choice: next }) }),
    secrets: choice,
    refetch: () => [...plain, ...kept].forEach((one) => void one.refetch()),
  };
}

interface Options<R, S> extends Omit<Action<void, R>, 'run'> {
  /** The form that the write comes from. It shows the errors of its fields, and stops the write after a conflict. */
  form?: Pick<Form<object>, 'showError'> & { prepare: () => Promise<S> };
  consent?: ConsentOptions;
  /** Replaces the default request, for example to add parameters that the dry run must not get, or the form's merged values. */
  send?: (write: Write, said: object, submission: S) => Promise<R>;
}

/**
 * A write that can be confirmed only after its preview has loaded. The preview decides whether it is
 * submitted as a change request. Pass undefined while the input is incomplete.
 */
export function usePreviewedWrite<R = unknown, S = unknown>(
  ns: string,
  write: Write | undefined,
  { form, consent: options, send = perform, fail, ...rest }: Options<R, S>,
) {
  const preview = usePreviews(write ? [write] : []);
  const consent = useConsent(ns, { ...options, approval: preview.data?.[0]?.requiresApproval ?? false });
  const action = useAction<void, R>({
    ...rest,
    run: async () => {
      const submission = await form?.prepare();
      return send(write!, { ...consent.said, secrets: preview.secrets }, submission as S);
    },
    fail: (error) => {
      if (error instanceof ApiError && ['review_required', 'rolled_back_gets_traffic', 'earlier_secrets'].includes(error.key ?? '')) preview.refetch();
      if (fail?.(error)) return true;
      form?.showError(error);
      return form !== undefined;
    },
  });
  const showError = form?.showError;
  const fieldError = preview.error instanceof ApiError && preview.error.field ? preview.error : undefined;
  useEffect(() => showError?.(fieldError), [showError, fieldError]);
  return { preview, consent, action, effects: preview.data?.[0]?.effects ?? [], why: preview.why || consent.why };
}

export type PreviewedWrite = Pick<ReturnType<typeof usePreviewedWrite>, 'preview' | 'consent' | 'why'> & { action: { isPending: boolean; mutate: () => void } };
