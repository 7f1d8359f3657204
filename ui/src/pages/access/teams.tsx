import { useQuery } from '@tanstack/react-query';
import { Pencil, Plus, Trash2, Users } from 'lucide-react';
import { useState } from 'react';
import { accessKeys } from '../../api/access';
import type { TeamTeam } from '../../api/generated';
import { deleteTeam, teamsQuery } from '../../api/teams';
import { useAction } from '../../app/mutate';
import { useNamespaces } from '../../app/namespace';
import { useAddress, usePaging, useTyped } from '../../app/query';
import { ownsSome, useMe } from '../../app/server';
import { useT } from '../../i18n';
import { Button, IconButton } from '../../ui/button';
import { Confirm } from '../../ui/confirm';
import { SearchInput } from '../../ui/field';
import { Card, PageHead } from '../../ui/page';
import { Pager } from '../../ui/pager';
import { Blank, Loaded, NoMatch, RowSkeleton } from '../../ui/states';
import { RoleLinks } from './rolelinks';
import { SetUpApproval } from '../namespaces/setup';
import { TeamForm } from './teamform';
import { listed, Sentences, useTeamTitles } from './teamsentences';

function DeleteTeam({ team: { name, members }, title, onClose }: { team: TeamTeam; title: string; onClose: () => void }) {
  const t = useT();
  const remove = useAction({ run: () => deleteTeam(name), done: t.teams.removed(title), stale: [accessKeys.all], then: onClose });
  return (
    <Confirm open onClose={onClose} title={t.teams.remove(title)} submit={t.common.delete} busy={remove.isPending} onConfirm={() => remove.mutate()}>
      <p>{t.teams.removeText(members.length)}</p>
    </Confirm>
  );
}

function Row({ team, writes }: { team: TeamTeam; writes: boolean }) {
  const t = useT();
  const words = t.teams;
  const { admin } = useMe();
  const [dialog, setDialog] = useState<'edit' | 'delete'>();
  const title = useTeamTitles()(team.name);
  const close = () => setDialog(undefined);
  return (
    <li className="gutter flex items-start gap-2 py-3 text-sm">
      <div className="flex min-w-0 flex-1 flex-col gap-0.5">
        <h2 className="font-semibold wrap-anywhere">{team.admin ? words.administrators : title}</h2>
        {title !== team.name && <p className="font-mono text-xs text-fg-3 wrap-anywhere">{team.name}</p>}
        {team.members.length > 0 || admin ? <Sentences team={team} /> : <p className="text-fg-2">{words.nothingOfYours}</p>}
        {admin && !team.admin && team.receivers.length > 0 && <p className="text-fg-2 wrap-anywhere">{words.told(listed(team.receivers))}</p>}
      </div>
      {writes && !team.admin && (
        <span className="inline-flex">
          <IconButton label={words.edit(title)} icon={Pencil} onClick={() => setDialog('edit')} />
          {team.mayStaff && <IconButton label={words.remove(title)} icon={Trash2} onClick={() => setDialog('delete')} />}
        </span>
      )}
      {dialog === 'edit' && <TeamForm old={team} onClose={close} />}
      {dialog === 'delete' && <DeleteTeam team={team} title={title} onClose={close} />}
    </li>
  );
}

/** Lists the teams and describes their permissions. */
export function TeamsPage() {
  const t = useT();
  const words = t.teams;
  const writes = ownsSome(useMe());
  const [search, change] = useAddress();
  const { page, size, go } = usePaging();
  const [q, setQ] = useTyped(search.q ?? '', (value) => change({ q: value || undefined, page: undefined }));
  const [creating, setCreating] = useState(false);
  const query = useQuery(teamsQuery);
  const names = new Map(useNamespaces().data?.map((one) => [one.namespace, one.namespaceShowName]));
  const wanted = (search.q ?? '').toLowerCase();
  const matches = (team: TeamTeam) =>
    [
      team.name,
      ...team.members,
      ...team.rights.flatMap(({ namespaceId }) => [namespaceId, names.get(namespaceId) ?? '']),
      ...team.other.map((one) => one.resource),
    ].some((text) => text.toLowerCase().includes(wanted));
  return (
    <>
      <PageHead
        title={words.title}
        text={words.text}
        actions={
          <>
            <SetUpApproval />
            <Button writes data-key="n" look="primary" icon={Plus} why={!writes && t.errors.forbidden} onClick={() => setCreating(true)}>
              {words.create}
            </Button>
          </>
        }
      />
      <Card flush>
        <div className="gutter border-b border-line py-3">
          <SearchInput data-filter label={words.find} value={q} onChange={setQ} className="w-full sm:w-80" />
        </div>
        <Loaded query={query} shape={<RowSkeleton />}>
          {(all) => {
            const found = all.filter(matches);
            if (wanted && !found.length) return <NoMatch onClear={() => change({ q: undefined })} />;
            return (
              <>
                <ul className="divide-y divide-line">
                  {found.slice((page - 1) * size, page * size).map((team) => (
                    <Row key={team.name} team={team} writes={writes} />
                  ))}
                </ul>
                {all.every((team) => team.admin) && <Blank icon={Users} title={words.none} text={words.noneText} />}
                {(page > 1 || found.length > size) && <Pager page={page} size={size} total={found.length} onChange={go} />}
              </>
            );
          }}
        </Loaded>
      </Card>
      <RoleLinks />
      {creating && <TeamForm onClose={() => setCreating(false)} />}
    </>
  );
}
