import { useQuery } from '@tanstack/react-query';
import { useState } from 'react';
import type { ConsoleSample } from '../../api/generated';
import { getSamples } from '../../api/session';
import { useAddress, usePath, useTyped } from '../../app/query';
import { useT } from '../../i18n';
import { recall, remember } from '../../lib/persist';
import { CodeView } from '../../ui/code/lazy';
import { CopyButton } from '../../ui/copybutton';
import { Field, Input, Select } from '../../ui/field';
import { Card, PageHead } from '../../ui/page';
import { Loaded } from '../../ui/states';
import { SampleCredentials } from '../access/applicationlink';

interface Query {
  namespaceId: string;
  groupName: string;
  dataId?: string;
  serviceName?: string;
}

const colours: Record<string, string> = { curl: 'shell', shell: 'shell', bash: 'shell', xml: 'xml', yaml: 'yaml', properties: 'properties', json: 'json' };

function Shown({ list }: { list: ConsoleSample[] }) {
  const t = useT();
  const [key, setKey] = useState(() => recall('sample', ''));
  const sample = list.find((one) => one.title === key) ?? list[0];
  if (!sample) return null;
  return (
    <Card flush className="overflow-hidden">
      <div className="flex items-center justify-between gap-2 border-b border-line p-2">
        <Select
          aria-label={t.samples.languages}
          value={sample.title}
          onChange={(event) => {
            setKey(event.target.value);
            remember('sample', event.target.value);
          }}
          className="w-auto"
        >
          {list.map((one) => (
            <option key={one.title}>{one.title}</option>
          ))}
        </Select>
        <CopyButton text={sample.code} />
      </div>
      <CodeView key={sample.title} text={sample.code} type={colours[sample.language] ?? 'text'} label={sample.title} className="h-[26rem]" />
      <p className="border-t border-line p-2 text-xs text-fg-3">{t.samples.grpcPort}</p>
      <SampleCredentials className="px-2 pb-2 text-xs text-fg-3" />
    </Card>
  );
}

/** Shows copyable code samples for a specific config or service. */
export function Samples({ query: asked }: { query: Query }) {
  const query = useQuery({ queryKey: ['samples', asked], queryFn: () => getSamples({ ...asked }), staleTime: 60_000 });
  return <Loaded query={query}>{(list) => <Shown list={list} />}</Loaded>;
}

export function SamplesPage() {
  const t = useT();
  const { ns } = usePath();
  const [search, change] = useAddress();
  const kind = search.kind === 'service' ? 'service' : 'config';
  const [name, setName] = useTyped(search.name ?? '', (value) => change({ name: value || undefined }));
  const [group, setGroup] = useTyped(search.group ?? 'DEFAULT_GROUP', (value) => change({ group: value || undefined }));
  const asked = search.name || (kind === 'config' ? 'application.yaml' : 'orders');
  return (
    <>
      <PageHead title={t.nav.samples} text={t.samples.text} />
      <div className="mb-4 grid gap-3 sm:grid-cols-3 xl:w-2/3">
        <Field label={t.samples.what}>
          {(props) => (
            <Select {...props} value={kind} onChange={(event) => change({ kind: event.target.value === 'service' ? 'service' : undefined })}>
              <option value="config">{t.samples.config}</option>
              <option value="service">{t.samples.service}</option>
            </Select>
          )}
        </Field>
        <Field label={kind === 'config' ? t.configs.dataId : t.services.name}>
          {(props) => <Input {...props} value={name} placeholder={asked} onChange={(event) => setName(event.target.value)} />}
        </Field>
        <Field label={t.common.group}>{(props) => <Input {...props} value={group} onChange={(event) => setGroup(event.target.value)} />}</Field>
      </div>
      <Samples query={{ namespaceId: ns, groupName: search.group || 'DEFAULT_GROUP', ...(kind === 'config' ? { dataId: asked } : { serviceName: asked }) }} />
    </>
  );
}
