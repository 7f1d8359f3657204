import { useQuery } from '@tanstack/react-query';
import { Search } from 'lucide-react';
import { useEffect } from 'react';
import { dnsKeys, lookUp } from '../../api/dns';
import type { DomainsAnswerLine, DomainsLookupView } from '../../api/generated';
import { useAddress } from '../../app/query';
import { SelectField, TextField } from '../../form/fields';
import { useForm } from '../../form/form';
import { useT } from '../../i18n';
import { errorText } from '../../i18n/errors';
import { number } from '../../lib/time';
import { Button } from '../../ui/button';
import { Card } from '../../ui/page';
import { Strip } from '../../ui/states';
import { Badge } from '../../ui/status';
import { Table } from '../../ui/table';
import { clientRule } from './rules';
import { literal, recordTypes } from './values';

const types = [...recordTypes.filter((type) => type !== 'SERVICE'), 'SOA'];
const mono = (text: string) => <span className="font-mono text-xs wrap-anywhere">{text}</span>;

function Lines({ label, lines }: { label: string; lines: DomainsAnswerLine[] }) {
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

function Result({ answer: { rcode, records, additional, foreign, cause } }: { answer: DomainsLookupView }) {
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
  const form = useForm({
    initial: { name, type, client },
    rules: (values) => ({ name: !values.name && t.dns.missing(t.common.name), client: clientRule(values.client) }),
  });
  // biome-ignore lint/correctness/useExhaustiveDependencies: only a new query in the URL replaces the input.
  useEffect(() => form.reset({ name, type, client }), [name, type, client]);
  const question = { name, type, client: client || undefined };
  const query = useQuery({ queryKey: dnsKeys.lookup(question), queryFn: () => lookUp(question), enabled: name !== '', gcTime: 0, refetchOnWindowFocus: false });
  const ask = () => {
    if (form.why) return;
    if (form.isEdited) change(form.values);
    else void query.refetch();
  };
  return (
    <Card title={t.dns.lookup} className="mb-4">
      <div className="flex flex-col gap-3">
        <form
          className="flex flex-wrap items-start gap-3"
          onSubmit={(event) => {
            event.preventDefault();
            ask();
          }}
        >
          <TextField
            {...literal}
            form={form}
            name="name"
            label={t.common.name}
            placeholder={`orders.${suffix}`}
            className={`${literal.className} flex-[3_1_12rem]`}
          />
          <SelectField form={form} name="type" label={t.dns.type} options={types.map((one) => [one, one])} className="w-24 [&_select]:font-mono" />
          <TextField
            {...literal}
            form={form}
            name="client"
            label={t.dns.client}
            placeholder={t.dns.ownAddress}
            className={`${literal.className} flex-[1_1_10rem]`}
          />
          <Button type="submit" icon={Search} busy={query.isFetching} why={form.why} className="mt-5">
            {t.dns.lookUp}
          </Button>
        </form>
        {query.error ? (
          <div role="alert">
            <Strip tone="bad">{errorText(query.error)}</Strip>
          </div>
        ) : (
          query.data && <Result answer={query.data} />
        )}
      </div>
    </Card>
  );
}
