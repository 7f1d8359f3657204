import { useMutation } from '@tanstack/react-query';
import { useRouter } from '@tanstack/react-router';
import { draftKeys, isProposal } from '../api/drafts';
import { ApiError } from '../api/errors';
import { overviewKeys } from '../api/overview';
import { policiesKey } from '../api/policy';
import { texts } from '../i18n';
import { complain, say } from '../ui/toast';
import { client } from './client';

// Refusals of who has not said what the policy of the namespace asks for.
const asked = ['unconfirmed', 'note_required'];

export interface Act<T, R> {
  run: (input: T) => Promise<R>;
  /** What to say when it is done. */
  done?: string | ((result: R, input: T) => string);
  /** The queries whose answers are no longer true. */
  stale?: readonly (readonly unknown[])[];
  then?: (result: R, input: T) => void;
  /** In the place of then, if the write has become a draft. The draft's page opens next. */
  proposed?: () => void;
  /** The page says itself that a change waits, so it stays open. */
  stays?: boolean;
  /** Deals with an error itself; true if nothing more need be said. */
  fail?: (error: unknown) => boolean;
}

/** A write: says how it went and renews what it touched. */
export function useAct<T = void, R = unknown>({ run, done, stale = [], then, proposed, stays, fail }: Act<T, R>) {
  const router = useRouter({ warn: false }); // the login has none
  return useMutation<R, unknown, T>({
    mutationFn: run,
    onSuccess: async (result, input) => {
      if (isProposal(result)) {
        proposed?.();
        say(texts().drafts.submitted);
        void client.invalidateQueries({ queryKey: draftKeys.all });
        if (stays) return client.invalidateQueries({ queryKey: overviewKeys.pending });
        return router.navigate({ to: '/ns/$ns/drafts/$name', params: { ns: result.namespaceId, name: result.draftId }, ignoreBlocker: true });
      }
      then?.(result, input);
      const said = typeof done === 'function' ? done(result, input) : done;
      if (said) say(said);
      await Promise.all(stale.map((queryKey) => client.invalidateQueries({ queryKey })));
    },
    onError: (error) => {
      if (error instanceof ApiError && asked.includes(error.key)) void client.invalidateQueries({ queryKey: policiesKey }); // it came meanwhile
      if (error instanceof ApiError && error.key === 'review_required') void client.invalidateQueries({ queryKey: draftKeys.policies });
      if (!fail?.(error)) complain(error);
    },
  });
}
