import { ApiError } from '../../api/errors';
import { trafficKeys } from '../../api/traffic';
import { client } from '../../app/client';
import { useAction } from '../../app/mutate';
import { errorText } from '../../i18n/errors';
import { Strip } from '../../ui/states';

/** A dialog's write. The data is reloaded before the dialog closes, because the next write needs the new revision. */
export const useWrite = (write: () => Promise<unknown>, then: () => void) =>
  useAction({ run: () => write().finally(() => client.invalidateQueries({ queryKey: trafficKeys.all })), then, fail: () => true });

export const isUnsafe = (error: unknown) => error instanceof ApiError && error.key === 'plan_unsafe';

const reveal = (element: HTMLElement | null) => void element?.scrollIntoView({ block: 'nearest' });

export function Refusal({ error }: { error: unknown }) {
  if (!error) return null;
  return (
    <div role="alert" ref={reveal}>
      <Strip tone="bad">{errorText(error)}</Strip>
    </div>
  );
}
