import { admin } from './en/admin';
import { applications } from './en/applications';
import { backups } from './en/backups';
import { catalog } from './en/catalog';
import { changes } from './en/changes';
import { common } from './en/common';
import { configs } from './en/configs';
import { dns } from './en/dns';
import { changeRequests } from './en/changerequests';
import { flow } from './en/flow';
import { form } from './en/form';
import { byKey } from './en/keys';
import { lint } from './en/lint';
import { loginPolicy } from './en/loginpolicy';
import { mcp } from './en/mcp';
import { naming } from './en/naming';
import { preview } from './en/preview';
import { reasons } from './en/reasons';
import { reliability } from './en/reliability';
import { rollouts } from './en/rollouts';
import { rules } from './en/rules';
import { shell } from './en/shell';
import { serviceRollouts } from './en/servicerollouts';
import { traffic } from './en/traffic';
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
  ...catalog,
  ...dns,
  ...changeRequests,
  ...flow,
  ...form,
  ...lint,
  ...reasons,
  ...reliability,
  ...rules,
  ...traffic,
  ...admin,
  ...changes,
  ...byKey,
  ...preview,
  ...rollouts,
  ...serviceRollouts,
  ...summary,
  ...teams,
  ...tokens,
  ...applications,
  ...loginPolicy,
  ...why,
};
