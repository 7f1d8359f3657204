import type { BulkItem, BulkView } from './generated';
import { get, post, type Params } from './http';
import type { Said } from './policy';
import type { Write } from './preview';

const root = 'v3/console/ext/bulk';

export type Outcome = BulkItem['outcome'];

export interface Target {
  kind: 'config' | 'instance' | 'service';
  namespaceId: string;
  groupName: string;
  dataId?: string;
  serviceName?: string;
  clusterName?: string;
  ip?: string;
  port?: number;
  ephemeral?: boolean;
}

/** The state of a bulk plan item before or after the plan is applied. */
export interface Seen {
  md5?: string;
  size?: number;
  enabled?: boolean;
  weight?: number;
  type?: string;
  appName?: string;
  desc?: string;
  tags?: string[];
}

/** The maximum number of items in a bulk plan. */
export const maxPlanned = 1000;

/** The Go types of these fields depend on the action of the plan. */
export interface Item extends BulkItem {
  target: Target;
  before: Seen | null;
  after: Seen | null;
}

export interface Plan extends BulkView {
  items: Item[];
}

export interface Ask {
  action: string;
  namespaceId: string;
  /** The selected items. If omitted, the plan covers all items that match the filter in `more`. */
  selection?: readonly object[];
  more?: Params;
}

export const makePlan = ({ action, namespaceId, selection, more = {} }: Ask) =>
  post(`${root}/plan`, { action, namespaceId, ...(selection ? { selection: JSON.stringify(selection) } : { query: true }), ...more }) as Promise<Plan>;

export const readPlan = (id: string) => get(`${root}/${id}`) as Promise<Plan>;

export const applyPlan = (id: string, said: Said) => post(`${root}/${id}/apply`, { ...said }, { long: true }) as Promise<Plan>;

/** The request that applies a plan, for its preview. Only plans that change configs have one. */
export const planWrite = (id: string): Write => ({ method: 'POST', path: `${root}/${id}/apply`, params: {}, long: true });

export const undoPlan = (id: string) => post(`${root}/${id}/undo-plan`, {}) as Promise<Plan>;
