import { get } from './http';
import type { AttributeChange, Write } from './preview';
import type { Answering } from './types';

export interface Subject {
  kind: string;
  namespaceId?: string;
  groupName?: string;
  name?: string;
  /** A rollout name, a cluster name, or an instance as cluster/ip:port. */
  part?: string;
}

/** The state of a subject before or after a change. The fields depend on the subject's kind. */
export type State = Record<string, unknown>;

/** The change to one config in a change set. before and after are content digests. */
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
  /** The operation ID, shared by all events of one request or job. */
  act?: string;
  before?: State;
  after?: State;
  nid?: string;
  approver?: string;
  configs?: Made[];
  count?: number;
  /** The event removed a config rollout whose content had become the main version. */
  promoted?: boolean;
  /** The attributes that a publish changed, if it left the content as it was. */
  attributes?: AttributeChange[];
  /** An address drain or its undo. */
  drain?: boolean;
  undoable: boolean;
}

/** A recent change that is related to a problem. */
export interface PossibleCause {
  /** The change touched the problem's service or config, a config that the service listens to, or a dependency. */
  relation: 'service' | 'config' | 'listened' | 'dependency';
  id: string;
  at: number;
  namespaceId?: string;
  summary: string;
  /** The console route of the diff. */
  link: string;
  undoLink?: string;
  undoCommand?: string;
  undone?: boolean;
  /** Up to two more candidates. */
  others?: Omit<PossibleCause, 'others'>[];
}

export interface ChangeHistory {
  items: ChangeEvent[];
  next: string;
  nodes: Answering[] | null;
  /** The reason why config changes are missing from the page. */
  lacking?: string;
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

export const listChanges = (asked: Asked, signal?: AbortSignal) => get<ChangeHistory>(root, asked, signal);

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
