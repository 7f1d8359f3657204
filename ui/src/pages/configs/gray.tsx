import { useQuery } from '@tanstack/react-query';
import { Link } from '@tanstack/react-router';
import { Contrast, Eye, Pencil, Undo2 } from 'lucide-react';
import { useState } from 'react';
import { getFull, maskToken, publish, revealWhole, type ConfigName } from '../../api/config';
import type { ConfigsConfigOne, ConfigsGrayOne, ConfigsRolloutOne, ListenersHolding, ListenersRollout } from '../../api/generated';
import { isAutomatic, rolloutQuery, staleAfter, statusInterval, type Guard } from '../../api/rollouts';
import { useAction } from '../../app/mutate';
import { usePending } from '../../app/pending';
import { usePreviewedWrite } from '../../app/preview';
import { useAddress } from '../../app/query';
import { FormError } from '../../form/errors';
import { CheckField, SelectField, TextField } from '../../form/fields';
import { editing, useForm } from '../../form/form';
import { useT } from '../../i18n';
import { listOf } from '../../lib/audience';
import { settings } from '../../lib/settings';
import { Button } from '../../ui/button';
import { CodeEditor } from '../../ui/code/lazy';
import { Dialog } from '../../ui/dialog';
import { SearchInput } from '../../ui/field';
import { buttonLink } from '../../ui/link';
import { Card } from '../../ui/page';
import { warningText } from '../preview/words';
import { Blank, Loaded, Strip } from '../../ui/states';
import { State } from '../../ui/status';
import { Table, type Column } from '../../ui/table';
import { Time } from '../../ui/time';
import { PreviewPane } from '../preview/preview';
import { GuardSummary } from '../rollouts/guard';
import { audienceIn, audienceText, byAddress, Matches, targetValues, useTarget } from './audience';
import { failureText, HealthCard, healthColumn, pauseText } from './health';
import { Partial } from './listenerstab';
import { ProgressCard } from './progress';
import { usePublisher } from './publisher';
import { RecoveryStrip } from './repair';
import { Outdated, RolloutActions, RolloutDiff, RolloutShares } from './rolloutactions';
import { rolloutTagRule } from './rules';
import { useMayReveal } from './secrets';

const nameOf = (config: ConfigsConfigOne): ConfigName => ({ ns: config.namespaceId || 'public', group: config.groupName, dataId: config.dataId });

// Starts a rollout or, with from, changes the content of a running one. The write is based on the config as of when
// the dialog opened.
function StartDialog({ config: opened, from, onClose }: { config: ConfigsConfigOne; from: ConfigsGrayOne | undefined; onClose: () => void }) {
  const t = useT();
  const [config] = useState(opened);
  const at = nameOf(config);
  const beta = config.gray.find((gray) => gray.kind === 'beta');
  const initial = {
    kind: (from?.kind === 'tag' || (!from && beta) ? 'tag' : 'beta') as 'beta' | 'tag',
    automatic: isAutomatic(useQuery(rolloutQuery(at)).data),
    tag: from?.tag ?? '',
    content: (from ?? config).content,
    ...targetValues(beta?.addresses),
  };
  // Only the target is merged. The write's precondition detects a change of the content.
  const readTarget = async () => {
    const addresses = (await getFull(at)).gray.find((gray) => gray.kind === 'beta')?.addresses;
    if (!addresses) throw new Error(t.gray.none);
    return addresses;
  };
  const form = useForm({
    initial,
    edit: from?.kind === 'beta' && editing('config-rollout-content', readTarget, (addresses) => ({ ...initial, ...targetValues(addresses) })),
    raw: ['content'],
    rules: ({ kind, tag }) => ({ tag: kind === 'tag' && !from && rolloutTagRule(tag) }),
  });
  const { kind, automatic, tag, content } = form.values;
  const setContent = (text: string) => form.set('content', text);
  const target = useTarget(at, form, beta?.addresses, kind === 'beta', automatic);
  const publisher = usePublisher(form.values);
  const existing = kind === 'beta' ? beta : config.gray.find((gray) => gray.tag === tag);
  const problem = kind === 'beta' ? target.problem : !from && form.why;
  const type = config.type ?? 'text';
  const mayNot = useMayReveal();
  const uncover = useAction({
    run: () => revealWhole(at, config),
    then: (whole) => setContent((whole.gray.find((gray) => gray.name === from?.name) ?? whole).content),
  });
  const main = (uncover.data ?? config).content;
  const masked = content.includes(maskToken);
  const hides = !masked && !uncover.data;
  // The server fills masks from the rollout that is replaced, whose secrets can differ from those of the stable version.
  const fills = from ? !from.outdated : !existing;
  const why = problem || (masked && !fills && t.secrets.inRollout) || (!content.trim() && t.edit.empty) || (content === main && t.gray.sameContent);
  const write = publish(at, {
    content,
    expect: existing?.md5 ?? 'absent',
    baseMd5: config.md5 ?? undefined,
    ...(kind === 'beta' ? { betaIps: target.list, ...target.guard.params } : { tag }),
  });
  const {
    preview,
    consent,
    action,
    why: blocked,
  } = usePreviewedWrite(at.ns, why ? undefined : write, {
    form,
    consent: { offer: true },
    send: (previewed, said, { values, stored }) => {
      // The form now has the other user's target, which the preview has not shown.
      if (stored && !automatic && listOf(audienceIn(values)) !== listOf(audienceIn(form.values))) throw new Error(t.gray.targetChanged);
      return publisher.send(previewed, said);
    },
    done: t.gray.started,
    stale: staleAfter(at),
    then: onClose,
    proposed: onClose,
    stays: true,
  });
  return (
    <Dialog
      open
      sticky
      onClose={onClose}
      size="full"
      title={from ? t.rollouts.edit : t.gray.start}
      description={kind === 'beta' && automatic ? t.auto.advances : t.gray.startText}
      footer={
        <>
          <Button onClick={onClose}>{t.common.cancel}</Button>
          <Button writes look="primary" why={why || blocked} busy={action.isPending} onClick={() => action.mutate()}>
            {consent.submit ?? (kind === 'beta' && automatic ? t.auto.start : t.gray.publish)}
          </Button>
        </>
      }
    >
      <div className="grid flex-1 gap-5 lg:min-h-0 lg:grid-cols-[minmax(0,1fr)_20rem]">
        <div className="flex min-w-0 flex-col gap-3 lg:min-h-0 lg:overflow-y-auto">
          {masked && (
            <Strip
              action={
                <Button
                  icon={Eye}
                  why={mayNot(config) || (content !== initial.content && t.secrets.dirty)}
                  busy={uncover.isPending}
                  onClick={() => uncover.mutate()}
                >
                  {t.secrets.revealToEdit}
                </Button>
              }
            >
              {fills ? t.secrets.kept : t.secrets.replace}
            </Strip>
          )}
          <div className="h-[32dvh] min-h-48 shrink-0 overflow-hidden rounded-lg border border-line">
            <CodeEditor
              value={content}
              onChange={setContent}
              type={type}
              label={t.config.contentOf(at.dataId)}
              original={main}
              hidden={hides && settings.get().secrets ? t.config.secret : undefined}
            />
          </div>
          {form.error !== preview.error && <FormError form={form} />}
          <PreviewPane preview={preview} idle={why} />
        </div>
        <div className="flex flex-col gap-4 lg:overflow-y-auto lg:p-1">
          {!from && (
            <SelectField
              form={form}
              name="kind"
              label={t.gray.rule}
              options={[
                ['beta', t.gray.byAddress],
                ['tag', t.gray.byTag],
              ]}
            />
          )}
          {kind === 'beta' && <CheckField form={form} name="automatic" label={t.auto.title} />}
          {kind === 'beta' ? target.fields : <TextField form={form} name="tag" label={t.gray.tag} hint={t.gray.tagText} readOnly={Boolean(from)} />}
          {existing && !from && <Strip>{t.rollouts.replaces}</Strip>}
          {kind === 'tag' && <Matches at={at} kind={kind} value={tag} />}
          {consent.fields}
        </div>
      </div>
    </Dialog>
  );
}

function RolloutCard({
  config,
  rollout,
  guard,
  onEdit,
}: {
  config: ConfigsConfigOne;
  rollout: ListenersRollout;
  guard: Guard | undefined;
  onEdit: (gray: ConfigsGrayOne) => void;
}) {
  const t = useT();
  const gray = config.gray.find((one) => one.name === rollout.name);
  if (!gray) return null;
  return (
    <Card title={<span className="wrap-anywhere">{t.rollouts.goesTo(audienceText(t, rollout))}</span>} actions={<RolloutActions rollout={rollout} />}>
      <div className="flex flex-col gap-3">
        <Outdated gray={gray} />
        <RolloutShares rollout={rollout} alone={config.gray.length === 1} />
        <GuardSummary kind="config" guard={gray.kind === 'beta' ? guard : undefined} />
        <div className="flex flex-wrap items-center justify-between gap-2">
          <p className="text-xs text-fg-2">
            {t.configs.changed} <Time at={gray.modified} />
          </p>
          {gray.kind !== 'labels' && (
            <Button writes icon={Pencil} why={config.may === 'r' && t.configs.mayNot} onClick={() => onEdit(gray)}>
              {t.rollouts.edit}
            </Button>
          )}
        </div>
        <RolloutDiff config={config} gray={gray} className="max-h-80" />
      </div>
    </Card>
  );
}

function Holders({ clients, rollouts, truncated, health }: ConfigsRolloutOne) {
  const t = useT();
  const [text, setText] = useState('');
  const words = (name: string) => {
    const rollout = rollouts.find((one) => one.name === name);
    return !rollout ? t.gray.formal : rollouts.length > 1 ? `${t.rollouts.fresh} · ${audienceText(t, rollout)}` : t.rollouts.fresh;
  };
  const columns: Column<ListenersHolding>[] = [
    { key: 'ip', title: t.listeners.client, cell: (row) => <span className="font-mono text-xs wrap-anywhere">{row.ip || row.address}</span> },
    {
      key: 'has',
      title: t.rollouts.has,
      width: '30%',
      narrow: '55%',
      cell: (row) =>
        row.state === 'behind' ? (
          <State level="warn">{t.rollouts.waits(words(row.gets))}</State>
        ) : (
          <State level={row.gets ? 'gray' : 'ok'}>{words(row.gets)}</State>
        ),
    },
    healthColumn(t, health),
    { key: 'app', title: t.configs.app, wide: true, width: '16%', cell: (row) => row.app || '–' },
    { key: 'agent', title: 'SDK', wide: true, width: '24%', cell: (row) => <span className="wrap-anywhere">{row.agent || '–'}</span> },
  ];
  const wanted = text.trim().toLowerCase();
  const rank = (one: ListenersHolding) => (one.state === 'behind' ? 0 : one.gets ? 1 : 2);
  const rows = clients.filter((one) => `${one.ip} ${one.app}`.toLowerCase().includes(wanted)).sort((a, b) => rank(a) - rank(b) || byAddress(a.ip, b.ip));
  return (
    <Card flush title={t.rollouts.whoHas} actions={<SearchInput label={t.rollouts.find} value={text} onChange={setText} />}>
      <div className="mt-2">
        <Table label={t.rollouts.whoHas} columns={columns} rows={rows} rowKey={(row) => `${row.node} ${row.address}`} />
      </div>
      {truncated && <p className="gutter py-2 text-sm text-fg-2">{t.rollouts.first(clients.length)}</p>}
    </Card>
  );
}

function Waiting({ at }: { at: ConfigName }) {
  const t = useT();
  const waiting = usePending()?.approvals.filter(
    (request) => request.namespaceId === at.ns && request.configs.some((one) => one.groupName === at.group && one.dataId === at.dataId),
  );
  return waiting?.map(({ draftId, author }) => (
    <Strip
      key={draftId}
      tone="info"
      action={
        <Link to="/ns/$ns/drafts/$name" params={{ ns: at.ns, name: draftId }} className={buttonLink()}>
          {t.overview.review}
        </Link>
      }
    >
      {t.rollouts.proposed(author)}
    </Strip>
  ));
}

/** Shows a config's rollouts and the version that each client has. */
export function GrayTab({ config }: { config: ConfigsConfigOne }) {
  const t = useT();
  const [writing, setWriting] = useState<{ from?: ConfigsGrayOne }>();
  const running = config.gray.length > 0;
  const query = useQuery(rolloutQuery(nameOf(config))); // RolloutStrip polls it
  const beta = query.data?.rollouts.find((one) => one.name === 'beta');
  const start = (
    <Button writes look={running ? 'plain' : 'primary'} icon={Contrast} why={config.may === 'r' && t.configs.mayNot} onClick={() => setWriting({})}>
      {running ? t.rollouts.another : t.gray.start}
    </Button>
  );
  return (
    <div className="flex flex-col gap-4">
      <Waiting at={nameOf(config)} />
      {query.data?.progress && (!beta || isAutomatic(query.data)) && <ProgressCard progress={query.data.progress} rollout={beta} />}
      {!running && (query.data?.state === 'back' || query.data?.recovery) && <HealthCard health={query.data.health} rollouts={0} />}
      {running ? (
        <Loaded query={query}>
          {(status) => (
            <>
              <Partial nodes={status.nodes} />
              <HealthCard health={status.health} rollouts={status.rollouts.length} />
              {status.rollouts.map((rollout) => (
                <RolloutCard key={rollout.name} config={config} rollout={rollout} guard={status.guard} onEdit={(from) => setWriting({ from })} />
              ))}
              {status.clients.length > 0 && <Holders {...status} />}
              <div>{start}</div>
            </>
          )}
        </Loaded>
      ) : (
        <Card>
          <Blank icon={Contrast} title={t.gray.none} text={t.gray.noneText}>
            {start}
          </Blank>
        </Card>
      )}
      {writing && <StartDialog config={config} from={writing.from} onClose={() => setWriting(undefined)} />}
    </div>
  );
}

/** Reports a running rollout, or its rollback. It appears on every tab, so that the layout does not shift. */
export function RolloutStrip({ config }: { config: ConfigsConfigOne }) {
  const t = useT();
  const [search] = useAddress();
  const at = nameOf(config);
  const running = config.gray.length > 0;
  const { data } = useQuery({
    ...rolloutQuery(at),
    refetchInterval: ({ state: { data: last } }) =>
      (running || search.tab === 'gray' || last?.state === 'back' || Boolean(last?.recovery) || isAutomatic(last)) && statusInterval,
  });
  const [rollouts, stopped] = [data?.rollouts ?? [], data?.guard?.stopped];
  const linkTo = (tab: string, text: string) => (
    <span className="flex min-h-8">
      {search.tab !== tab && (
        <Link to="/ns/$ns/configs/$group/$name" params={{ ns: at.ns, group: at.group, name: at.dataId }} search={{ tab }} className={buttonLink()}>
          {text}
        </Link>
      )}
    </span>
  );
  const rolledBack = data?.state === 'back' && stopped;
  const failing = data?.state === 'failing' || data?.health?.verdict === 'failing';
  const unknown = data?.health?.verdict === 'unknown';
  const headline = data?.state === 'held' ? pauseText(t, data) : failing && t.guard.failing;
  const [reached, total] = [rollouts.reduce((sum, one) => sum + one.chosen, 0), rollouts[0]?.total];
  const outdated = config.gray.some((gray) => gray.outdated);
  const leftover = data?.warnings?.find(({ key }) => key === 'rollback_incomplete');
  return (
    <div className="mb-3 flex flex-col gap-2 empty:hidden">
      {data?.recovery && <RecoveryStrip at={at} why={config.may === 'r' && t.configs.mayNot} recovery={data.recovery} />}
      {leftover && <Strip>{warningText(t, leftover)}</Strip>}
      {rolledBack && (
        <Strip tone="info" icon={Undo2} action={linkTo('history', t.guard.showChange)}>
          <Time at={stopped.at} /> · {t.guard.rolledBack(failureText(t, stopped))}
        </Strip>
      )}
      {running && !rolledBack && (
        <Strip
          tone={failing || stopped ? 'bad' : headline || unknown || outdated || (total && !reached) ? 'warn' : 'info'}
          icon={Contrast}
          action={linkTo('gray', t.rollouts.show)}
        >
          {headline && <strong className="block font-semibold">{headline}</strong>}
          {t.rollouts.runs(config.gray.map((gray) => audienceText(t, gray)).join(t.rollouts.or))}{' '}
          {total !== undefined && (total ? t.rollouts.reaches(reached, total) : t.rollouts.noListeners)} {outdated && t.rollouts.lacks}{' '}
          {unknown && t.guard.unproven} {!headline && isAutomatic(data) && t.auto.advances}
        </Strip>
      )}
    </div>
  );
}
