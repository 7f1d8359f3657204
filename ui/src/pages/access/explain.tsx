import { useQuery } from '@tanstack/react-query';
import { Link } from '@tanstack/react-router';
import { ShieldCheck, ShieldX } from 'lucide-react';
import { useState } from 'react';
import type { AccountsUserView } from '../../api/generated';
import { explain } from '../../api/session';
import { teamsQuery } from '../../api/teams';
import { NamespaceSelect, ServiceInput } from '../../app/references';
import { FormError } from '../../form/errors';
import { FormField, SelectField } from '../../form/fields';
import { useForm } from '../../form/form';
import { required } from '../../form/rules';
import { useT } from '../../i18n';
import { Button } from '../../ui/button';
import { cx } from '../../ui/cx';
import { Dialog } from '../../ui/dialog';
import { Input } from '../../ui/field';
import { linkLook } from '../../ui/link';
import { Facts } from '../../ui/page';
import { Loaded } from '../../ui/states';
import { ApplicationLink } from './applicationlink';
import { Sentences } from './teamsentences';
import { LastLogin, useLoginReport } from './login';

type Explanation = Awaited<ReturnType<typeof explain>>;

function Answer({ said }: { said: Explanation }) {
  const t = useT();
  const Icon = said.allowed ? ShieldCheck : ShieldX;
  return (
    <div className="flex flex-col gap-4" role="status">
      <p className={cx('flex items-center gap-3 text-lg font-semibold', said.allowed ? 'text-ok' : 'text-bad')}>
        <Icon size={24} aria-hidden />
        {said.allowed ? t.access.allowed : t.access.denied}
      </p>
      <Facts
        items={[
          [t.access.because, (t.access.reasons as Record<string, string>)[said.reason] ?? said.reason],
          [t.access.role, said.role],
          [
            t.access.pattern,
            said.pattern && (
              <code key="p" className="font-mono text-xs">
                {said.pattern}
              </code>
            ),
          ],
          [t.access.action, said.action],
          [
            t.access.resource,
            <code key="r" className="font-mono text-xs">
              {said.resource}
            </code>,
          ],
        ]}
      />
    </div>
  );
}

const defaultGroup = 'DEFAULT_GROUP'; // also the group of all MCP servers

/** Explains why a user is allowed or denied an action. */
function Check({ user }: { user: string }) {
  const t = useT();
  const [answer, setAnswer] = useState<Explanation>();
  const form = useForm({
    initial: { action: 'r', namespaceId: 'public', groupName: defaultGroup, type: 'config', name: '' },
    rules: ({ name }) => ({ name: required(name) }),
    save: ({ values }) => explain({ ...values, username: user, ...(values.type === 'ai' && { groupName: defaultGroup }) }),
    then: (said) => setAnswer(said),
  });
  const { type, namespaceId, groupName } = form.values;
  return (
    <details className="border-t border-line pt-3">
      <summary className="cursor-pointer py-1 text-sm font-medium">{t.teams.check}</summary>
      <div className="mt-3 flex flex-col gap-4">
        <form
          className="grid gap-4 sm:grid-cols-2"
          onSubmit={(event) => {
            event.preventDefault();
            form.submit();
          }}
        >
          <SelectField form={form} name="action" label={t.access.action} options={(['r', 'w'] as const).map((key) => [key, t.access.actions[key]])} />
          <FormField form={form} name="namespaceId" label={t.common.namespace}>
            {(props) => <NamespaceSelect {...props} {...form.bind('namespaceId')} />}
          </FormField>
          <SelectField
            form={form}
            name="type"
            label={t.access.kind}
            options={[
              ['config', t.samples.config],
              ['naming', t.samples.service],
              ['ai', t.mcp.kind],
            ]}
          />
          <FormField form={form} name="groupName" label={t.common.group}>
            {(props) => <Input {...props} {...form.bind('groupName')} {...(type === 'ai' && { disabled: true, value: defaultGroup })} />}
          </FormField>
          <FormField form={form} name="name" label={t.common.name}>
            {(props) =>
              type === 'naming' ? (
                <ServiceInput {...props} {...form.bind('name')} ns={namespaceId} group={groupName} required />
              ) : (
                <Input {...props} {...form.bind('name')} required />
              )
            }
          </FormField>
          <Button look="primary" type="submit" busy={form.busy} why={form.why} className="sm:col-span-2 sm:justify-self-start">
            {t.access.askButton}
          </Button>
        </form>
        <FormError form={form} />
        {answer && !form.busy && !form.error && <Answer said={answer} />}
      </div>
    </details>
  );
}

interface RightsProps {
  user: string;
  /** For an external user, the data from LDAP or the identity provider. */
  row: AccountsUserView | undefined;
  isApplication: boolean;
  onClose: () => void;
}

/** Shows a user's permissions by team. */
export function UserRights({ user, row, isApplication, onClose }: RightsProps) {
  const t = useT();
  const words = t.teams;
  const query = useQuery(teamsQuery);
  const login = useLoginReport(user, row?.groups);
  return (
    <Dialog open size="medium" onClose={onClose} title={words.rightsOf(user)}>
      {isApplication && (
        <p className="text-sm wrap-anywhere">
          {t.applications.ownPermissions(user)} <ApplicationLink name={user}>{t.applications.open}</ApplicationLink>
        </p>
      )}
      <Loaded query={query}>
        {(all) => {
          if (row?.admin) return <p className="text-sm wrap-anywhere">{words.mayAll(user)}</p>;
          const names = [user, ...(login.data?.otherNames ?? []), ...(row?.groups ?? []).map((group) => `GROUP_${group}`)];
          const theirs = all.filter((team) => names.some((name) => team.members.includes(name)));
          if (!theirs.length) return !isApplication && <p className="text-sm wrap-anywhere">{words.noTeam(user)}</p>;
          return theirs.map((team) => (
            <div key={team.name} className="text-sm">
              <Link to="/teams" search={{ q: team.name }} className={`${linkLook} font-medium wrap-anywhere`}>
                {team.admin ? words.administrators : words.through(team.name)}
              </Link>
              <Sentences team={{ ...team, members: [user] }} />
            </div>
          ));
        }}
      </Loaded>
      <LastLogin query={login} />
      <Check user={user} />
    </Dialog>
  );
}
