import { useQuery, type UseQueryResult } from '@tanstack/react-query';
import { useEffect } from 'react';
import { accessKeys } from '../../api/access';
import { changeRequestKeys } from '../../api/changerequests';
import type { SystemNamespaceView, TeamTeam } from '../../api/generated';
import { colors, policiesKey } from '../../api/policy';
import { receiversQuery } from '../../api/reliability';
import { isOutside, teamsQuery } from '../../api/teams';
import { EnvironmentBadge } from '../../app/environment';
import { useNamespaceName } from '../../app/namespace';
import { usePolicy, useApprovalPolicy } from '../../app/policy';
import { useUserNames } from '../../app/references';
import { useMe } from '../../app/server';
import { SaveDialog } from '../../form/dialog';
import { CheckField, FieldGroup, FormField, SelectField, TextField } from '../../form/fields';
import { editing, useForm } from '../../form/form';
import { useT } from '../../i18n';
import { Checkbox } from '../../ui/choice';
import { Dialog } from '../../ui/dialog';
import { optionsOf, Picker } from '../../ui/picker';
import { Failure } from '../../ui/states';
import { Badge } from '../../ui/status';
import { NewUserFields, useNewUsersRule } from '../access/newusers';
import { keysOf, toSet, valueAt, withPair } from '../access/pairs';
import { Part } from '../access/teamparts';
import { listed, useTeamTitles } from '../access/teamsentences';
import { Participants, rightsIn, TeamAccess, type Levels } from './approval';
import { isTeamEntry, levelsOf, planAccess, policyRules, readPolicy, savePolicy, valuesOf, type StoredPolicy, type Values } from './policysave';
import { access, canApprove, picksBetween } from './staffing';

/** Shows a namespace's policy as badges in a table row. */
export function PolicyBadges({ one }: { one: SystemNamespaceView }) {
  const t = useT();
  const policy = usePolicy(one.namespace);
  const approvalPolicy = useApprovalPolicy(one.namespace);
  const name = useNamespaceName(one.namespace);
  return (
    <span className="flex flex-wrap gap-1.5">
      <EnvironmentBadge policy={{ ...policy, protected: false }} name={name} />
      {policy.protected && <Badge level="info">{t.policy.protected}</Badge>}
      {approvalPolicy && <Badge level="info">{t.teams.needsApproval}</Badge>}
      {policy.noteRequired && <Badge level="info">{t.policy.noteRequired}</Badge>}
    </span>
  );
}

/** Shows who is notified of a pending change request in a namespace. */
function Told({ ns, teams, levels }: { ns: string; teams: TeamTeam[]; levels: Levels }) {
  const words = useT().teams;
  const { data } = useQuery(receiversQuery);
  const writers = teams.filter((team) => rightsIn(team, ns, levels).config === 'rw').map((team) => team.name);
  const passes = (filter: string[] | undefined, values: string[]) => !filter || filter.some((one) => values.includes(one));
  const told = data
    ?.filter((one) => passes(one.conditions, ['draft_waiting']) && passes(one.namespaces, [ns]) && passes(one.teams, writers))
    .map((one) => one.name);
  return told && <p className="text-fg-2 wrap-anywhere">{told.length ? words.approvalsTo(listed(told)) : words.approvalsUntold}</p>;
}

interface Props {
  ns: string;
  /** Starts with approval turned on. */
  setUp?: boolean;
  onClose: () => void;
}

/** Edits a namespace's approval policy, team access and protection together. */
export function PolicyForm(props: Props) {
  const t = useT();
  const { ns, onClose } = props;
  const name = useNamespaceName(ns);
  // The form compares its values with this data, so only a submission renews it.
  const query = useQuery({ queryKey: ['policy form', ns], queryFn: () => readPolicy(ns), staleTime: 'static', gcTime: 0, retry: false, networkMode: 'always' });
  if (query.data) return <PolicyFields {...props} stored={query.data} refetch={query.refetch} />;
  if (!query.error) return null;
  return (
    <Dialog open onClose={onClose} title={t.policy.title(name)}>
      <Failure error={query.error} onRetry={() => void query.refetch()} />
    </Dialog>
  );
}

function PolicyFields({ ns, setUp, stored, refetch, onClose }: Props & { stored: StoredPolicy; refetch: UseQueryResult<StoredPolicy>['refetch'] }) {
  const t = useT();
  const words = t.changeRequests;
  const name = useNamespaceName(ns);
  const titleOf = useTeamTitles();
  const { admin, username } = useMe();
  const teams = useQuery(teamsQuery).data ?? stored.teams; // includes the teams that the user creates in another tab
  const users = useUserNames();
  const newUsersRule = useNewUsersRule();
  const saved = valuesOf(stored);
  const plan = (values: Values) => planAccess(ns, teams, users, saved, values);
  const form = useForm({
    initial: saved,
    edit: editing('namespace-policy', async () => (await refetch({ throwOnError: true })).data!, valuesOf),
    raw: ['approvers', 'passwords'], // the picker trims the names that it adds
    rules: (values) => ({ ...policyRules(values), passwords: newUsersRule(plan(values).newUsers, values.passwords) }),
    save: (submission) => savePolicy(submission, users),
    done: t.common.saved,
    stale: [policiesKey, changeRequestKeys.all, accessKeys.all],
    then: onClose,
  });
  // biome-ignore lint/correctness/useExhaustiveDependencies: this is the first edit, which the user can undo.
  useEffect(() => void (setUp && form.set('required', true)), []);
  const { values } = form;
  const { required, approvers } = values;
  const creator = saved.required ? '' : username; // the server makes this user the approver of a new policy that names none
  const effectiveApprovers = approvers.length || !creator ? approvers : [creator];
  const { staffing, approverTeam, newUsers, changedLevels } = plan(values);
  const levels = levelsOf(values.levels);
  const hasProposers = values.developers.length > 0 || teams.some((team) => rightsIn(team, ns, levels).config === 'rp');
  // A team gets write access when it becomes an approver, and its saved access when it is deselected.
  const setApprovers = (next: string[]) => {
    let pairs = values.levels;
    for (const [entry, on] of picksBetween(approvers, next)) {
      const team = teams.find((one) => entry === `team:${one.name}` && !canApprove(one, ns) && !saved.approvers.includes(entry));
      if (team) pairs = withPair(pairs, team.name, on ? access.approvers.config : valueAt(saved.levels, team.name));
    }
    form.set('levels', pairs);
    form.set('approvers', next);
  };
  const setRequired = (on: boolean) => {
    form.set('required', on);
    if (on) return;
    setApprovers(saved.approvers);
    form.set('exempt', saved.exempt);
  };
  const people = users ?? teams.flatMap((team) => team.members);
  const candidates = optionsOf([...teams.filter((team) => team.name !== approverTeam).map((team) => `team:${team.name}`), ...people])?.map(({ value }) => ({
    value,
    label: value.replace(/(?<=^team:).+/, titleOf),
  }));
  const strangers = approvers.filter((one) => users && !users.includes(one) && !isOutside(one) && !isTeamEntry(one, teams, users) && !newUsers.includes(one));
  return (
    <SaveDialog
      form={form}
      size="large"
      sticky={Object.keys(form.changed).some((field) => field !== 'required')}
      onClose={onClose}
      title={t.policy.title(name)}
      submit={t.common.save}
    >
      <div className="grid items-start gap-x-8 gap-y-5 md:grid-cols-2">
        <Part title={t.teams.approval} hint={words.policyText}>
          <Checkbox checked={required} onChange={setRequired} label={words.require} />
          {teams.length > 0 && (required || hasProposers) && (
            <FormField
              form={form}
              name="developers"
              label={words.developers}
              hint={`${words.developersHint} ${admin ? t.teams.memberHint : words.adminCreatesUsers}`}
            >
              {(props) => (
                <Picker
                  {...props}
                  custom
                  options={optionsOf(people)}
                  placeholder={words.chooseUsers}
                  value={keysOf(values.developers)}
                  onChange={(next) => form.set('developers', toSet(next))}
                />
              )}
            </FormField>
          )}
          {required && (
            <FormField
              form={form}
              name="approvers"
              label={words.approvers}
              hint={strangers.length ? t.teams.strangers(listed(strangers)) : words.approversHint}
            >
              {(props) => <Picker {...props} custom options={candidates} placeholder={creator || words.anyWriter} value={approvers} onChange={setApprovers} />}
            </FormField>
          )}
          <NewUserFields form={form} names={newUsers} />
          {required && <TextField form={form} name="exempt" label={words.exempt} hint={words.exemptHint} />}
          {required && admin && <Told ns={ns} teams={teams} levels={levels} />}
        </Part>
        <FieldGroup form={form} name="levels">
          <TeamAccess ns={ns} teams={teams} levels={levels} onChange={(team, level) => form.set('levels', withPair(values.levels, team, level))} />
        </FieldGroup>
        {(required || hasProposers) && <Participants ns={ns} approvers={required ? effectiveApprovers : []} levels={changedLevels} staffing={staffing} />}
        <Part title={t.teams.protection} hint={t.policy.text}>
          <CheckField form={form} name="protected" label={t.policy.protect} hint={t.policy.protectText(name)} />
          <CheckField form={form} name="noteRequired" label={t.policy.requireNote} hint={t.policy.noteText} />
        </Part>
        <Part title={t.teams.look}>
          <SelectField
            form={form}
            name="color"
            label={t.policy.color}
            options={[['', t.policy.noColor], ...colors.map((color) => [color, t.policy.colors[color]] as const)]}
          />
          <TextField form={form} name="label" label={t.policy.label} hint={t.policy.labelText} />
          <div className="flex h-5 items-center">
            <EnvironmentBadge policy={{ ...values, namespaceId: ns }} name={name} />
          </div>
        </Part>
      </div>
    </SaveDialog>
  );
}
