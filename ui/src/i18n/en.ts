import { admin } from './en/admin';
import { backups } from './en/backups';
import { cards } from './en/cards';
import { common } from './en/common';
import { configs } from './en/configs';
import { dns } from './en/dns';
import { drafts } from './en/drafts';
import { flow } from './en/flow';
import { lint } from './en/lint';
import { naming } from './en/naming';
import { reliability } from './en/reliability';
import { rules } from './en/rules';
import { shell } from './en/shell';
import { steering } from './en/steering';

export const en = { ...common, ...shell, ...configs, ...naming, ...backups, ...cards, ...dns, ...drafts, ...flow, ...lint, ...reliability, ...rules, ...steering, ...admin };
