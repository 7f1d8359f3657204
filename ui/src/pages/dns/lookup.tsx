import { useQuery } from '@tanstack/react-query';
import { Search } from 'lucide-react';
import { useEffect, useState } from 'react';
import { dnsKeys, lookUp, type Answer, type AnswerLine } from '../../api/dns';
import { useAddress } from '../../app/query';
import { useT } from '../../i18n';
import { number } from '../../lib/time';
import { Button } from '../../ui/button';
import { Field, Select } from '../../ui/field';
import { Card } from '../../ui/page';
import { Badge } from '../../ui/status';
import { Table } from '../../ui/table';
import { TextField } from './textfield';
import { recordTypes } from './values';
import { Refusal } from './write';

const types = [...recordTypes.filter((type) => type !== 'SERVICE'), 'SOA'];
const mono = (text: string) => <span className="font-mono text-xs wrap-anywhere">{text}</span>;

function Lines({ label, lines }: { label: string; lines: AnswerLine[] }) {
  const t = useT();
  if (!lines.length) return null;
  return (
    <div className="rounded-lg border border-line">
      <Table
        label={label}
        rows={lines.map((line, i) => ({ ...line, key: String(i) }))}
        rowKey={(line) => line.key}
        columns={[
          { key: 'name', title: label, width: '35%', narrow: '42%', cell: (line) => mono(line.name) },
          { key: 'type', title: t.dns.type, width: '6rem', narrow: '2.5rem', cell: (line) => <span className="font-mono text-xs">{line.type}</span> },
          { key: 'value', title: t.common.value, cell: (line) => mono(line.value) },
          { key: 'ttl', title: t.dns.ttl, width: '6rem', narrow: '1%', align: 'end', cell: (line) => number(line.ttl) },
        ]}
      />
    </div>
  );
}

function Result({ answer: { rcode, records, additional, foreign, cause } }: { answer: Answer }) {
  const t = useT();
  const meanings: Record<string, string> = { ...t.dns.rcodes, NOERROR: t.dns.found(records.length) };
  return (
    <>
      <p role="status" className="text-sm text-fg-2 wrap-anywhere">
        <span className="mr-2 font-mono">
          <Badge level={rcode !== 'NOERROR' ? 'bad' : records.length ? 'ok' : 'warn'}>{rcode}</Badge>
        </span>
        {foreign ? t.dns.foreign(foreign) : (cause ?? meanings[rcode])}
      </p>
      <Lines label={t.dns.answer} lines={records} />
      <Lines label={t.dns.additional} lines={additional} />
    </>
  );
}

/** Shows the DNS response that a client would receive. The query is stored in the URL. */
export function Lookup({ suffix }: { suffix: string }) {
  const t = useT();
  const [{ name = '', type = 'A', client = '' }, change] = useAddress();
  const [draft, setDraft] = useState({ name, type, client });
  useEffect(() => setDraft({ name, type, client }), [name, type, client]);
  const question = { name, type, client: client || undefined };
  const query = useQuery({ queryKey: dnsKeys.lookup(question), queryFn: () => lookUp(question), enabled: name !== '', gcTime: 0, refetchOnWindowFocus: false });
  const ask = () => {
    const next = { name: draft.name.trim(), type: draft.type, client: draft.client.trim() };
    if (next.name === name && next.type === type && next.client === client) void query.refetch();
    else change(next);
  };
  return (
    <Card title={t.dns.lookup} className="mb-4">
      <div className="flex flex-col gap-3">
        <form
          className="flex flex-wrap items-end gap-3"
          onSubmit={(event) => {
            event.preventDefault();
            ask();
          }}
        >
          <TextField
            label={t.common.name}
            placeholder={`orders.${suffix}`}
            className="flex-[3_1_12rem]"
            value={draft.name}
            onChange={(next) => setDraft({ ...draft, name: next })}
          />
          <Field label={t.dns.type} className="w-24">
            {(props) => (
              <Select {...props} className="font-mono" value={draft.type} onChange={(event) => setDraft({ ...draft, type: event.target.value })}>
                {types.map((one) => (
                  <option key={one}>{one}</option>
                ))}
              </Select>
            )}
          </Field>
          <TextField
            label={t.dns.client}
            placeholder={t.dns.ownAddress}
            className="flex-[1_1_10rem]"
            value={draft.client}
            onChange={(next) => setDraft({ ...draft, client: next })}
          />
          <Button type="submit" icon={Search} busy={query.isFetching} why={!draft.name.trim() && t.dns.missing(t.common.name)}>
            {t.dns.lookUp}
          </Button>
        </form>
        {query.error ? <Refusal error={query.error} /> : query.data && <Result answer={query.data} />}
      </div>
    </Card>
  );
}
