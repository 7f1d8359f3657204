import { ApiError } from '../../api/errors';
import { steeringKeys } from '../../api/steering';
import { client } from '../../app/client';
import { useAct } from '../../app/mutate';
import { useT } from '../../i18n';
import { errorText } from '../../i18n/errors';
import { Strip } from '../../ui/states';

/** A dialog's write. The page is read again before the dialog closes: the next one needs the new revision. */
export const useWrite = (write: () => Promise<unknown>, then: () => void) =>
  useAct({ run: () => write().finally(() => client.invalidateQueries({ queryKey: steeringKeys.all })), then, fail: () => true });

export const isUnsafe = (error: unknown) => error instanceof ApiError && error.key === 'plan_unsafe';

const reveal = (element: HTMLElement | null) => void element?.scrollIntoView({ block: 'nearest' });

export function Refusal({ error }: { error: unknown }) {
  const t = useT();
  if (!error) return null;
  const known = error instanceof ApiError && (t.plans.refusals as Record<string, string>)[error.key];
  return <div role="alert" ref={reveal}><Strip tone="bad">{known || errorText(error)}</Strip></div>;
}
