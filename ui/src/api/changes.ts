import { get } from './http';
import type { Write } from './preview';
import type { Answering } from './types';

export interface Subject {
  kind: string;
  namespaceId?: string;
  groupName?: string;
  name?: string;
  /** A gray release, a cluster, or an instance as cluster/ip:port. */
  part?: string;
}

/** A subject before or after. Each kind has its own fields. */
export type State = Record<string, unknown>;

/** The change of one config in a change set, by its digests. */
export interface Made {
  groupName: string;
  dataId: string;
  grayName?: string;
  before: string;
  after: string;
}

export interface ChangeEvent {
  id: string;
  at: number;
  subject: Subject;
  action: 'create' | 'update' | 'delete' | 'call';
  user?: string;
  address?: string;
  job?: string;
  call?: string;
  params?: Record<string, string>;
  note?: string;
  /** The same for the events of one call or job. */
  act?: string;
  before?: State;
  after?: State;
  nid?: string;
  approver?: string;
  configs?: Made[];
  count?: number;
  /** The event removed a config rollout whose content had become the main version. */
  promoted?: boolean;
  undoable: boolean;
}

export interface Timeline {
  items: ChangeEvent[];
  next: string;
  nodes: Answering[] | null;
  /** Why the changes of configs are missing. */
  lacking?: string;
}

export type Asked = Partial<
  Record<'namespaceId' | 'groupName' | 'name' | 'user' | 'kinds' | 'without' | 'cursor', string | undefined> &
    Record<'from' | 'to' | 'limit', number | undefined>
>;

const root = 'v3/console/ext/timeline';

/** How many events the server takes back in one call. */
export const maxUndo = 200;

/** The topic of the live feed has this name too. */
export const changesKey = ['changes'] as const;

export const listChanges = (asked: Asked, signal?: AbortSignal) => get<Timeline>(root, asked, signal);

export const undoChanges = (events: ChangeEvent[]): Write => ({
  method: 'POST',
  path: `${root}/undo`,
  params: { ids: events.map((event) => event.id).join(',') },
});
