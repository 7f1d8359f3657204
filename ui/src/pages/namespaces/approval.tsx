import { keepPreviousData, useQuery } from '@tanstack/react-query';
import { Link } from '@tanstack/react-router';
import type { TeamParticipants, TeamPeople, TeamRights, TeamTeam } from '../../api/generated';
import { participantsQuery, type Level } from '../../api/teams';
import { useNamespaceName } from '../../app/namespace';
import { useApprovalPolicy } from '../../app/policy';
import { texts, useT } from '../../i18n';
import { errorText } from '../../i18n/errors';
import { Select } from '../../ui/field';
import { linkLook } from '../../ui/link';
import { Strip } from '../../ui/states';
import { LevelOptions, Part } from '../access/teamparts';
import { listed, useTeamTitles } from '../access/teamsentences';
import type { Staffing } from './staffing';

/** Unsaved config access in one namespace, by team name. */
export type Levels = Map<string, Level>;

/** Returns a team's permissions in a namespace, including its unsaved level. */
export function rightsIn(team: TeamTeam, ns: string, levels: Levels): TeamRights {
  const saved: TeamRights = team.rights.find((one) => one.namespaceId === ns) ?? { namespaceId: ns, config: '', naming: '' };
  return { ...saved, config: saved.owner ? 'rw' : (levels.get(team.name) ?? saved.config) };
}

/** Edits each team's access to the configs of one namespace. */
export function TeamAccess({ ns, teams, levels, onChange }: { ns: string; teams: TeamTeam[]; levels: Levels; onChange: (team: string, level: Level) => void }) {
  const words = useT().teams;
  const titleOf = useTeamTitles();
  const here = teams.filter((team) => !team.admin && (levels.has(team.name) || team.rights.some((one) => one.namespaceId === ns)));
  const others = teams.filter((team) => !team.admin && !here.includes(team));
  const reaches = (resource: string) => /^[^:]*\*/.test(resource) || (resource.split(':')[0] || 'public') === ns;
  const partly = teams.filter((team) => team.other.some((one) => reaches(one.resource))).map((team) => titleOf(team.name));
  return (
    <Part title={words.who} hint={words.whoHint}>
      {here.map((team) => (
        <div key={team.name} className="grid grid-cols-[minmax(0,1fr)_9.5rem] items-center gap-2">
          <span className="wrap-anywhere">
            <span className="font-medium">{titleOf(team.name)}</span> <span className="text-fg-3">{listed(team.members, 4)}</span>
          </span>
          <Select
            aria-label={words.rightsOf(titleOf(team.name))}
            disabled={rightsIn(team, ns, levels).owner}
            value={rightsIn(team, ns, levels).config}
            onChange={(event) => onChange(team.name, event.target.value as Level)}
          >
            <LevelOptions kind="config" />
          </Select>
        </div>
      ))}
      {!here.length && <p>{words.onlyAdmins}</p>}
      {others.length > 0 && (
        <Select aria-label={words.addTeam} value="" onChange={(event) => onChange(event.target.value, 'rp')}>
          <option value="">{words.addTeam}</option>
          {others.map(({ name }) => (
            <option key={name} value={name}>
              {titleOf(name)}
            </option>
          ))}
        </Select>
      )}
      {partly.length > 0 && <p className="text-fg-2 wrap-anywhere">{words.patterns(listed(partly))}</p>}
      <Link to="/teams" target="_blank" search={here.length ? { q: ns } : {}} className={`${linkLook} self-start py-0.5`}>
        {words.toTeams}
      </Link>
    </Part>
  );
}

/** Adds the members of unsaved teams to an evaluation that left those teams out, and updates its warning. */
function withMembers(found: TeamParticipants, staffing: Staffing[], approvers: string[], levels: Levels): TeamParticipants {
  if (!staffing.length) return found;
  const teamsAt = (level: Level) => staffing.filter((one) => (levels.get(one.name) ?? one.rights.config) === level);
  const add = ({ names, hidden }: TeamPeople, more: string[]) => ({ names: [...new Set([...names, ...more])].sort(), hidden });
  const isListed = (team: string, user: string) => !approvers.length || approvers.includes(user) || approvers.includes(`team:${team}`);
  const all = {
    submitters: add(
      found.submitters,
      [...teamsAt('rp'), ...teamsAt('rw')].flatMap((one) => one.members),
    ),
    approvers: add(
      found.approvers,
      teamsAt('rw').flatMap((one) => one.members.filter((user) => isListed(one.name, user))),
    ),
  };
  const count = ({ names, hidden }: TeamPeople) => names.length + hidden;
  if (count(all.approvers) > 1 || all.approvers.names[0]?.startsWith('GROUP_')) return all;
  const key = !count(all.approvers) ? 'no_approver' : count(all.submitters) === 1 ? 'only_author' : 'one_approver';
  return { ...all, warning: { key, message: '' } };
}

const list = ({ names, hidden }: TeamPeople) => listed([...(hidden ? [texts().teams.otherUsers(hidden)] : []), ...names]) || texts().teams.nobody;

/** Shows who can approve the change requests of a team with the Propose level. team is empty for a new team. */
export function Approvers({ ns, team }: { ns: string; team: string }) {
  const t = useT();
  const name = useNamespaceName(ns);
  const approvalPolicy = useApprovalPolicy(ns);
  const { data } = useQuery({ ...participantsQuery(ns, approvalPolicy?.approvers ?? [], team ? { [team]: 'rp' } : {}), enabled: approvalPolicy !== undefined });
  return data && <p>{t.changeRequests.approversIn(name, list(data.approvers))}</p>;
}

/** Shows who can submit and approve change requests after the dialog is saved. */
export function Participants({ ns, approvers, levels, staffing }: { ns: string; approvers: string[]; levels: Levels; staffing: Staffing[] }) {
  const words = useT().teams;
  const assumed = Object.fromEntries<Level>([...levels, ...staffing.map(({ name }) => [name, ''] as const)]);
  const { data: found, error } = useQuery({ ...participantsQuery(ns, approvers, assumed), placeholderData: keepPreviousData });
  const data = found && withMembers(found, staffing, approvers, levels);
  const titleOf = useTeamTitles();
  const warnings: Record<string, string> = words.approvalWarnings;
  return (
    <div role="status" className="flex flex-col gap-2 text-sm wrap-anywhere md:col-span-2">
      {error && <Strip>{errorText(error)}</Strip>}
      {data && (
        <div className="rounded-lg bg-sunken px-3 py-2">
          <p>{words.canSubmit(list(data.submitters))}</p>
          <p>{words.canApprove(list(data.approvers))}</p>
          {staffing.map(({ name, join, leave }) => (
            <p key={name} className="text-xs text-fg-2">
              {join.length > 0 && words.joins(listed(join), titleOf(name))} {leave.length > 0 && words.leaves(listed(leave), titleOf(name))}
            </p>
          ))}
        </div>
      )}
      {data?.warning && <Strip tone={data.warning.key === 'one_approver' ? 'info' : 'warn'}>{warnings[data.warning.key] ?? data.warning.message}</Strip>}
    </div>
  );
}
