import { useQuery } from '@tanstack/react-query';
import { Wrench } from 'lucide-react';
import { useState } from 'react';
import type { McpServer } from '../../api/generated';
import { mcpServerQuery, type McpTool } from '../../api/mcp';
import { usePath } from '../../app/query';
import { useT } from '../../i18n';
import { linkLook, ServiceLink } from '../../ui/link';
import { Card, Facts } from '../../ui/page';
import { Snippet } from '../../ui/snippet';
import { Blank, Loaded } from '../../ui/states';
import { Badge } from '../../ui/status';
import { Table } from '../../ui/table';
import { Time } from '../../ui/time';

function Versions({ server, selected, onSelect }: { server: McpServer; selected: string; onSelect: (version: string) => void }) {
  const words = useT().mcp;
  return (
    <Card title={words.versions}>
      <ul aria-label={words.versions} className="-m-1 max-h-96 overflow-y-auto p-1 text-sm">
        {(server.allVersions ?? []).toReversed().map((one) => (
          <li key={one.version} className="flex flex-wrap items-center gap-x-2">
            <button
              type="button"
              aria-pressed={one.version === selected}
              onClick={() => onSelect(one.version ?? '')}
              className={`min-h-8 min-w-6 text-left wrap-anywhere ${one.version === selected ? 'font-semibold' : linkLook}`}
            >
              {one.version}
            </button>
            {one.is_latest && <Badge level="info">{words.latest}</Badge>}
            {one.version === server.version && <Badge>{words.thisService}</Badge>}
            <span className="ml-auto text-fg-2">
              <Time at={one.release_date} />
            </span>
          </li>
        ))}
      </ul>
    </Card>
  );
}

function Tools({ spec }: { spec: McpServer['toolSpec'] }) {
  const t = useT();
  if (!spec?.tools?.length) return <Blank icon={Wrench} title={t.mcp.noTools} />;
  return (
    <Table<McpTool>
      label={t.mcp.tools}
      rows={spec.tools}
      rowKey={(tool) => tool.name ?? ''}
      nameOf={(tool) => tool.name ?? ''}
      columns={[
        {
          key: 'name',
          title: t.common.name,
          width: '35%',
          cell: (tool) => (
            <span className="flex flex-wrap items-center gap-x-2">
              <span className="font-mono text-xs wrap-anywhere">{tool.name}</span>
              {spec.toolsMeta?.[tool.name ?? '']?.enabled === false && <Badge level="warn">{t.mcp.disabled}</Badge>}
            </span>
          ),
        },
        { key: 'description', title: t.common.description, cell: (tool) => <span className="wrap-anywhere">{tool.description}</span> },
      ]}
      detail={(tool) => <Snippet title={t.mcp.schema} code={JSON.stringify(tool.inputSchema ?? {}, null, 2)} copyLabel={t.mcp.copySchema} />}
    />
  );
}

function Version({ server }: { server: McpServer }) {
  const t = useT();
  const { ns } = usePath();
  const { exportPath, serviceRef } = server.remoteServerConfig ?? {};
  const { groupName, serviceName } = serviceRef ?? {};
  return (
    <>
      <Card title={t.mcp.kind} actions={!server.enabled && <Badge level="warn">{t.mcp.disabled}</Badge>}>
        <Facts
          items={[
            [t.common.name, server.name],
            [t.mcp.version, server.version],
            [t.common.description, server.description],
            [t.mcp.protocol, server.protocol],
            [t.checks.path, exportPath],
            groupName && serviceName ? [t.samples.service, <ServiceLink key="s" ns={ns} group={groupName} service={serviceName} />] : undefined,
          ]}
        />
      </Card>
      <Card flush title={t.mcp.tools}>
        <Tools spec={server.toolSpec} />
      </Card>
    </>
  );
}

function McpTab({ server }: { server: McpServer }) {
  const t = useT();
  const [selected, setSelected] = useState(server.version ?? '');
  const query = useQuery(mcpServerQuery(usePath().ns, server.name ?? '', selected));
  return (
    <div className="grid items-start gap-4 lg:grid-cols-3">
      <Versions server={server} selected={selected} onSelect={setSelected} />
      <div className="flex min-w-0 flex-col gap-4 lg:col-span-2">
        <Loaded query={query}>{(found) => (found ? <Version server={found} /> : <Blank title={t.states.missing} />)}</Loaded>
      </div>
    </div>
  );
}

/**
 * Returns the MCP tab if the page's service backs an MCP server, or if the lookup is pending or has failed.
 * The registry and the MCP frameworks name such a service NAME::VERSION, so no other name causes a request.
 */
export function useMcpTab() {
  const t = useT();
  const { ns, group, name } = usePath();
  // Only valid MCP names match, which excludes Dubbo names such as providers:Greeter::group.
  const [, mcpName = '', version = ''] = /^([\w./-]{1,128})::([\w:.-]+)$/.exec(name) ?? [];
  const query = useQuery({ ...mcpServerQuery(ns, mcpName, version), enabled: Boolean(mcpName) });
  const backend = query.data?.remoteServerConfig?.serviceRef;
  const unrelated = query.data !== undefined && (backend?.groupName !== group || backend.serviceName !== name);
  if (!mcpName || unrelated) return undefined;
  return { key: 'mcp', title: t.mcp.tab, content: () => <Loaded query={query}>{(server) => server && <McpTab server={server} />}</Loaded> };
}
