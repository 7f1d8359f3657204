import type { Gray } from '../../api/config';

/** The state of the config when editing began. */
export interface Base {
  exists: boolean;
  md5: string;
  content: string;
  type: string;
  desc: string;
  app: string;
  tags: string;
  /** The user who published this version, or empty if unknown. */
  user: string;
  listeners: number;
  /** The running rollouts. */
  gray: Gray[];
}

export type Written = Pick<Base, 'content' | 'type' | 'desc' | 'app' | 'tags'>;
