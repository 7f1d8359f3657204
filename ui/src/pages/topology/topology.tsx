import { keepPreviousData, useQuery } from '@tanstack/react-query';
import { Link } from '@tanstack/react-router';
import { Download, Waypoints, X } from 'lucide-react';
import type { GovernanceTopologyNode, GovernanceTopologyView } from '../../api/generated';
import { getTopology, topologyKeys } from '../../api/topology';
import { useAddress, usePath, useTyped } from '../../app/query';
import { useT } from '../../i18n';
import type { Dictionary } from '../../i18n/dictionary';
import { saveFile } from '../../lib/save';
import { Button } from '../../ui/button';
import { CopyButton } from '../../ui/copybutton';
import { SearchInput, Select } from '../../ui/field';
import { linkLook, ServiceLink } from '../../ui/link';
import { Card, PageHead } from '../../ui/page';
import { Blank, Loaded, Strip, UnlessDenied } from '../../ui/states';
import { State } from '../../ui/status';
import { Findings, Period, useDays } from '../services/dependencies';
import { ExportButton } from '../services/catalogparts';
import { Partial } from '../configs/listenerstab';
import { Graph } from './graph';
import { NodeList } from './list';
import { Shortcuts } from './shortcuts';
import { facts, levelOf, nameOf } from './words';

const refetch = 10_000; // no event announces that a client has unsubscribed

// Exports the graph in Graphviz DOT format.
function dot(t: Dictionary, data: GovernanceTopologyView): string {
  const quote = (text: string) => JSON.stringify(text);
  return [
    'digraph services {',
    '  rankdir=LR;',
    ...data.nodes.map(
      (node) => `  ${quote(node.id)} [label=${quote(`${nameOf(t, node, data.nodes)}\n${facts(t, node)}`)}, shape=${node.kind === 'service' ? 'box' : 'oval'}];`,
    ),
    ...data.edges.map(
      (edge) =>
        `  ${quote(edge.from)} -> ${quote(edge.to)} [label=${quote(String(edge.subscribers))}${edge.inferred ? ', style=dashed' : ''}${edge.denied ? `, color=red, xlabel=${quote(t.intentions.denied[edge.denied])}` : ''}];`,
    ),
    '}',
    '',
  ].join('\n');
}

function Focus({ ns, node, impact, onClear }: { ns: string; node: GovernanceTopologyNode; impact: GovernanceTopologyView['impact']; onClear: () => void }) {
  const t = useT();
  return (
    <Card>
      <div className="flex flex-wrap items-center gap-x-4 gap-y-2 text-sm">
        <h2 className="text-base font-semibold wrap-anywhere">
          {node.kind === 'service' ? <ServiceLink ns={ns} group={node.groupName} service={node.name} /> : nameOf(t, node)}
        </h2>
        {node.kind === 'service' && <span className="text-fg-2 wrap-anywhere">{node.groupName}</span>}
        <State level={levelOf(node)}>{facts(t, node)}</State>
        {node.self > 0 && <span className="text-fg-2">{t.topology.itself(node.self)}</span>}
        {impact && <span className="text-fg-2">{t.topology.impact(impact.services, impact.subscribers)}</span>}
        {node.kind === 'service' && (
          <Link to="/ns/$ns/services/$group/$name" params={{ ns, group: node.groupName, name: node.name }} search={{ tab: 'callers' }} className={linkLook}>
            {t.callers.title}
          </Link>
        )}
        <Button icon={X} onClick={onClear} className="ml-auto">
          {t.topology.everything}
        </Button>
      </div>
    </Card>
  );
}

function Body({ data }: { data: GovernanceTopologyView }) {
  const t = useT();
  const { ns } = usePath();
  const [search, change] = useAddress();
  const q = (search.q ?? '').toLowerCase();
  const fits = (node: GovernanceTopologyNode) => !q || nameOf(t, node).toLowerCase().includes(q) || node.groupName.toLowerCase().includes(q);
  const focusOn = (focus: string) => change({ focus, q: undefined }, true);
  const focused = data.nodes.find((node) => node.id === search.focus);
  const blank = !data.nodes.length && (
    <Card>
      <UnlessDenied kind="naming">
        <Blank
          icon={Waypoints}
          title={data.alone ? t.topology.nobody : t.services.none}
          text={data.alone ? t.topology.alone(data.alone) : t.services.noneText}
        />
      </UnlessDenied>
    </Card>
  );
  const graph = search.view !== 'findings';
  return (
    <div className="flex flex-col gap-4">
      {graph && <Partial nodes={data.answered} />}
      {graph && <Shortcuts data={data} onFocus={focusOn} />}
      {graph && data.truncated && <Strip tone="info">{focused ? t.topology.truncatedAround : t.topology.truncated}</Strip>}
      {graph && focused && <Focus ns={ns} node={focused} impact={data.impact} onClear={() => change({ focus: undefined, depth: undefined }, true)} />}
      {!graph && <Findings />}
      {graph &&
        (blank ||
          (search.view === 'list' ? (
            <Card flush>
              <NodeList ns={ns} data={data} fits={fits} onFocus={focusOn} />
            </Card>
          ) : (
            <Card flush className="overflow-hidden">
              <Graph data={data} focus={search.focus} fits={fits} onFocus={focusOn} />
            </Card>
          )))}
      {graph && !blank && data.alone > 0 && <p className="text-xs text-fg-3">{t.topology.alone(data.alone)}</p>}
    </div>
  );
}

/** Shows the dependency graph of the whole namespace or around one service. */
export function TopologyPage() {
  const t = useT();
  const { ns } = usePath();
  const [search, change] = useAddress();
  const [q, setQ] = useTyped(search.q ?? '', (value) => change({ q: value || undefined }));
  const days = useDays();
  const graph = search.view !== 'findings';
  const asked = {
    namespaceId: ns,
    focus: search.focus,
    depth: search.focus && search.depth,
    groupBy: search.groupBy,
    days: search.days === 'now' ? undefined : days,
  };
  const query = useQuery({
    queryKey: topologyKeys.one(asked),
    queryFn: ({ signal }) => getTopology(asked, signal),
    placeholderData: keepPreviousData,
    refetchInterval: refetch,
  });
  return (
    <>
      <PageHead
        title={t.nav.topology}
        text={t.topology.text}
        actions={
          <>
            <CopyButton data-key="c" text={() => location.href} label={t.common.copyLink} />
            <ExportButton what="dependency" format="json" asked={{ namespaceId: ns, days }} />
            <Button
              icon={Download}
              why={!query.data?.nodes.length && t.topology.nobody}
              onClick={() => saveFile(`${ns}.dot`, dot(t, query.data!), 'text/vnd.graphviz;charset=utf-8')}
            >
              DOT
            </Button>
          </>
        }
      />
      <div className="mb-4 flex flex-wrap gap-2">
        <Select
          aria-label={t.common.viewAs}
          value={search.view === 'list' || search.view === 'findings' ? search.view : ''}
          onChange={(event) => change({ view: event.target.value || undefined })}
          className="w-auto"
        >
          <option value="">{t.topology.asDrawing}</option>
          <option value="list">{t.topology.asList}</option>
          <option value="findings">{t.usage.findings}</option>
        </Select>
        <SearchInput disabled={!graph} data-filter label={t.topology.find} value={q} onChange={setQ} className="w-full sm:w-64" />
        <Select
          disabled={!graph}
          aria-label={t.topology.groupBy}
          value={search.groupBy ?? 'application'}
          onChange={(event) => change({ groupBy: event.target.value === 'application' ? undefined : event.target.value, focus: undefined, depth: undefined })}
          className="w-auto"
        >
          {(['application', 'client', 'group'] as const).map((by) => (
            <option key={by} value={by}>
              {t.topology.by[by]}
            </option>
          ))}
        </Select>
        {(!graph || search.groupBy !== 'client') && <Period now={graph} />}
        {graph && search.focus && (
          <Select
            aria-label={t.topology.depth}
            value={search.depth ?? '1'}
            onChange={(event) => change({ depth: event.target.value === '1' ? undefined : event.target.value })}
            className="w-auto"
          >
            {['1', '2', '3', '4', '5'].map((depth) => (
              <option key={depth} value={depth}>
                {t.topology.steps(Number(depth))}
              </option>
            ))}
          </Select>
        )}
      </div>
      <Loaded query={query}>{(data) => <Body data={data} />}</Loaded>
    </>
  );
}
