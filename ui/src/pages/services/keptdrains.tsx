import { useQuery } from '@tanstack/react-query';
import { Wrench } from 'lucide-react';
import { useState } from 'react';
import { ApiError } from '../../api/errors';
import type { RolloutKeptDrain } from '../../api/generated';
import { endKeptDrain, listKeptDrains, startKeptDrain } from '../../api/traffic';
import { useAction } from '../../app/mutate';
import { NamespaceName } from '../../app/namespace';
import { may, useMe } from '../../app/server';
import { SaveDialog } from '../../form/dialog';
import { CheckField, FormField } from '../../form/fields';
import { useForm } from '../../form/form';
import { integerFrom } from '../../form/rules';
import { useT } from '../../i18n';
import { Button } from '../../ui/button';
import { Confirm } from '../../ui/confirm';
import { Input } from '../../ui/field';
import { Strip } from '../../ui/states';
import { Time } from '../../ui/time';
import { hostRule } from './rules';

const stale = [['instances'], ['services'], ['service']];

// Splits IP, IP:PORT or [IPV6]:PORT. An IPv6 address without brackets has no port.
function parseAddress(address: string) {
  const [, bracketed, plain, port] = /^(?:\[(.+)\]|([^:]+)):([^:]*)$/.exec(address) ?? [];
  return { ip: bracketed ?? plain ?? address, port };
}

function isAddress(address: string) {
  const { ip, port } = parseAddress(address);
  return !hostRule(ip) && (port === undefined || !integerFrom(port, 1, 65_535));
}

/** The rejection of a drain that the user can force. */
class Unsafe extends Error {}

/** Starts a kept drain. If the server rejects it as unsafe, the form offers to force it. */
export function KeepForm({ ns, address, onClose, onDone }: { ns: string; address: string; onClose: () => void; onDone: () => void }) {
  const t = useT();
  const words = t.instances.kept;
  const form = useForm({
    initial: { address, force: false },
    rules: (values) => ({ address: !isAddress(values.address) && words.hint }),
    params: { ip: 'address', port: 'address' },
    save: async ({ values }) => {
      try {
        await startKeptDrain({ namespaceId: ns, ...parseAddress(values.address), force: values.force, grace: 0, timeout: 10 });
      } catch (error) {
        if (!(error instanceof ApiError) || !['drain_last', 'drain_empty'].includes(error.key)) throw error;
        throw new Unsafe(error.key === 'drain_last' ? words.last(String(error.params.services)) : words.empty);
      }
      return values.address;
    },
    done: (drained) => words.started(drained),
    stale,
    then: onDone,
  });
  // The rejection and the consent apply only to the address that was sent.
  const setAddress = (typed: string) => {
    form.set('address', typed);
    form.set('force', false);
    form.showError(undefined);
  };
  return (
    <SaveDialog form={form} onClose={onClose} title={words.start} description={words.text} submit={words.submit} danger>
      <FormField form={form} name="address" label={t.instances.address} hint={words.hint}>
        {(props) => <Input {...props} autoFocus value={form.typed.address} onChange={(event) => setAddress(event.target.value)} />}
      </FormField>
      {(form.values.force || form.error instanceof Unsafe) && <CheckField form={form} name="force" label={words.force} />}
    </SaveDialog>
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
  const [ending, setEnding] = useState<RolloutKeptDrain>();
  const query = useQuery({ queryKey: ['instances', ns, 'kept drains'], queryFn: () => listKeptDrains({ namespaceId: ns, all: !ns }) });
  const end = useAction({
    run: ({ namespaceId, ip, port }: RolloutKeptDrain) => endKeptDrain({ namespaceId, ip, port }),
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
