import { keepPreviousData, useQuery } from '@tanstack/react-query';
import { Link } from '@tanstack/react-router';
import { participantsQuery, type Level, type People, type Rights, type Team } from '../../api/teams';
import { useT } from '../../i18n';
import { errorText } from '../../i18n/errors';
import { Select } from '../../ui/field';
import { linkLook } from '../../ui/link';
import { Strip } from '../../ui/states';
import { LevelOptions, Part } from '../teams/parts';
import { listed } from '../teams/sentences';

/** Unsaved config access in one namespace, by team name. */
export type Levels = Map<string, Level>;

/** Returns a team's permissions in a namespace, including its unsaved level. */
export function rightsIn(team: Team, ns: string, levels: Levels): Rights {
  const saved: Rights = team.rights.find((one) => one.namespaceId === ns) ?? { namespaceId: ns, config: '', naming: '' };
  return { ...saved, config: saved.owner ? 'rw' : (levels.get(team.name) ?? saved.config) };
}

/** Edits each team's access to the configs of one namespace. */
export function TeamAccess({ ns, teams, levels, onChange }: { ns: string; teams: Team[]; levels: Levels; onChange: (next: Levels) => void }) {
  const words = useT().teams;
  const here = teams.filter((team) => !team.admin && (levels.has(team.name) || team.rights.some((one) => one.namespaceId === ns)));
  const others = teams.filter((team) => !team.admin && !here.includes(team));
  const reaches = (resource: string) => /^[^:]*\*/.test(resource) || (resource.split(':')[0] || 'public') === ns;
  const partly = teams.filter((team) => team.other.some((one) => reaches(one.resource))).map((team) => team.name);
  const set = (team: string, level: Level) => onChange(new Map(levels).set(team, level));
  return (
    <Part title={words.who} hint={words.whoHint}>
      {here.map((team) => (
        <div key={team.name} className="grid grid-cols-[minmax(0,1fr)_9.5rem] items-center gap-2">
          <span className="wrap-anywhere">
            <span className="font-medium">{team.name}</span> <span className="text-fg-3">{listed(team.members, 4)}</span>
          </span>
          <Select
            aria-label={words.rightsOf(team.name)}
            disabled={rightsIn(team, ns, levels).owner}
            value={rightsIn(team, ns, levels).config}
            onChange={(event) => set(team.name, event.target.value as Level)}
          >
            <LevelOptions kind="config" />
          </Select>
        </div>
      ))}
      {!here.length && <p>{words.onlyAdmins}</p>}
      {others.length > 0 && (
        <Select aria-label={words.addTeam} value="" onChange={(event) => set(event.target.value, 'rp')}>
          <option value="">{words.addTeam}</option>
          {others.map(({ name }) => (
            <option key={name} value={name}>
              {name}
            </option>
          ))}
        </Select>
      )}
      {partly.length > 0 && <p className="text-fg-2 wrap-anywhere">{words.patterns(listed(partly))}</p>}
      <Link to="/teams" search={here.length ? { q: ns } : {}} className={`${linkLook} self-start py-0.5`}>
        {words.toTeams}
      </Link>
    </Part>
  );
}

/** Shows who can submit and approve change requests after the dialog is saved. */
export function Participants({ ns, approvers, levels }: { ns: string; approvers: string[]; levels: Levels }) {
  const words = useT().teams;
  const { data, error } = useQuery({ ...participantsQuery(ns, approvers, Object.fromEntries(levels)), placeholderData: keepPreviousData });
  const list = ({ names, hidden }: People) => listed([...(hidden ? [words.otherUsers(hidden)] : []), ...names]) || words.nobody;
  const warnings: Record<string, string> = words.approvalWarnings;
  return (
    <div role="status" className="flex flex-col gap-2 text-sm wrap-anywhere md:col-span-2">
      {error && <Strip>{errorText(error)}</Strip>}
      {data && (
        <div className="rounded-lg bg-sunken px-3 py-2">
          <p>{words.canSubmit(list(data.submitters))}</p>
          <p>{words.canApprove(list(data.approvers))}</p>
        </div>
      )}
      {data?.warning && <Strip tone={data.warning.key === 'one_approver' ? 'info' : 'warn'}>{warnings[data.warning.key] ?? data.warning.message}</Strip>}
    </div>
  );
}
