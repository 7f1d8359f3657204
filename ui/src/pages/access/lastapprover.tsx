import { useQuery } from '@tanstack/react-query';
import { listApprovalPolicies, type ApprovalPolicy } from '../../api/changerequests';
import type { Me } from '../../api/session';
import { participantsQuery, teamsQuery, type Level, type Team } from '../../api/teams';
import { useNamespaceNames } from '../../app/namespace';
import { owns, ownsSome, useMe, useServer } from '../../app/server';
import { useT } from '../../i18n';
import { errorText } from '../../i18n/errors';
import { without } from './pairs';
import { listed } from './teamsentences';

/** A team, or a user with all linked names. */
type Deleted = { team: string } | { users: string[] };

const mayWrite = (team: Team, ns: string) =>
  team.admin || team.other.length > 0 || team.rights.some((one) => one.namespaceId === ns && (one.owner || one.config === 'rw'));

// Reports whether a policy has an approver now, and has none after the deletion.
async function losesApprovers({ namespaceId: ns, approvers = [] }: ApprovalPolicy, deleted: Deleted, teams: Team[]): Promise<boolean> {
  const people = 'users' in deleted ? deleted.users : (teams.find((team) => team.name === deleted.team)?.members ?? []);
  const theirTeams = teams.filter((team) => team.members.some((user) => people.includes(user)));
  if (![...people, ...theirTeams.map((team) => `team:${team.name}`)].some((entry) => approvers.includes(entry))) return false;
  const evaluate = async (entries: string[], levels: Record<string, Level>) => (await participantsQuery(ns, entries, levels).queryFn()).approvers;
  const now = await evaluate(approvers, {});
  if (!now.names.length && !now.hidden) return false;
  if ('users' in deleted) return !now.hidden && !without(now.names, people).length;
  const entries = without(approvers, [`team:${deleted.team}`]);
  if (!entries.length) return true;
  const later = await evaluate(entries, { [deleted.team]: '' });
  // A level does not replace ownership or individual permissions, which the members also lose.
  const keepsAccess = (user: string) =>
    !people.includes(user) || theirTeams.some((team) => team.name !== deleted.team && team.members.includes(user) && mayWrite(team, ns));
  return !later.hidden && !later.names.some(keepsAccess);
}

async function findAffected(me: Me, deleted: Deleted): Promise<string[]> {
  const policies = (await listApprovalPolicies()).filter((one) => one.approvers?.length && owns(me, one.namespaceId));
  const teams = policies.length ? await teamsQuery.queryFn() : [];
  const affected = await Promise.all(policies.map((policy) => losesApprovers(policy, deleted, teams)));
  return policies.filter((_, i) => affected[i]).map((policy) => policy.namespaceId);
}

/** Returns a warning if a deletion leaves a namespace without an approver. why is set until that is known. */
export function useLastApproverWarning(deleted: Deleted) {
  const t = useT();
  const me = useMe();
  const nameOf = useNamespaceNames();
  const { data, error, isLoading } = useQuery({
    queryKey: ['last approver', deleted],
    queryFn: () => findAffected(me, deleted),
    enabled: useServer().modules.config && ownsSome(me),
    gcTime: 0,
    networkMode: 'always',
  });
  const text = data?.length ? t.teams.lastApprover(listed(data.map(nameOf))) : error && t.teams.approversUnknown(errorText(error));
  return {
    why: isLoading && t.common.loading,
    warning: text && (
      <p role="alert" className="font-medium text-bad">
        {text}
      </p>
    ),
  };
}
