import type { ConfigsConfigOne, ConfigsGrayOne } from '../../api/generated';
import { typeOf } from '../../lib/lint/check';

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
  gray: ConfigsGrayOne[];
}

export function baseOf(config: ConfigsConfigOne): Base {
  return {
    exists: true,
    md5: config.md5 ?? '',
    content: config.content,
    type: config.type || typeOf(config.dataId) || 'text',
    desc: config.desc ?? '',
    app: config.appName ?? '',
    tags: config.configTags ?? '',
    user: config.user ?? '',
    listeners: config.listeners,
    gray: config.gray,
  };
}

/** The fields of the editor's form. The content is not one of them, because it is merged line by line. */
export type Fields = Pick<Base, 'type' | 'desc' | 'app' | 'tags'> & { dataId: string; group: string };

export type Written = Pick<Base, 'content' | 'type' | 'desc' | 'app' | 'tags'>;
