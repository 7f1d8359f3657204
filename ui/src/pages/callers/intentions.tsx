import { useQuery } from '@tanstack/react-query';
import { Link } from '@tanstack/react-router';
import { Eye, Pencil, ShieldCheck, Trash2 } from 'lucide-react';
import { useState } from 'react';
import type { IntentionEntry } from '../../api/generated';
import { deleteIntentions, getDenied, getIntentions, saveIntentions, trafficKeys } from '../../api/traffic';
import { SaveDialog } from '../../form/dialog';
import { useT } from '../../i18n';
import { Button } from '../../ui/button';
import { linkLook } from '../../ui/link';
import { Card, Facts } from '../../ui/page';
import { Loaded } from '../../ui/states';
import { Badge, State } from '../../ui/status';
import { Time } from '../../ui/time';
import { useServiceRef, usePolling } from '../services/catalogparts';
import { BlockedCallers } from './blocked';
import { IntentionForm, parseCaller } from './intentionform';
import { useLimitForm } from './limitwrite';

type Step = 'enforce' | 'observe' | 'remove';

export function useDenied(enabled = true) {
  const ref = useServiceRef();
  return useQuery({ queryKey: trafficKeys.of('denied', ref), queryFn: () => getDenied(ref), refetchInterval: usePolling() && 5000, staleTime: 0, enabled });
}

export function useIntentions() {
  const ref = useServiceRef();
  return useQuery({ queryKey: trafficKeys.of('intentions', ref), queryFn: () => getIntentions(ref), refetchInterval: usePolling() });
}

function StepForm({ step, base, onClose }: { step: Step; base: IntentionEntry; onClose: () => void }) {
  const words = useT().intentions;
  const ref = useServiceRef();
  const rules = Boolean(base.sentinelApp || base.dubbo);
  const asked = { ...ref, revision: base.revision };
  const { form, consent } = useLimitForm({
    ns: ref.namespaceId,
    initial: {},
    notes: rules,
    changesRules: () => rules && (step === 'enforce' || base.mode === 'enforce'),
    write: (said) => (step === 'remove' ? deleteIntentions({ ...asked, ...said }) : saveIntentions({ ...asked, ...said, mode: step })),
    onClose,
  });
  return (
    <SaveDialog
      form={form}
      danger={step !== 'observe'}
      onClose={onClose}
      title={words.steps[step]}
      submit={consent.submit ?? words.steps[step]}
      why={consent.why}
    >
      <p className="text-sm wrap-anywhere">{step === 'enforce' ? words.enforceText(ref.serviceName) : words.liftText(ref.serviceName)}</p>
      {step === 'enforce' && <BlockedCallers />}
      {consent.fields}
    </SaveDialog>
  );
}

function Summary({ of }: { of: IntentionEntry }) {
  const words = useT().intentions;
  const ns = useServiceRef().namespaceId;
  const callers = (all: string[] = []) =>
    all.length ? (
      <span className="flex flex-wrap gap-x-4">
        {all.map(parseCaller).map(({ kind, name }) => (
          <span key={kind + name}>
            <span className="text-xs text-fg-3">{words.kinds[kind]}</span> {name}
          </span>
        ))}
      </span>
    ) : (
      ''
    );
  const rules = of.rules?.map((rule) => (
    <div key={rule.dataId}>
      <Link to="/ns/$ns/rules/$group/$name" params={{ ns, group: rule.groupName, name: rule.dataId }} className={linkLook}>
        {rule.dataId}
      </Link>{' '}
      {!rule.inSync && <Badge level="warn">{words.drifted}</Badge>}
    </div>
  ));
  return (
    <Facts
      items={[
        [words.actions.allow, callers(of.allow)],
        [words.actions.deny, callers(of.deny)],
        [words.others, words.actions[of.default ?? 'allow']],
        rules && [words.rules, rules],
        [
          words.changed,
          <>
            {of.author} <Time at={of.modified} />
          </>,
        ],
      ]}
    />
  );
}

/** Shows who may call the current service. why is the reason that the user cannot edit it, or false. */
export function WhoMayCall({ why }: { why: string | false }) {
  const words = useT().intentions;
  const ref = useServiceRef();
  const query = useIntentions();
  const mode = query.data?.mode;
  const [open, setOpen] = useState<{ step: Step | 'edit'; base: IntentionEntry }>();
  const close = () => setOpen(undefined);
  return (
    <Card
      title={words.title}
      actions={
        mode && (
          <State level={mode === 'enforce' ? 'ok' : 'warn'} className="text-sm">
            {words.modes[mode]}
          </State>
        )
      }
    >
      <Loaded query={query} rows={3}>
        {(base) => {
          const opens = (step: Step | 'edit') => ({ writes: true, why, onClick: () => setOpen({ step, base }) });
          return base.mode ? (
            <>
              <Summary of={base} />
              <div className="mt-3 flex flex-wrap gap-2">
                {base.mode === 'enforce' ? (
                  <Button icon={Eye} {...opens('observe')}>
                    {words.steps.observe}
                  </Button>
                ) : (
                  <Button look="primary" icon={ShieldCheck} {...opens('enforce')}>
                    {words.steps.enforce}
                  </Button>
                )}
                <Button icon={Pencil} {...opens('edit')}>
                  {words.edit}
                </Button>
                <Button icon={Trash2} {...opens('remove')}>
                  {words.steps.remove}
                </Button>
              </div>
            </>
          ) : (
            <>
              <p className="text-sm">{words.none}</p>
              <p className="mt-1 mb-3 text-sm text-fg-2">{words.noneText}</p>
              <Button icon={ShieldCheck} {...opens('edit')}>
                <span className="max-w-60 truncate">{words.limit(ref.serviceName)}</span>
              </Button>
            </>
          );
        }}
      </Loaded>
      {open && (open.step === 'edit' ? <IntentionForm base={open.base} onClose={close} /> : <StepForm step={open.step} base={open.base} onClose={close} />)}
    </Card>
  );
}
