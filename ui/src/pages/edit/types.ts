/** What the editing began from. */
export interface Base {
  exists: boolean;
  md5: string;
  content: string;
  type: string;
  desc: string;
  app: string;
  tags: string;
  version: string;
  listeners: number;
  /** The names of the gray releases that run. */
  gray: string[];
}

export type Written = Pick<Base, 'content' | 'type' | 'desc' | 'app' | 'tags'>;
