import { useQuery, type UseQueryResult } from '@tanstack/react-query';
import { Link } from '@tanstack/react-router';
import { BellRing, Check, Info, Power, X } from 'lucide-react';
import { useState, type ReactNode } from 'react';
import { repush } from '../../api/config';
import { explainConfig, explainService } from '../../api/fleet';
import type { ClientsUse, ExplainExplanation, ListenersRow } from '../../api/generated';
import { batch, namingKeys, queryInstances } from '../../api/naming';
import { useAction } from '../../app/mutate';
import { useNamespaceNames, useNamespaces } from '../../app/namespace';
import { may, onlyProposes, useMe } from '../../app/server';
import { TextField } from '../../form/fields';
import { useForm } from '../../form/form';
import { useT } from '../../i18n';
import { settings } from '../../lib/settings';
import { useStore } from '../../lib/store';
import { relative } from '../../lib/time';
import { Button } from '../../ui/button';
import { cx } from '../../ui/cx';
import { buttonLink, linkLook } from '../../ui/link';
import { Loaded } from '../../ui/states';
import { addressOf, pathOf } from './parts';

const marks = { yes: [Check, 'text-ok'], no: [X, 'text-bad'], note: [Info, 'text-fg-3'] } as const;

// The keys of all queries that show a client's state.
const stale = [['why'], ['client'], ['clients'], ['listeners'], ['config'], ['instances'], ['services']];

const has = (said: ExplainExplanation | undefined, ...reasons: string[]) => Boolean(said?.steps?.some((step) => reasons.includes(step.reason)));

/** Lists the steps of the server's diagnosis. */
function Steps({ query }: { query: UseQueryResult<ExplainExplanation> }) {
  const t = useT();
  // Omit the login step, because the console specifies no user, and the similar names, which are shown separately
  // with links.
  const shown = (said: ExplainExplanation) =>
    (said.steps ?? []).filter((step) => step.reason !== 'login' && !(step.reason === 'elsewhere' && (said.similar || has(said, 'missing'))));
  return (
    <Loaded query={query} rows={2}>
      {(said) => (
        <ul aria-label={t.why.steps} className="flex flex-col gap-1.5 rounded-lg bg-sunken px-3 py-2.5 text-sm">
          {shown(said).map((step, i) => {
            const [Icon, tint] = marks[step.outcome];
            const text =
              step.reason.endsWith('unhealthy') || step.reason === 'protected'
                ? step.text.replace(/ \((.*)\)$/, (_, cause: string) => ` (${t.instances.cause(cause)})`)
                : step.text;
            return (
              <li key={i} className="flex gap-2">
                <Icon size={15} role="img" aria-label={t.why.outcomes[step.outcome]} className={cx('mt-0.5 shrink-0', tint)} />
                <span className="min-w-0 wrap-anywhere text-fg-2">
                  <b className="font-semibold text-fg">{step.subject}</b> {text}
                </span>
              </li>
            );
          })}
        </ul>
      )}
    </Loaded>
  );
}

function Verdict({ title, advice, children }: { title: string; advice?: string | false | undefined; children: ReactNode }) {
  return (
    <>
      <div className="wrap-anywhere">
        <p className="font-medium">{title}</p>
        {advice && <p className="mt-0.5 text-sm text-fg-2">{advice}</p>}
      </div>
      <div className="flex flex-wrap gap-2 empty:hidden">{children}</div>
    </>
  );
}

function NearConfigs({ row }: { row: ListenersRow }) {
  const t = useT();
  const nameOf = useNamespaceNames();
  return (
    <ul aria-label={t.why.near} className="flex w-full flex-col gap-2">
      {row.near?.map((near, i) => (
        <li key={pathOf(near)} className="flex items-center justify-between gap-3 text-sm">
          <span className="min-w-0 wrap-anywhere">
            {pathOf(near, nameOf)}
            <span className="block text-xs text-fg-2">{near.differs.map((what) => t.why.differs[what]).join(' · ')}</span>
          </span>
          <Link
            to="/ns/$ns/configs/$group/$name"
            params={{ ns: near.namespaceId, group: near.groupName, name: near.dataId }}
            aria-label={`${t.why.open} ${pathOf(near, nameOf)}`}
            className={buttonLink(i ? 'plain' : 'primary')}
          >
            {t.why.open}
          </Link>
        </li>
      ))}
    </ul>
  );
}

/** Explains why a client has its current version of a config, and how to fix it. */
export function ConfigAnswer({ row }: { row: ListenersRow }) {
  const t = useT();
  const nameOf = useNamespaceNames();
  const me = useMe();
  const { language } = useStore(settings);
  const { data: spaces } = useNamespaces();
  const at = { ns: row.namespaceId, group: row.groupName, dataId: row.dataId };
  const query = useQuery({
    queryKey: ['why', at, row.ip, row.address, row.state, language],
    queryFn: () => explainConfig(at, row.ip, row.address, language),
    gcTime: 0,
  });
  const push = useAction({ run: () => repush(at, [row.address]), done: (result) => t.listeners.pushed(result.told, 1), stale });
  const gray = row.state === 'gray' || has(query.data, 'no_match', 'match');
  const nowhere = spaces && !spaces.some((one) => (one.namespace || 'public') === row.namespaceId);
  const words = t.why.config;
  const [title, advice] = {
    behind: [words.behind(relative(row.since)), words.behindAdvice],
    missing: [
      nowhere ? words.noNamespace(row.namespaceId) : words.missing(pathOf(row, nameOf)),
      row.optional ? words.optional : gray ? words.onlyGray : row.near?.length ? words.nearAdvice : words.missingAdvice,
    ],
    gray: [words.gray, words.grayAdvice],
    current: [gray ? words.outside : words.current, gray ? words.outsideAdvice : words.currentAdvice],
    reads: [words.reads(relative(row.since)), words.readsAdvice],
  }[row.state];
  return (
    <>
      <Verdict title={title!} advice={advice}>
        {row.state === 'behind' && (
          <Button
            look="primary"
            icon={BellRing}
            busy={push.isPending}
            why={(!may(me, at.ns, 'config', 'w') || onlyProposes(me, at.ns)) && t.configs.mayNot}
            onClick={() => push.mutate()}
          >
            {t.why.push}
          </Button>
        )}
        {gray && row.state !== 'behind' && (
          <Link to="/ns/$ns/configs/$group/$name" params={{ ns: at.ns, group: at.group, name: at.dataId }} search={{ tab: 'gray' }} className={buttonLink()}>
            {t.why.openRollout}
          </Link>
        )}
        {row.near?.length ? <NearConfigs row={row} /> : null}
      </Verdict>
      <Steps query={query} />
    </>
  );
}

function SimilarServices({ all }: { all: NonNullable<ExplainExplanation['similar']> }) {
  const t = useT();
  const nameOf = useNamespaceNames();
  return (
    <ul aria-label={t.why.near} className="flex w-full flex-col gap-2 text-sm wrap-anywhere">
      {all.map(({ namespaceId: ns = 'public', groupName: group = 'DEFAULT_GROUP', name }) => (
        <li key={`${ns}/${group}/${name}`}>
          <Link to="/ns/$ns/services/$group/$name" params={{ ns, group, name }} className={`${linkLook} inline-flex min-h-6 items-center`}>
            {nameOf(ns)} › {group} › {name}
          </Link>
        </li>
      ))}
    </ul>
  );
}

/** Returns an instance to service, so that it receives traffic again. */
function Revive({ use, weightless }: { use: Omit<ClientsUse, 'state'>; weightless: boolean }) {
  const t = useT();
  const asked = {
    namespaceId: use.namespaceId,
    groupName: use.groupName,
    serviceName: use.serviceName,
    q: addressOf(use).replace(/[[\]]/g, '*'),
    pageNo: 1,
    pageSize: 200,
  };
  const { data } = useQuery({ queryKey: namingKeys.instances(asked), queryFn: () => queryInstances(asked) });
  const rows = data?.pageItems.filter((row) => row.ip === use.ip && row.port === use.port) ?? [];
  const action = useAction({
    run: async () => {
      const failed = (await batch(use.namespaceId, weightless ? 'weight' : 'enable', weightless ? '1' : '', rows)).failed?.[0];
      if (failed) throw new Error(failed.error);
    },
    done: t.instances.done(rows.length),
    stale,
  });
  if (!rows.length) return null;
  return (
    <Button look="primary" icon={Power} busy={action.isPending} why={!rows[0]!.may.includes('w') && t.configs.mayNot} onClick={() => action.mutate()}>
      {weightless ? t.why.weigh : t.why.switchOn}
    </Button>
  );
}

/**
 * Explains why callers do or do not receive an instance. Without an instance address, it explains which instances the
 * caller receives.
 */
export function ServiceAnswer({ use, caller }: { use: Omit<ClientsUse, 'state'>; caller?: string }) {
  const t = useT();
  const { language } = useStore(settings);
  const form = useForm({ initial: { caller: '' } });
  const [chosen, setChosen] = useState('');
  const at = { ns: use.namespaceId, group: use.groupName, service: use.serviceName };
  const [client, instance] = [caller ?? chosen, use.ip ? addressOf(use) : ''];
  const query = useQuery({ queryKey: ['why', at, client, instance, language], queryFn: () => explainService(at, client, instance, language), gcTime: 0 });
  const said = query.data;
  const idle = has(said, 'disabled', 'no_weight');
  const sick = has(said, 'unhealthy', 'listed_unhealthy', 'protected');
  const title =
    instance && !client && said
      ? t.why.instance[idle || has(said, 'split') ? 'off' : sick ? 'sick' : said.gets ? 'serves' : 'absent'](instance)
      : has(said, 'intentions')
        ? t.why.denied
        : said?.summary;
  const advice = has(said, 'intentions')
    ? t.why.deniedAdvice
    : said?.similar
      ? t.why.similarAdvice
      : has(said, 'not_registered')
        ? t.why.emptyAdvice
        : sick && t.why.sickAdvice;
  const tab = (name: string, text: string, look?: 'primary') => (
    <Link to="/ns/$ns/services/$group/$name" params={{ ns: at.ns, group: at.group, name: at.service }} search={{ tab: name }} className={buttonLink(look)}>
      {text}
    </Link>
  );
  return (
    <>
      {title && (
        <Verdict title={title} advice={advice}>
          {said?.similar && <SimilarServices all={said.similar} />}
          {instance && idle && <Revive use={use} weightless={!has(said, 'disabled')} />}
          {!instance && (idle || sick) && tab('instances', t.why.openInstances)}
          {has(said, 'split') && tab('traffic', t.why.openRollout)}
          {has(said, 'intentions', 'intentions_unchecked') && tab('callers', t.why.openCallers, has(said, 'intentions') ? 'primary' : undefined)}
        </Verdict>
      )}
      <Steps query={query} />
      {caller === undefined && (
        <form
          className="flex items-end gap-2"
          onSubmit={(event) => {
            event.preventDefault();
            setChosen(form.values.caller);
          }}
        >
          <TextField form={form} name="caller" label={t.why.caller} placeholder="10.0.0.1" className="flex-1" />
          <Button type="submit">{t.why.check}</Button>
        </form>
      )}
    </>
  );
}
