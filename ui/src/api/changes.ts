import type { ChangesEvent, ChangesPage } from './generated';
import { get } from './http';
import type { Write } from './preview';

/** The state of a subject before or after a change. The fields depend on the subject's kind. */
export type State = Record<string, unknown>;

export interface ChangeEvent extends ChangesEvent {
  before?: State;
  after?: State;
}

export interface ChangeHistory extends ChangesPage {
  items: ChangeEvent[];
}

export type Asked = Partial<
  Record<'namespaceId' | 'groupName' | 'name' | 'user' | 'kinds' | 'without' | 'cursor', string | undefined> &
    Record<'from' | 'to' | 'limit', number | undefined>
>;

const root = 'v3/console/ext/timeline';

/** The maximum number of events in one undo request. */
export const maxUndo = 200;

/** The query key of the change history. It is also the name of the live update topic. */
export const changesKey = ['changes'] as const;

export const listChanges = (asked: Asked, signal?: AbortSignal) => get(root, asked, signal) as Promise<ChangeHistory>;

export const undoChanges = (events: ChangeEvent[]): Write => ({
  method: 'POST',
  path: `${root}/undo`,
  long: true,
  params: { ids: events.map((event) => event.id).join(',') },
});

/** Like undoChanges, for a preview. Only the undo itself asks whether to cut off clients. */
export function previewOfUndo(events: ChangeEvent[]): Write {
  const write = undoChanges(events);
  return { ...write, params: { ...write.params, force: true } };
}
