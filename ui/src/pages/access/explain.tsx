import { useMutation, useQuery } from '@tanstack/react-query';
import { Link } from '@tanstack/react-router';
import { ShieldCheck, ShieldX } from 'lucide-react';
import { useState } from 'react';
import { explain, type Explanation, type Question } from '../../api/session';
import { teamsQuery } from '../../api/teams';
import type { UserRow } from '../../api/types';
import { useNamespaces } from '../../app/namespace';
import { ServiceInput } from '../../app/references';
import { useT } from '../../i18n';
import { Button } from '../../ui/button';
import { cx } from '../../ui/cx';
import { Dialog } from '../../ui/dialog';
import { Field, Input, Select } from '../../ui/field';
import { linkLook } from '../../ui/link';
import { Facts } from '../../ui/page';
import { Failure, Loaded } from '../../ui/states';
import { Sentences } from './teamsentences';
import { LastLogin, useLoginReport } from './login';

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

/** Explains why a user is allowed or denied an action. */
function Check({ user }: { user: string }) {
  const t = useT();
  const { data: namespaces = [] } = useNamespaces();
  const [question, setQuestion] = useState<Question>({
    username: user,
    action: 'r',
    namespaceId: 'public',
    groupName: 'DEFAULT_GROUP',
    type: 'config',
    name: '',
  });
  const groupName = question.type === 'ai' ? 'DEFAULT_GROUP' : question.groupName; // MCP servers have no group of their own
  const action = useMutation({ mutationFn: explain });
  const set = (part: Partial<Question>) => setQuestion({ ...question, ...part });
  return (
    <details className="border-t border-line pt-3">
      <summary className="cursor-pointer py-1 text-sm font-medium">{t.teams.check}</summary>
      <div className="mt-3 flex flex-col gap-4">
        <form
          className="grid gap-4 sm:grid-cols-2"
          onSubmit={(event) => {
            event.preventDefault();
            action.mutate({ ...question, groupName });
          }}
        >
          <Field label={t.access.action}>
            {(props) => (
              <Select {...props} value={question.action} onChange={(event) => set({ action: event.target.value })}>
                <option value="r">{t.access.actions.r}</option>
                <option value="w">{t.access.actions.w}</option>
              </Select>
            )}
          </Field>
          <Field label={t.common.namespace}>
            {(props) => (
              <Select {...props} value={question.namespaceId} onChange={(event) => set({ namespaceId: event.target.value })}>
                {namespaces.map((one) => (
                  <option key={one.namespace} value={one.namespace}>
                    {one.namespaceShowName}
                  </option>
                ))}
              </Select>
            )}
          </Field>
          <Field label={t.access.kind}>
            {(props) => (
              <Select {...props} value={question.type} onChange={(event) => set({ type: event.target.value })}>
                <option value="config">{t.samples.config}</option>
                <option value="naming">{t.samples.service}</option>
                <option value="ai">{t.mcp.kind}</option>
              </Select>
            )}
          </Field>
          <Field label={t.common.group}>
            {(props) => <Input {...props} disabled={question.type === 'ai'} value={groupName} onChange={(event) => set({ groupName: event.target.value })} />}
          </Field>
          <Field label={t.common.name}>
            {(props) =>
              question.type === 'naming' ? (
                <ServiceInput
                  ns={question.namespaceId}
                  group={question.groupName}
                  {...props}
                  required
                  value={question.name}
                  onChange={(event) => set({ name: event.target.value })}
                />
              ) : (
                <Input {...props} required value={question.name} onChange={(event) => set({ name: event.target.value })} />
              )
            }
          </Field>
          <Button look="primary" type="submit" busy={action.isPending} onClick={() => undefined} className="sm:col-span-2 sm:justify-self-start">
            {t.access.askButton}
          </Button>
        </form>
        {action.data ? <Answer said={action.data} /> : action.error && <Failure error={action.error} />}
      </div>
    </details>
  );
}

/** Shows a user's permissions by team. For an external user, row holds the data from LDAP or the identity provider. */
export function UserRights({ user, row, onClose }: { user: string; row: UserRow | undefined; onClose: () => void }) {
  const words = useT().teams;
  const query = useQuery(teamsQuery);
  const login = useLoginReport(user, row?.groups);
  return (
    <Dialog open size="medium" onClose={onClose} title={words.rightsOf(user)}>
      <Loaded query={query}>
        {(all) => {
          if (row?.admin) return <p className="text-sm wrap-anywhere">{words.mayAll(user)}</p>;
          const names = [user, ...(login.data?.otherNames ?? []), ...(row?.groups ?? []).map((group) => `GROUP_${group}`)];
          const theirs = all.filter((team) => names.some((name) => team.members.includes(name)));
          if (!theirs.length) return <p className="text-sm wrap-anywhere">{words.noTeam(user)}</p>;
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
