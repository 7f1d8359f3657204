import { admin } from './en/admin';
import { backups } from './en/backups';
import { cards } from './en/cards';
import { changes } from './en/changes';
import { common } from './en/common';
import { configs } from './en/configs';
import { dns } from './en/dns';
import { drafts } from './en/drafts';
import { flow } from './en/flow';
import { byKey } from './en/keys';
import { lint } from './en/lint';
import { loginPolicy } from './en/loginpolicy';
import { mcp } from './en/mcp';
import { naming } from './en/naming';
import { preview } from './en/preview';
import { reliability } from './en/reliability';
import { rollouts } from './en/rollouts';
import { rules } from './en/rules';
import { shell } from './en/shell';
import { splits } from './en/splits';
import { steering } from './en/steering';
import { summary } from './en/summary';
import { teams } from './en/teams';
import { tokens } from './en/tokens';
import { why } from './en/why';

export const en = {
  ...common,
  ...shell,
  ...configs,
  ...naming,
  ...mcp,
  ...backups,
  ...cards,
  ...dns,
  ...drafts,
  ...flow,
  ...lint,
  ...reliability,
  ...rules,
  ...steering,
  ...admin,
  ...changes,
  ...byKey,
  ...preview,
  ...rollouts,
  ...splits,
  ...summary,
  ...teams,
  ...tokens,
  ...loginPolicy,
  ...why,
};
