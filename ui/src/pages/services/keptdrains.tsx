import { useQuery } from '@tanstack/react-query';
import { Wrench } from 'lucide-react';
import { useState } from 'react';
import { ApiError } from '../../api/errors';
import { endKeptDrain, listKeptDrains, startKeptDrain, type KeptDrain } from '../../api/traffic';
import { useAction } from '../../app/mutate';
import { NamespaceName } from '../../app/namespace';
import { may, useMe } from '../../app/server';
import { useT } from '../../i18n';
import { Button } from '../../ui/button';
import { Checkbox } from '../../ui/choice';
import { Confirm } from '../../ui/confirm';
import { FormDialog } from '../../ui/dialog';
import { Field, Input } from '../../ui/field';
import { Strip } from '../../ui/states';
import { Time } from '../../ui/time';

const stale = [['instances'], ['services'], ['service']];

// Splits IP, IP:PORT or [IPV6]:PORT. An IPv6 address without brackets has no port.
function parseAddress(address: string) {
  const [, bracketed, plain, port] = /^(?:\[(.+)\]|([^:]+)):([^:]*)$/.exec(address) ?? [];
  return { ip: bracketed ?? plain ?? address, port };
}

/** Starts a kept drain. If the server rejects it as unsafe, the form offers to force it. */
export function KeepForm({ ns, address, onClose, onDone }: { ns: string; address: string; onClose: () => void; onDone: () => void }) {
  const t = useT();
  const [typed, setTyped] = useState(address);
  const [risk, setRisk] = useState('');
  const [force, setForce] = useState(false);
  const start = useAction({
    run: () => startKeptDrain({ namespaceId: ns, ...parseAddress(typed.trim()), force, grace: 0, timeout: 10 }),
    done: t.instances.kept.started(typed.trim()),
    stale,
    then: onDone,
    fail: (error) => {
      if (!(error instanceof ApiError) || !['drain_last', 'drain_empty'].includes(error.key)) return false;
      setRisk(error.key === 'drain_last' ? t.instances.kept.last(String(error.params.services)) : t.instances.kept.empty);
      return true;
    },
  });
  const edit = (value: string) => {
    setTyped(value);
    setRisk('');
    setForce(false);
  };
  return (
    <FormDialog
      open
      onClose={onClose}
      title={t.instances.kept.start}
      description={t.instances.kept.text}
      submit={t.instances.kept.submit}
      danger
      busy={start.isPending}
      why={!typed.trim() && t.instances.kept.hint}
      onSubmit={() => start.mutate()}
    >
      <Field label={t.instances.address} hint={t.instances.kept.hint}>
        {(props) => <Input {...props} autoFocus value={typed} onChange={(event) => edit(event.target.value)} />}
      </Field>
      {risk && <Strip>{risk}</Strip>}
      {risk && <Checkbox label={t.instances.kept.force} checked={force} onChange={setForce} />}
    </FormDialog>
  );
}

interface Props {
  /** The namespace, or '' for all namespaces. */
  ns: string;
  /** Hides the drains that cover only instances of other services. */
  of?: { group: string; service: string } | undefined;
}

/** Lists the kept drains, including those whose address has no instance, and ends them. */
export function KeptDrains({ ns, of }: Props) {
  const t = useT();
  const me = useMe();
  const [ending, setEnding] = useState<KeptDrain>();
  const query = useQuery({ queryKey: ['instances', ns, 'kept drains'], queryFn: () => listKeptDrains({ namespaceId: ns, all: !ns }) });
  const end = useAction({
    run: ({ namespaceId, ip, port }: KeptDrain) => endKeptDrain({ namespaceId, ip, port }),
    done: (_, drain) => t.instances.kept.ended(drain.address),
    stale,
    then: () => setEnding(undefined),
  });
  const drains = query.data?.filter(
    ({ services }) => !of || !services.length || services.some((one) => one.groupName === of.group && one.serviceName === of.service),
  );
  if (!drains?.length) return null;
  return (
    <section aria-label={t.instances.kept.title} className="flex max-h-72 flex-col gap-2 overflow-y-auto gutter border-b border-line py-3">
      {drains.map((drain) => (
        <Strip
          key={`${drain.namespaceId}/${drain.address}`}
          tone="info"
          icon={Wrench}
          action={
            <Button writes why={!may(me, drain.namespaceId, 'naming', 'w') && t.configs.mayNot} onClick={() => setEnding(drain)}>
              {t.instances.kept.end}
            </Button>
          }
        >
          {t.instances.kept.out(drain.address)}
          <span className="block text-xs text-fg-2">
            {!ns && (
              <>
                <NamespaceName id={drain.namespaceId} />
                {' · '}
              </>
            )}
            {drain.author} <Time at={drain.started} /> · {drain.services.map((one) => one.serviceName).join(', ') || t.instances.kept.vacant}
          </span>
        </Strip>
      ))}
      {ending && (
        <Confirm
          open
          onClose={() => setEnding(undefined)}
          title={t.instances.kept.end}
          submit={t.instances.kept.end}
          busy={end.isPending}
          onConfirm={() => end.mutate(ending)}
        >
          <p>{t.instances.kept.endText(ending.address)}</p>
        </Confirm>
      )}
    </section>
  );
}
