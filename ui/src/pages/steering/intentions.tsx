import { useQuery } from '@tanstack/react-query';
import { Link } from '@tanstack/react-router';
import { Eye, Pencil, ShieldCheck, Trash2 } from 'lucide-react';
import { useState } from 'react';
import { deleteIntentions, getDenied, getIntentions, saveIntentions, steeringKeys, type Intentions } from '../../api/steering';
import { useConsent } from '../../app/consent';
import { useT } from '../../i18n';
import { number } from '../../lib/time';
import { Button } from '../../ui/button';
import { FormDialog } from '../../ui/dialog';
import { linkLook } from '../../ui/link';
import { Card, Facts } from '../../ui/page';
import { Blank, Loaded, Strip } from '../../ui/states';
import { Badge, State } from '../../ui/status';
import { Table } from '../../ui/table';
import { Time } from '../../ui/time';
import { useCardRef, usePolling } from '../catalog/parts';
import { Partial } from '../config/listenerstab';
import { IntentionForm, parseCaller } from './intentionform';
import { Refusal, useWrite } from './write';

type Step = 'enforce' | 'observe' | 'remove';

function useDenied() {
  const ref = useCardRef();
  return useQuery({ queryKey: steeringKeys.of('denied', ref), queryFn: () => getDenied(ref), refetchInterval: usePolling() && 5000, staleTime: 0 });
}

function Denied({ title }: { title: string }) {
  const t = useT();
  const words = t.intentions;
  return (
    <Loaded query={useDenied()} rows={2}>
      {({ callers, lossy, answered }) => (
        <>
          <Partial nodes={answered} />
          {lossy && <Strip>{words.lossy}</Strip>}
          <Card flush title={title}>
            {callers.length ? (
              <Table
                label={title}
                rows={callers}
                rowKey={(row) => JSON.stringify([row.app, row.user, row.address])}
                columns={[
                  { key: 'app', title: words.kinds.app, cell: (row) => <span className="wrap-anywhere">{row.app ?? '–'} {row.subscribed && <Badge>{words.subscribed}</Badge>}</span> },
                  { key: 'user', title: words.kinds.user, cell: (row) => <span className="wrap-anywhere">{row.user ?? '–'}</span> },
                  { key: 'address', title: words.kinds.address, cell: (row) => <span className="font-mono text-xs wrap-anywhere">{row.address}</span> },
                  { key: 'lookups', title: t.usage.queries, width: '8rem', wide: true, align: 'end', cell: (row) => number(row.lookups) },
                  { key: 'seen', title: t.usage.lastSeen, width: '9rem', wide: true, align: 'end', cell: (row) => <Time at={row.lastSeen} /> },
                ]}
              />
            ) : <p className="gutter pb-4 text-sm text-fg-3">{words.nobody}</p>}
          </Card>
        </>
      )}
    </Loaded>
  );
}

function StepForm({ step, base, onClose }: { step: Step; base: Intentions; onClose: () => void }) {
  const words = useT().intentions;
  const ref = useCardRef();
  const consent = useConsent(ref.namespaceId, { notes: Boolean(base.sentinelApp || base.dubbo) });
  const denied = useDenied().data?.callers.length ?? 0;
  const asked = { ...ref, revision: base.revision, ...consent.said };
  const act = useWrite(() => (step === 'remove' ? deleteIntentions(asked) : saveIntentions({ ...asked, mode: step })), onClose);
  return (
    <FormDialog open danger={step !== 'observe'} onClose={onClose} title={words.steps[step]} submit={words.steps[step]} why={consent.why} busy={act.isPending} onSubmit={() => act.mutate()}>
      <p className="text-sm wrap-anywhere">{step === 'enforce' ? words.enforceText(ref.serviceName) : words.liftText(ref.serviceName)}</p>
      {step === 'enforce' && denied > 0 && <Strip>{words.cutsOff(denied)}</Strip>}
      {consent.fields}
      <Refusal error={act.error} />
    </FormDialog>
  );
}

function Summary({ of }: { of: Intentions }) {
  const words = useT().intentions;
  const ns = useCardRef().namespaceId;
  const callers = (all: string[] = []) => (all.length ? <span className="flex flex-wrap gap-x-4">{all.map(parseCaller).map(({ kind, name }) => <span key={kind + name}><span className="text-xs text-fg-3">{words.kinds[kind]}</span> {name}</span>)}</span> : '');
  const rules = of.rules?.map((rule) => (
    <div key={rule.dataId}>
      <Link to="/ns/$ns/rules/$group/$name" params={{ ns, group: rule.groupName, name: rule.dataId }} className={linkLook}>{rule.dataId}</Link> {!rule.inSync && <Badge level="warn">{words.drifted}</Badge>}
    </div>
  ));
  return (
    <Facts
      items={[
        [words.actions.allow, callers(of.allow)],
        [words.actions.deny, callers(of.deny)],
        [words.others, words.actions[of.default ?? 'allow']],
        rules && [words.rules, rules],
        [words.changed, <>{of.author} <Time at={of.modified} /></>],
      ]}
    />
  );
}

/** Who may call the page's service. why says why the user may not change that. */
export function IntentionsTab({ why }: { why: string | false }) {
  const words = useT().intentions;
  const ref = useCardRef();
  const query = useQuery({ queryKey: steeringKeys.of('intentions', ref), queryFn: () => getIntentions(ref), refetchInterval: usePolling() });
  const [open, setOpen] = useState<{ step: Step | 'edit'; base: Intentions }>();
  const close = () => setOpen(undefined);
  return (
    <Loaded query={query}>
      {(base) => {
        const opens = (step: Step | 'edit') => ({ writes: true, why, onClick: () => setOpen({ step, base }) });
        const buttons = (
          <div className="flex flex-wrap gap-2">
            <Button icon={Trash2} {...opens('remove')}>{words.steps.remove}</Button>
            <Button icon={Pencil} {...opens('edit')}>{words.edit}</Button>
            {base.mode === 'enforce' ? <Button icon={Eye} {...opens('observe')}>{words.steps.observe}</Button> : <Button look="primary" icon={ShieldCheck} {...opens('enforce')}>{words.steps.enforce}</Button>}
          </div>
        );
        return (
          <div className="flex flex-col gap-4">
            {base.mode ? (
              <>
                <Card title={<State level={base.mode === 'enforce' ? 'ok' : 'warn'}>{words.modes[base.mode]}</State>} actions={buttons}><Summary of={base} /></Card>
                <Denied title={words.denied[base.mode]} />
              </>
            ) : (
              <Card flush>
                <Blank icon={ShieldCheck} title={words.none} text={words.noneText}>
                  <Button look="primary" {...opens('edit')}><span className="max-w-[60vw] truncate">{words.limit(ref.serviceName)}</span></Button>
                </Blank>
              </Card>
            )}
            {open && (open.step === 'edit' ? <IntentionForm base={open.base} onClose={close} /> : <StepForm step={open.step} base={open.base} onClose={close} />)}
          </div>
        );
      }}
    </Loaded>
  );
}
