import type { Dictionary } from './dictionary';
import { admin } from './zh/admin';
import { applications } from './zh/applications';
import { backups } from './zh/backups';
import { catalog } from './zh/catalog';
import { changes } from './zh/changes';
import { common } from './zh/common';
import { configs } from './zh/configs';
import { dns } from './zh/dns';
import { changeRequests } from './zh/changerequests';
import { flow } from './zh/flow';
import { form } from './zh/form';
import { byKey } from './zh/keys';
import { lint } from './zh/lint';
import { loginPolicy } from './zh/loginpolicy';
import { mcp } from './zh/mcp';
import { naming } from './zh/naming';
import { preview } from './zh/preview';
import { reasons } from './zh/reasons';
import { reliability } from './zh/reliability';
import { rollouts } from './zh/rollouts';
import { rules } from './zh/rules';
import { shell } from './zh/shell';
import { serviceRollouts } from './zh/servicerollouts';
import { traffic } from './zh/traffic';
import { summary } from './zh/summary';
import { teams } from './zh/teams';
import { tokens } from './zh/tokens';
import { why } from './zh/why';

export const zh: Dictionary = {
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
