// The values of the policy dialog, and the writes that save them.
import { liftApproval, listApprovalPolicies, requireApproval } from '../../api/changerequests';
import { ApiError } from '../../api/errors';
import type { SystemPolicyView, TeamTeam } from '../../api/generated';
import { listPolicies, setPolicy } from '../../api/policy';
import { isOutside, saveTeam, teamsQuery, type Level } from '../../api/teams';
import type { Problems, Submission } from '../../form/form';
import { atMost } from '../../form/rules';
import { itemsOf, type Pair } from '../../form/values';
import { texts } from '../../i18n';
import { createUsers } from '../access/newusers';
import { keysOf, toSet, valueAt, without } from '../access/pairs';
import { allOrNothing } from '../access/steps';
import { rightsIn, type Levels } from './approval';
import { access, canApprove, isChanged, picksBetween, planStaffing, reversed, saveStaffing, type Staffing } from './staffing';

// There are no teams until an administrator exists, and other machines cannot list them.
const readTeams = () => teamsQuery.queryFn().catch((error) => (error instanceof ApiError && error.needsAdmin ? [] : Promise.reject(error)));

export async function readPolicy(ns: string) {
  const [policies, approvals, teams] = await Promise.all([listPolicies(), listApprovalPolicies(), readTeams()]);
  return { ns, policy: policies.find((one) => one.namespaceId === ns), approval: approvals.find((one) => one.namespaceId === ns), teams };
}

export type StoredPolicy = Awaited<ReturnType<typeof readPolicy>>;

export const valuesOf = ({ ns, policy, approval, teams }: StoredPolicy) => ({
  required: Boolean(approval),
  approvers: approval?.approvers ?? [],
  exempt: approval?.exempt?.join(', ') ?? '',
  developers: toSet(planStaffing(teams, ns, 'developers', new Map()).members),
  /** The config access of each team that has permissions in the namespace. */
  levels: teams.flatMap((team) => team.rights.filter((one) => one.namespaceId === ns).map((one): Pair => ({ key: team.name, value: one.config }))),
  passwords: [] as Pair[],
  protected: policy?.protected ?? false,
  noteRequired: policy?.noteRequired ?? false,
  color: (policy?.color ?? '') as SystemPolicyView['color'],
  label: policy?.label ?? '',
});

export type Values = ReturnType<typeof valuesOf>;

export const levelsOf = (pairs: Pair[]): Levels => new Map(pairs.map(({ key, value }) => [key, value as Level]));

const maxEntries = 50;
const maxEntryBytes = 400;

export function policyRules({ approvers, exempt, label }: Values): Problems<Values> {
  const t = texts();
  const listRule = (entries: string[]) =>
    (entries.length > maxEntries || entries.some((one) => new TextEncoder().encode(one).length > maxEntryBytes)) &&
    t.changeRequests.listLimit(maxEntries, maxEntryBytes);
  const invalid = itemsOf(exempt).find((one) => !/^(dubbo|mcp|[^/]*\/[^/]*)$/.test(one));
  return {
    approvers: listRule(approvers),
    exempt: invalid ? t.changeRequests.badExempt(invalid) : listRule(itemsOf(exempt)),
    label: /[\p{Cc}\u{10000}-\u{10ffff}]/u.test(label) ? t.policy.badLabel : atMost(label, 24),
  };
}

/** Reports whether an entry in a list of approvers names a team. */
export const isTeamEntry = (entry: string, teams: TeamTeam[], users: string[] | undefined) =>
  teams.some((team) => (entry === team.name && !users?.includes(entry)) || entry === `team:${team.name}`);

/** Plans the changes to users and teams that lead from before to values. users is undefined if the caller may not list them. */
export function planAccess(ns: string, teams: TeamTeam[], users: string[] | undefined, before: Values, values: Values) {
  const needsAccess = (entry: string) =>
    teams.length > 0 &&
    !isTeamEntry(entry, teams, users) &&
    !entry.startsWith('team:') &&
    !teams.some((team) => canApprove(team, ns) && team.members.includes(entry));
  const picks = picksBetween(before.approvers, values.required ? values.approvers : before.approvers);
  const developers = planStaffing(teams, ns, 'developers', picksBetween(keysOf(before.developers), keysOf(values.developers)));
  const approvers = planStaffing(teams, ns, 'approvers', new Map([...picks].filter(([entry, on]) => !on || needsAccess(entry))));
  const approving = teams.filter((team) => picks.get(`team:${team.name}`) && !canApprove(team, ns)).map((team) => team.name);
  const joining = [...new Set([...developers.join, ...approvers.join])];
  return {
    staffing: [developers, approvers].filter(isChanged),
    approverTeam: approvers.name,
    /** The teams that become approvers, and lack the access for it. */
    approving,
    changedLevels: levelsOf(values.levels.filter(({ key, value }) => value !== valueAt(before.levels, key) || approving.includes(key))),
    newUsers: users ? without(joining, users).filter((user) => !isOutside(user)) : [],
  };
}

const policyFields = ['protected', 'noteRequired', 'color', 'label'] as const;

/** Saves the changed parts of the dialog, or nothing if a write fails. */
export async function savePolicy({ values, changed, before, stored }: Submission<Values, StoredPolicy>, users: string[] | undefined) {
  const { ns, teams } = stored!;
  const changesLists = 'approvers' in changed || 'exempt' in changed;
  if (changesLists && !values.required && !before.required) throw new Error(texts().changeRequests.lifted);
  const { staffing, approving, changedLevels, newUsers } = planAccess(ns, teams, users, before, values);
  const fields = policyFields.filter((field) => field in changed);
  const saveFields = (from: Values) => setPolicy(ns, Object.fromEntries(fields.map((field) => [field, from[field]])));
  await allOrNothing(async (onFailure) => {
    if (fields.length) {
      await saveFields(values);
      onFailure(() => saveFields(before));
    }
    await createUsers(newUsers, values.passwords, onFailure);
    const save = async (one: Staffing) => {
      await saveStaffing(one);
      onFailure(() => saveStaffing(reversed(one)));
    };
    const deleted = staffing.filter((one) => !one.members.length).map((one) => one.name);
    const saveLevels = async (grantsWrite: boolean) => {
      for (const team of teams.filter(({ name }) => changedLevels.has(name) && !deleted.includes(name))) {
        const mayWrite = changedLevels.get(team.name) === 'rw';
        if (mayWrite !== grantsWrite) continue;
        await saveTeam(team.name, { rights: [{ ...rightsIn(team, ns, changedLevels), ...(mayWrite && approving.includes(team.name) && access.approvers) }] });
        onFailure(() => saveTeam(team.name, { rights: [rightsIn(team, ns, new Map())] }));
      }
    };
    // The new approvers gain access before the policy names them, and the former ones lose it afterward. The namespace
    // thus has an approver after each step.
    for (const one of staffing.filter(({ join }) => join.length)) await save({ ...one, members: [...one.members, ...one.leave], leave: [] });
    await saveLevels(true);
    if (changed.required === false) await liftApproval(ns);
    else if (changed.required || changesLists)
      await requireApproval(ns, changed.approvers?.join(','), 'exempt' in changed ? itemsOf(values.exempt).join(',') : undefined);
    if ('required' in changed || changesLists)
      onFailure(() => (before.required ? requireApproval(ns, before.approvers.join(','), itemsOf(before.exempt).join(',')) : liftApproval(ns)));
    for (const one of staffing.filter(({ leave }) => leave.length)) await save({ ...one, join: [] });
    await saveLevels(false);
  });
}
