import { texts } from '../../i18n';
import { errorText } from '../../i18n/errors';

type Undo = () => Promise<unknown>;

/** Registers how to undo the step that has just succeeded. */
export type OnFailure = (undo: Undo) => void;

/** Runs a save that has several steps. If a step fails, it undoes the earlier steps in reverse order. */
export async function allOrNothing(run: (onFailure: OnFailure) => Promise<unknown>): Promise<void> {
  const undos: Undo[] = [];
  try {
    await run((undo) => undos.unshift(undo));
  } catch (error) {
    let isUndone = true;
    for (const undo of undos) await undo().catch(() => (isUndone = false));
    throw isUndone ? error : new Error(`${errorText(error)} ${texts().access.partlySaved}`);
  }
}
