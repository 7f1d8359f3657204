import { useQuery } from '@tanstack/react-query';
import { useState } from 'react';
import { accessKeys } from '../../api/access';
import { changeRequestKeys, liftApproval, requireApproval } from '../../api/changerequests';
import { colors, listPolicies, policiesKey, setPolicy, type Color, type Policy } from '../../api/policy';
import { receiversQuery } from '../../api/reliability';
import { isOutside, saveTeam, teamsQuery, userNamesQuery, type Team } from '../../api/teams';
import type { Namespace } from '../../api/types';
import { EnvironmentBadge } from '../../app/environment';
import { useAction } from '../../app/mutate';
import { useNamespaceName } from '../../app/namespace';
import { usePolicy, useApprovalPolicy } from '../../app/policy';
import { useMe } from '../../app/server';
import { useT } from '../../i18n';
import { Checkbox } from '../../ui/choice';
import { FormDialog } from '../../ui/dialog';
import { Field, Input, Select } from '../../ui/field';
import { optionsOf, Picker } from '../../ui/picker';
import { Badge } from '../../ui/status';
import { useNewUsers } from '../access/newusers';
import { Refusal } from '../dns/write';
import { Part } from '../access/teamparts';
import { listed, useTeamTitles } from '../access/teamsentences';
import { Participants, rightsIn, TeamAccess, type Levels } from './approval';
import { access, canApprove, isChanged, planStaffing, saveStaffing, withPicks, type Picks } from './staffing';

/** Shows a namespace's policy as badges in a table row. */
export function PolicyBadges({ one }: { one: Namespace }) {
  const t = useT();
  const policy = usePolicy(one.namespace);
  const approvalPolicy = useApprovalPolicy(one.namespace);
  return (
    <span className="flex flex-wrap gap-1.5">
      <EnvironmentBadge policy={{ ...policy, protected: false }} name={one.namespaceShowName} />
      {policy.protected && <Badge level="info">{t.policy.protected}</Badge>}
      {approvalPolicy && <Badge level="info">{t.teams.needsApproval}</Badge>}
      {policy.noteRequired && <Badge level="info">{t.policy.noteRequired}</Badge>}
    </span>
  );
}

/** Shows who is notified of a pending change request in a namespace. */
function Told({ ns, teams, levels }: { ns: string; teams: Team[]; levels: Levels }) {
  const words = useT().teams;
  const { data } = useQuery(receiversQuery);
  const writers = teams.filter((team) => rightsIn(team, ns, levels).config === 'rw').map((team) => team.name);
  const passes = (filter: string[] | undefined, values: string[]) => !filter || filter.some((one) => values.includes(one));
  const told = data
    ?.filter((one) => passes(one.conditions, ['draft_waiting']) && passes(one.namespaces, [ns]) && passes(one.teams, writers))
    .map((one) => one.name);
  return told && <p className="text-fg-2 wrap-anywhere">{told.length ? words.approvalsTo(listed(told)) : words.approvalsUntold}</p>;
}

/** Edits a namespace's approval policy, team access and protection together. setUp starts with approval turned on. */
export function PolicyForm({ ns, setUp, onClose }: { ns: string; setUp?: boolean; onClose: () => void }) {
  const t = useT();
  const name = useNamespaceName(ns);
  const titleOf = useTeamTitles();
  const { admin } = useMe();
  const teams = useQuery(teamsQuery).data;
  const users = useQuery({ ...userNamesQuery, enabled: admin && Boolean(teams?.length) }).data; // the endpoint is denied until an administrator exists
  const known = useQuery({ queryKey: policiesKey, queryFn: listPolicies }).data;
  const approvalPolicy = useApprovalPolicy(ns);
  // State holds only the edits. The two policies load independently, and an unedited policy is not written.
  const [edits, setEdits] = useState<Partial<Policy>>();
  const [approvalEdits, setApprovalEdits] = useState<{ required?: boolean; approvers?: string[]; exempt?: string } | undefined>(
    setUp ? { required: true } : undefined,
  );
  const [levelEdits, setLevelEdits] = useState<Levels>(new Map());
  const [developerPicks, setDeveloperPicks] = useState<Picks>(new Map());
  const [approverPicks, setApproverPicks] = useState<Picks>(new Map());
  const policy = { ...usePolicy(ns), ...edits };
  const id = policy.namespaceId;
  const { required, approvers, exempt } = {
    required: Boolean(approvalPolicy),
    approvers: approvalPolicy?.approvers ?? [],
    exempt: approvalPolicy?.exempt?.join(', ') ?? '',
    ...approvalEdits,
  };
  const edit = (part: Partial<Policy>) => setEdits({ ...edits, ...part });
  const editApproval = (part: typeof approvalEdits) => setApprovalEdits({ ...approvalEdits, ...part });
  const isUnknown = (user: string) => users && !users.includes(user) && !isOutside(user);
  const isTeam = (entry: string) => teams?.some((team) => (entry === team.name && !users?.includes(entry)) || entry === `team:${team.name}`);
  // There are no teams until an administrator exists, and none can be created.
  const canGrant = Boolean(teams?.length);
  const needsAccess = (entry: string) =>
    canGrant && !isTeam(entry) && !entry.startsWith('team:') && !teams?.some((team) => canApprove(team, id) && team.members.includes(entry));
  const plan = (all: Team[]) =>
    [
      planStaffing(all, id, 'developers', developerPicks),
      planStaffing(all, id, 'approvers', new Map([...approverPicks].filter(([entry, on]) => required && (!on || needsAccess(entry))))),
    ] as const;
  const [developers, leads] = plan(teams ?? []);
  const staffing = [developers, leads].filter(isChanged);
  const approverTeams = teams?.filter((team) => required && approverPicks.get(`team:${team.name}`) && !canApprove(team, id)).map((team) => team.name) ?? [];
  const levels: Levels = new Map([...approverTeams.map((team) => [team, access.approvers.config] as const), ...levelEdits]);
  const hasProposers = developers.members.length > 0 || teams?.some((team) => rightsIn(team, id, levels).config === 'rp');
  const newNames = [...new Set([...developers.join, ...leads.join])].filter(isUnknown);
  const newUsers = useNewUsers(newNames);
  const run = async () => {
    await newUsers.create();
    if (approvalEdits) await (required ? requireApproval(ns, approvers.join(','), exempt) : approvalPolicy && liftApproval(ns));
    if (edits) await setPolicy(policy);
    for (const one of staffing.length ? plan(await teamsQuery.queryFn()).filter(isChanged) : []) await saveStaffing(one);
    // Reload the teams, because a save also writes their access to services, which may have changed.
    for (const team of levels.size ? await teamsQuery.queryFn() : []) {
      const approves = approverTeams.includes(team.name) && levels.get(team.name) === 'rw';
      if (levels.has(team.name)) await saveTeam(team.name, { rights: [{ ...rightsIn(team, id, levels), ...(approves && access.approvers) }] });
    }
  };
  const action = useAction({ run, done: t.common.saved, stale: [policiesKey, changeRequestKeys.all, accessKeys.all], then: onClose, fail: () => true });
  const people = teams && (users ?? teams.flatMap((team) => team.members));
  const candidates = optionsOf(teams && [...teams.filter((team) => team.name !== leads.name).map((team) => `team:${team.name}`), ...(people ?? [])])?.map(
    ({ value }) => ({ value, label: value.replace(/(?<=^team:).+/, titleOf) }),
  );
  const unknown = (names: string[]) => names.length > 0 && t.teams.strangers(listed(names));
  return (
    <FormDialog
      open
      size="large"
      sticky={newNames.length > 0}
      onClose={onClose}
      title={t.policy.title(name)}
      submit={t.common.save}
      why={!known || approvalPolicy === undefined ? t.common.loading : newUsers.why}
      busy={action.isPending}
      onSubmit={() => action.mutate()}
    >
      <div className="grid items-start gap-x-8 gap-y-5 md:grid-cols-2">
        <Part title={t.teams.approval} hint={t.changeRequests.policyText}>
          <Checkbox checked={required} onChange={(on) => editApproval({ required: on })} label={t.changeRequests.require} />
          {canGrant && (required || hasProposers) && (
            <Field
              label={t.changeRequests.developers}
              hint={`${t.changeRequests.developersHint} ${admin ? t.teams.memberHint : t.changeRequests.adminCreatesUsers}`}
            >
              {(props) => (
                <Picker
                  {...props}
                  custom
                  options={optionsOf(people)}
                  placeholder={t.changeRequests.chooseUsers}
                  value={developers.members}
                  onChange={(next) => setDeveloperPicks(withPicks(developerPicks, developers.members, next))}
                />
              )}
            </Field>
          )}
          {required && (
            <Field
              label={t.changeRequests.approvers}
              hint={unknown(approvers.filter((one) => isUnknown(one) && !isTeam(one) && !newNames.includes(one))) || t.changeRequests.approversHint}
            >
              {(props) => (
                <Picker
                  {...props}
                  custom
                  options={candidates}
                  placeholder={t.changeRequests.anyWriter}
                  value={approvers}
                  onChange={(next) => {
                    editApproval({ approvers: next });
                    setApproverPicks(withPicks(approverPicks, approvers, next));
                  }}
                />
              )}
            </Field>
          )}
          {newUsers.fields}
          {required && (
            <>
              <Field label={t.changeRequests.exempt} hint={t.changeRequests.exemptHint}>
                {(props) => <Input {...props} value={exempt} onChange={(event) => editApproval({ exempt: event.target.value })} />}
              </Field>
              {teams && admin && <Told ns={id} teams={teams} levels={levels} />}
            </>
          )}
        </Part>
        {teams && <TeamAccess ns={id} teams={teams} levels={levels} onChange={(team, level) => setLevelEdits(new Map(levelEdits).set(team, level))} />}
        {(required || hasProposers) && <Participants ns={id} approvers={required ? approvers : []} levels={levels} staffing={staffing} />}
        <Part title={t.teams.protection} hint={t.policy.text}>
          <div className="flex flex-col gap-1">
            <Checkbox checked={policy.protected} onChange={(on) => edit({ protected: on })} label={t.policy.protect} />
            <p className="pl-6 text-xs text-fg-3">{t.policy.protectText(name)}</p>
          </div>
          <div className="flex flex-col gap-1">
            <Checkbox checked={policy.noteRequired} onChange={(on) => edit({ noteRequired: on })} label={t.policy.requireNote} />
            <p className="pl-6 text-xs text-fg-3">{t.policy.noteText}</p>
          </div>
        </Part>
        <Part title={t.teams.look}>
          <Field label={t.policy.color}>
            {(props) => (
              <Select {...props} value={policy.color} onChange={(event) => edit({ color: event.target.value as Color | '' })}>
                <option value="">{t.policy.noColor}</option>
                {colors.map((color) => (
                  <option key={color} value={color}>
                    {t.policy.colors[color]}
                  </option>
                ))}
              </Select>
            )}
          </Field>
          <Field label={t.policy.label} hint={t.policy.labelText}>
            {(props) => <Input {...props} maxLength={24} value={policy.label} onChange={(event) => edit({ label: event.target.value })} />}
          </Field>
          <div className="flex h-5 items-center">
            <EnvironmentBadge policy={policy} name={name} />
          </div>
        </Part>
      </div>
      <Refusal error={action.error} />
    </FormDialog>
  );
}
