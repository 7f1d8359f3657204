import type { Dictionary } from './dictionary';
import { admin } from './zh/admin';
import { backups } from './zh/backups';
import { cards } from './zh/cards';
import { common } from './zh/common';
import { configs } from './zh/configs';
import { dns } from './zh/dns';
import { drafts } from './zh/drafts';
import { flow } from './zh/flow';
import { lint } from './zh/lint';
import { naming } from './zh/naming';
import { reliability } from './zh/reliability';
import { rules } from './zh/rules';
import { shell } from './zh/shell';
import { steering } from './zh/steering';

export const zh: Dictionary = { ...common, ...shell, ...configs, ...naming, ...backups, ...cards, ...dns, ...drafts, ...flow, ...lint, ...reliability, ...rules, ...steering, ...admin };
