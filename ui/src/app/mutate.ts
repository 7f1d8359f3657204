import { useMutation } from '@tanstack/react-query';
import { useRouter } from '@tanstack/react-router';
import { useRef } from 'react';
import { changeRequestKeys, isChangeRequest } from '../api/changerequests';
import { ApiError } from '../api/errors';
import { overviewKeys } from '../api/overview';
import { policiesKey } from '../api/policy';
import { texts } from '../i18n';
import { complain, say } from '../ui/toast';
import { client } from './client';

// The error keys for a missing confirmation or note that the namespace policy requires.
const asked = ['unconfirmed', 'note_required'];

export interface Action<T, R> {
  run: (input: T) => Promise<R>;
  /** The success message. */
  done?: string | ((result: R, input: T) => string);
  /** The query keys to invalidate. */
  stale?: readonly (readonly unknown[])[];
  then?: (result: R, input: T) => void;
  /** Called instead of then if the write became a change request, whose page opens next. */
  proposed?: () => void;
  /** Stays on the current page instead of opening the change request, because the page shows the pending change itself. */
  stays?: boolean;
  /** Handles an error. It returns true to suppress the default error message. */
  fail?: (error: unknown) => boolean;
}

/** Returns a mutation that reports its outcome and invalidates the affected queries. It ignores a repeat of a call in progress. */
export function useAction<T = void, R = unknown>({ run, done, stale = [], then, proposed, stays, fail }: Action<T, R>) {
  const router = useRouter({ warn: false }); // the login page has no router
  const running = useRef(new Set<string>());
  const mutation = useMutation<R, unknown, T>({
    mutationFn: run,
    onSuccess: async (result, input) => {
      if (isChangeRequest(result)) {
        proposed?.();
        say(texts().changeRequests.submitted);
        void client.invalidateQueries({ queryKey: changeRequestKeys.all });
        if (stays) return client.invalidateQueries({ queryKey: overviewKeys.pending });
        return router.navigate({ to: '/ns/$ns/drafts/$name', params: { ns: result.namespaceId, name: result.draftId }, ignoreBlocker: true });
      }
      then?.(result, input);
      const said = typeof done === 'function' ? done(result, input) : done;
      if (said) say(said);
      await Promise.all(stale.map((queryKey) => client.invalidateQueries({ queryKey })));
    },
    onError: (error) => {
      if (error instanceof ApiError && asked.includes(error.key)) void client.invalidateQueries({ queryKey: policiesKey }); // the policy has changed since it was loaded
      if (error instanceof ApiError && error.key === 'review_required') void client.invalidateQueries({ queryKey: changeRequestKeys.policies });
      if (!fail?.(error)) complain(error);
    },
    onSettled: (_result, _error, input) => void running.current.delete(JSON.stringify([input])),
  });
  const mutate: typeof mutation.mutate = (...args) => {
    const call = JSON.stringify([args[0]]);
    if (running.current.has(call)) return;
    running.current.add(call);
    mutation.mutate(...args);
  };
  return { ...mutation, mutate };
}
