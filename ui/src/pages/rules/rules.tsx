import { keepPreviousData, useQuery } from '@tanstack/react-query';
import { Link } from '@tanstack/react-router';
import { Plus, Split } from 'lucide-react';
import { useState } from 'react';
import type { RulesKind, RulesPreset, RulesSummary } from '../../api/generated';
import { namingKeys, queryInstances } from '../../api/naming';
import { catalogQuery, listRules, ruleKeys } from '../../api/rules';
import { useAddress, usePaging, usePath, useTyped } from '../../app/query';
import { may, useMe } from '../../app/server';
import { useT } from '../../i18n';
import { Button } from '../../ui/button';
import { SearchInput } from '../../ui/field';
import { linkLook } from '../../ui/link';
import { Listing } from '../../ui/listing';
import { Card, PageHead } from '../../ui/page';
import { Blank, Loaded } from '../../ui/states';
import { Badge } from '../../ui/status';
import { Time } from '../../ui/time';
import { useServiceRef } from '../services/catalogparts';
import { NewRule, PresetDialog } from './start';
import { wordFor } from './values';

function Presets({ kinds, presets, service }: { kinds: RulesKind[]; presets: RulesPreset[]; service: string }) {
  const t = useT();
  const [chosen, setChosen] = useState<RulesPreset>();
  const kindOf = (preset: RulesPreset) => kinds.find((kind) => kind.id === preset.kind)!;
  const titleOf = (preset: RulesPreset) => (service && preset.id === 'allow-callers' ? t.rules.whoCalls(service) : wordFor(t.rules.presets, preset.id));
  if (!presets.length) return null;
  return (
    <div role="group" aria-label={t.rules.common} className="mb-4 grid gap-2 sm:grid-cols-2 xl:grid-cols-3">
      {presets.map((preset) => (
        <button
          key={preset.id}
          type="button"
          onClick={() => setChosen(preset)}
          className="flex min-w-0 flex-col gap-1 rounded-xl border border-line bg-surface px-4 py-3 text-left wrap-anywhere transition-colors hover:border-line-strong"
        >
          <span className="flex w-full items-start justify-between gap-2 text-sm font-medium">
            {titleOf(preset)}{' '}
            <span className="shrink-0">
              <Badge>{kindOf(preset).product}</Badge>
            </span>
          </span>
          <span className="text-xs text-fg-2 max-sm:hidden">{wordFor(t.rules.presetTexts, preset.id)}</span>
        </button>
      ))}
      {chosen && <PresetDialog preset={chosen} kind={kindOf(chosen)} title={titleOf(chosen)} service={service} onClose={() => setChosen(undefined)} />}
    </div>
  );
}

function RuleList({ kinds, service, writes }: { kinds: RulesKind[]; service: string; writes: boolean }) {
  const t = useT();
  const { ns } = usePath();
  const [search, change] = useAddress();
  const [q, setQ] = useTyped(search.q ?? '', (text) => change({ q: text, page: undefined }));
  const [creating, setCreating] = useState(false);
  const { page, size } = usePaging();
  const asked = { q: service || search.q, pageNo: page, pageSize: size };
  const query = useQuery({ queryKey: ruleKeys.list(ns, asked), queryFn: () => listRules(ns, asked), placeholderData: keepPreviousData });
  const name = (row: RulesSummary) => (
    <div className="flex flex-wrap items-center gap-x-2">
      <Link to="/ns/$ns/rules/$group/$name" params={{ ns, group: row.groupName, name: row.dataId }} className={`${linkLook} font-medium wrap-anywhere`}>
        {row.dataId}
      </Link>
      {row.problems > 0 && <Badge level="bad">{t.rules.problemCount(row.problems)}</Badge>}
      {row.disabled && <Badge>{t.common.off}</Badge>}
      {row.gray && <Badge level="gray">{t.config.gray}</Badge>}
    </div>
  );
  return (
    <Card flush>
      <div className="gutter flex flex-wrap items-center justify-between gap-2 border-b border-line py-3">
        {service ? (
          <h2 className="min-w-0 text-sm font-semibold wrap-anywhere">{t.rules.named(service)}</h2>
        ) : (
          <SearchInput data-filter label={t.rules.find} value={q} onChange={setQ} className="flex-1 sm:max-w-80" />
        )}
        <Button writes data-key="n" look="primary" icon={Plus} why={!writes && t.configs.mayNot} onClick={() => setCreating(true)}>
          {t.rules.newRule}
        </Button>
      </div>
      <Listing
        label={t.rules.title}
        query={query}
        needs="config"
        filtered={Boolean(search.q)}
        onClear={() => setQ('')}
        empty={<Blank icon={Split} title={t.rules.none} text={t.rules.noneText} />}
        rowKey={(row) => `${row.groupName}/${row.dataId}`}
        columns={[
          { key: 'name', title: t.rules.dataId, cell: name },
          {
            key: 'kind',
            title: t.rules.labels.kind,
            width: '34%',
            cell: (row) => `${kinds.find((kind) => kind.id === row.kind)?.product ?? ''} · ${wordFor(t.rules.kinds, row.kind)}`,
          },
          { key: 'group', title: t.common.group, width: '18%', wide: true, cell: (row) => <span className="wrap-anywhere">{row.groupName}</span> },
          { key: 'modified', title: t.rules.changed, width: '9rem', wide: true, cell: (row) => <Time at={row.modified} /> },
        ]}
      />
      {creating && <NewRule kinds={kinds} service={service} onClose={() => setCreating(false)} />}
    </Card>
  );
}

/**
 * Lists the rules of the current service. Presets appear only for the frameworks that it uses, until the user expands
 * the list.
 */
export function ServiceRules() {
  const t = useT();
  const ref = useServiceRef();
  const ns = ref.namespaceId;
  const writes = may(useMe(), ns, 'config', 'w');
  const [expanded, setExpanded] = useState(useAddress()[0].tab === 'rules');
  const service = ref.serviceName.replace(/^(providers|consumers):/, ''); // Dubbo registers interfaces with these prefixes
  const named = { q: service, pageNo: 1, pageSize: 100 };
  const rules = useQuery({ queryKey: ruleKeys.list(ns, named), queryFn: () => listRules(ns, named) });
  const sample = { ...ref, pageNo: 1, pageSize: 20 };
  const instances = useQuery({ queryKey: namingKeys.instances(sample), queryFn: ({ signal }) => queryInstances(sample, signal) }).data?.pageItems ?? [];
  const dubbo = service !== ref.serviceName || instances.some((one) => Object.keys(one.metadata ?? {}).some((key) => key.startsWith('dubbo')));
  const catalog = useQuery(catalogQuery);
  const body = (kinds: RulesKind[], presets: RulesPreset[], rows: RulesSummary[]) => {
    const productOf = ({ kind }: { kind: string }) => kinds.find((one) => one.id === kind)?.product;
    const used = new Set([...rows.map(productOf), ...(dubbo ? ['Dubbo'] : [])]);
    if (!expanded && !used.size)
      return (
        <div className="flex flex-wrap items-center gap-x-3 gap-y-2 text-sm text-fg-2">
          {t.rules.noneForService}
          {writes && (
            <Button icon={Plus} onClick={() => setExpanded(true)}>
              {t.rules.addFirst}
            </Button>
          )}
        </div>
      );
    return (
      <>
        {writes && <Presets kinds={kinds} presets={presets.filter((one) => expanded || used.has(productOf(one)))} service={service} />}
        <RuleList kinds={kinds} service={service} writes={writes} />
      </>
    );
  };
  return <Loaded query={catalog}>{({ kinds, presets }) => <Loaded query={rules}>{(page) => body(kinds, presets, page.pageItems)}</Loaded>}</Loaded>;
}

/** The presets and the rules of the namespace. */
export function RulesPage() {
  const t = useT();
  const writes = may(useMe(), usePath().ns, 'config', 'w');
  const query = useQuery(catalogQuery);
  return (
    <>
      <PageHead title={t.rules.title} text={t.rules.text} />
      <Loaded query={query}>
        {(catalog) => (
          <>
            {writes && <Presets {...catalog} service="" />}
            <RuleList kinds={catalog.kinds} service="" writes={writes} />
          </>
        )}
      </Loaded>
    </>
  );
}
