import { useQuery } from '@tanstack/react-query';
import { RefreshCw, RotateCcw, Undo2 } from 'lucide-react';
import { useEffect, useState, type ReactNode } from 'react';
import { applyPlan, makePlan, planWrite, readPlan, undoPlan, type Ask, type Item, type Plan } from '../../api/bulk';
import { ApiError } from '../../api/errors';
import { jobStep } from '../../api/http';
import { useConsent } from '../../app/consent';
import { useAction } from '../../app/mutate';
import { usePreviews, type Previews } from '../../app/preview';
import { NamespaceName } from '../../app/namespace';
import { useForm, type Problems } from '../../form/form';
import type { Name } from '../../form/values';
import { useT } from '../../i18n';
import { useStore } from '../../lib/store';
import { Button } from '../../ui/button';
import { Dialog } from '../../ui/dialog';
import { Field, Input } from '../../ui/field';
import { Progress } from '../../ui/progress';
import { Loaded, Strip } from '../../ui/states';
import { Badge, type Level } from '../../ui/status';
import { Table } from '../../ui/table';
import { complain } from '../../ui/toast';
import { isTemporary, PreviewPane } from '../preview/preview';
import { listOnce } from './listed';
import { effectOf, lossesOf, nameOf, placeOf, remarkOf } from './words';

const levels: Record<Item['outcome'], Level> = { waiting: 'unknown', done: 'ok', skipped: 'unknown', conflict: 'warn', denied: 'bad', failed: 'bad' };
const askEvery = 250; // polling interval in milliseconds while a plan is being applied

interface Props {
  title: string;
  /** The plan request, or undefined while the input is incomplete. */
  ask: Ask | undefined;
  /** The reason why no plan can be created yet. */
  why?: string | false;
  submit: string;
  danger?: boolean;
  /** Above this item count, the user must type the count to confirm. */
  typeAbove?: number;
  /** The query keys to invalidate. */
  stale: readonly (readonly unknown[])[];
  done: (count: number) => string;
  /** Builds a selection from the unapplied items, to plan them again. */
  again?: (items: Item[]) => readonly object[];
  /** Closes the dialog automatically if there is nothing to report. */
  leave?: boolean;
  /** Returns to the form that the request comes from. It receives the error if no plan could be created. */
  onBack?: (error?: unknown) => void;
  onClose: () => void;
  onDone: () => void;
  children?: ReactNode;
}

/** Switches between a form and the plan that its values describe. The form keeps its values, and shows why a plan failed. */
export function usePlanStep<V extends object>(initial: V, rules: (values: V) => Problems<V>, params: Record<string, Name<V>>) {
  const [planned, setPlanned] = useState(false);
  const form = useForm({ initial, rules, params, save: async () => setPlanned(true) });
  const onBack = (error?: unknown) => {
    setPlanned(false);
    form.showError(error);
  };
  return { form, planned, onBack };
}

// Polls a plan while it is being applied.
function useWatched(plan: Plan | undefined, busy: boolean, tell: (plan: Plan) => void) {
  const id = plan?.planId;
  // biome-ignore lint/correctness/useExhaustiveDependencies: a new callback must not restart the polling.
  useEffect(() => {
    if (!busy || !id) return undefined;
    let over = false;
    const look = () =>
      readPlan(id).then(
        (seen) => over || tell(seen),
        () => undefined,
      );
    const timer = setInterval(() => void look(), askEvery);
    return () => {
      over = true;
      clearInterval(timer);
    };
  }, [busy, id]);
}

// Returns whether the plan has expired, and a function that marks it as expired when the server reports that first.
function useExpiry(plan: Plan | undefined): [boolean, (id: string) => void] {
  const [gone, setGone] = useState('');
  const waits = plan?.state === 'planned' ? plan : undefined;
  const [id, life] = [waits?.planId, waits && waits.expires - waits.made]; // a duration, because the server's clock may differ
  useEffect(() => {
    if (!id) return undefined;
    const timer = setTimeout(() => setGone(id), life);
    return () => clearTimeout(timer);
  }, [id, life]);
  return [id !== undefined && gone === id, setGone];
}

function Items({ plan, label }: { plan: Plan; label: string }) {
  const t = useT();
  const [first] = plan.items;
  return (
    <div className="rounded-lg border border-line">
      <Table
        label={label}
        rows={plan.items}
        rowKey={(item) => `${item.target.groupName} ${item.target.serviceName ?? ''} ${item.target.clusterName ?? ''} ${nameOf(item)}`}
        columns={[
          {
            key: 'name',
            title: first?.target.kind === 'config' ? t.configs.dataId : first?.target.kind === 'service' ? t.services.name : t.instances.address,
            cell: (item) => <span className="block min-w-28 wrap-anywhere">{nameOf(item)}</span>,
          },
          {
            key: 'place',
            title: first?.target.kind === 'instance' ? t.services.name : t.common.group,
            width: '20%',
            wide: true,
            cell: (item) => <span className="wrap-anywhere">{placeOf(item)}</span>,
          },
          {
            key: 'effect',
            title: t.transfer.effect,
            width: '18%',
            narrow: '24%',
            cell: (item) => <span className={item.allowed ? '' : 'text-bad'}>{effectOf(t, item)}</span>,
          },
          {
            key: 'remark',
            title: plan.state === 'planned' ? t.bulk.remark : t.bulk.outcome,
            width: '28%',
            narrow: '36%',
            cell: (item) =>
              item.outcome === 'waiting' ? (
                <span className="text-fg-2 wrap-anywhere">{remarkOf(t, item)}</span>
              ) : (
                <Badge level={levels[item.outcome]}>{remarkOf(t, item)}</Badge>
              ),
          },
        ]}
      />
    </div>
  );
}

/** The preview of a plan that changes configs, followed by the configs that the preview omits, such as skipped ones. */
function ConfigItems({ plan, label, preview }: { plan: Plan; label: string; preview: Previews }) {
  const t = useT();
  const { data, omitted } = listOnce(t, plan.items, preview.error ? undefined : preview.data);
  const names = { ...t.bulk.effects, none: t.bulk.outcomes.skipped };
  const totals = (['create', 'update', 'delete', 'none'] as const).filter((effect) => plan.effects[effect]);
  return (
    <>
      {plan.action === 'config.clone' && (
        <p className="text-sm font-medium">{totals.map((effect) => `${names[effect]} ${plan.effects[effect]}`).join(' · ')}</p>
      )}
      <PreviewPane preview={{ ...preview, data }} />
      {omitted.length > 0 && (data || !preview.loading) && <Items plan={{ ...plan, items: omitted }} label={label} />}
    </>
  );
}

const still = (item: Item) => item.outcome === 'conflict' || item.outcome === 'failed';
// Reports whether the namespace policy applies to an item. It covers config changes and all deletions.
const asks = ({ target, effect }: Item) => effect !== 'none' && (target.kind === 'config' || effect === 'delete');
const toDo = (plan: Plan) => plan.items.filter((item) => item.effect !== 'none' && item.allowed).length;

/** Previews a bulk plan, applies it after confirmation, shows each item's outcome, and offers an undo. */
export function PlanDialog({ title, ask, why, submit, danger, typeAbove, stale, done, again, leave, onBack, onClose, onDone, children }: Props) {
  const t = useT();
  const [asked, setAsked] = useState<Ask>();
  const now = asked ?? ask;
  const query = useQuery({
    queryKey: ['bulk', now],
    queryFn: () => makePlan(now!),
    enabled: Boolean(now),
    staleTime: Infinity,
    gcTime: 0,
    retry: false,
    refetchOnWindowFocus: false,
    refetchOnReconnect: false,
    networkMode: 'always',
  });
  // biome-ignore lint/correctness/useExhaustiveDependencies: each error is handled once, not on every render.
  useEffect(() => {
    if (query.error && !asked && !query.data) onBack?.(query.error);
  }, [query.error]);
  const [later, setLater] = useState<Plan>(); // the applied plan, or the plan that undoes it
  const [typed, setTyped] = useState('');
  const plan = later ?? query.data;
  const undoing = Boolean(plan?.undoes);
  const [guarded] = plan?.items.filter(asks) ?? [];
  const affectedNamespace = ask?.namespaceId && plan?.items[0]?.target.namespaceId; // for a clone, this is the destination
  const ofConfigs = guarded?.target.kind === 'config';
  const consent = useConsent(guarded?.target.namespaceId, { notes: ofConfigs, changeRequests: ofConfigs });
  const [expired, expire] = useExpiry(plan);
  const preview = usePreviews(ofConfigs && plan?.state === 'planned' && toDo(plan) ? [planWrite(plan.planId)] : []);
  const apply = useAction<Plan, Plan>({
    run: (one) => applyPlan(one.planId, consent.said),
    done: (one) => (undoing ? t.bulk.undone(one.outcomes.done ?? 0) : done(one.outcomes.done ?? 0)),
    stale,
    then: (one) => {
      setLater(one);
      if (leave && one.outcomes.done === one.of) onDone();
    },
    fail: (error) => {
      if (error instanceof ApiError && (error.key === 'expired' || error.missing)) {
        expire(plan?.planId ?? '');
        return true;
      }
      complain(error);
      void (plan && readPlan(plan.planId).then(setLater, () => undefined)); // the plan may still be running, or may have expired
      return true;
    },
  });
  const undo = useAction<Plan, Plan>({ run: (one) => undoPlan(one.planId), then: setLater });
  useWatched(plan, apply.isPending || plan?.state === 'applying', (seen) => setLater((old) => (old?.state === 'applied' ? old : seen)));
  const renew = () => {
    if (plan?.undoes) return undo.mutate({ ...plan, planId: plan.undoes });
    setLater(undefined);
    void query.refetch();
  };
  const applied = plan?.state === 'applied';
  const close = applied ? onDone : onClose;
  const count = plan ? toDo(plan) : 0;
  const needs = typeAbove !== undefined && count > typeAbove && !undoing ? String(count) : '';
  const refused =
    why ||
    (!plan && t.bulk.planning) ||
    (expired && t.bulk.expired) ||
    (count === 0 && t.bulk.nothing) ||
    ((preview.loading || isTemporary(preview.error) || Boolean(preview.acceptance || preview.override)) && preview.why) || // a rejected item does not block the items that can be applied
    (needs !== '' && typed !== needs && t.confirm.typeFirst(needs)) ||
    consent.why;
  const question = undoing ? t.bulk.undoTitle : title;
  const rest = applied && again ? plan.items.filter(still) : [];
  return (
    <Dialog
      open
      onClose={close}
      size="large"
      title={applied ? t.bulk.finishedTitle : question}
      description={
        affectedNamespace && (
          <>
            {t.common.namespace}{' '}
            <b className="font-semibold">
              <NamespaceName id={affectedNamespace} />
            </b>
          </>
        )
      }
      footer={
        applied ? (
          <>
            {rest.length > 0 && (
              <Button
                icon={RotateCcw}
                onClick={() => {
                  setAsked({ ...now!, selection: again!(rest) });
                  setLater(undefined);
                }}
              >
                {t.bulk.again(rest.length)}
              </Button>
            )}
            {plan.undoable > 0 && (
              <Button icon={Undo2} busy={undo.isPending} onClick={() => undo.mutate(plan)}>
                {t.bulk.undo(plan.undoable)}
              </Button>
            )}
            <Button look="primary" autoFocus onClick={close}>
              {t.common.close}
            </Button>
          </>
        ) : (
          <>
            {onBack && !later && !asked && !apply.isPending && (
              <Button className="mr-auto" onClick={() => onBack()}>
                {t.common.back}
              </Button>
            )}
            <Button autoFocus onClick={close}>
              {t.common.cancel}
            </Button>
            <Button
              writes
              look={danger && !undoing ? 'danger' : 'primary'}
              busy={apply.isPending || plan?.state === 'applying'}
              why={refused}
              onClick={() => plan && apply.mutate(plan)}
            >
              {consent.submit ?? (undoing ? t.bulk.takeBack : submit)}
            </Button>
          </>
        )
      }
    >
      {!later && children}
      {now && (
        <Loaded query={{ data: plan, error: query.error, isPending: query.isPending, refetch: query.refetch }}>
          {(one) => (
            <>
              {expired && (
                <div role="alert">
                  <Strip
                    action={
                      <Button icon={RefreshCw} busy={query.isFetching || undo.isPending} onClick={renew}>
                        {t.bulk.renew}
                      </Button>
                    }
                  >
                    {t.bulk.expired}
                  </Strip>
                </div>
              )}
              {(apply.isPending || one.state === 'applying') && <PolledProgress plan={one} />}
              {!applied &&
                lossesOf(t, one.items).map((text) => (
                  <div key={text} role="alert">
                    <Strip tone="bad">{text}</Strip>
                  </div>
                ))}
              {one.refused > 0 && !applied && <Strip>{t.bulk.refused(one.refused)}</Strip>}
              {applied && (
                <Strip tone={rest.length || one.outcomes.denied ? 'warn' : 'info'}>
                  {t.bulk.result(
                    one.outcomes.done ?? 0,
                    (one.outcomes.conflict ?? 0) + (one.outcomes.failed ?? 0) + (one.outcomes.denied ?? 0),
                    one.outcomes.skipped ?? 0,
                  )}
                </Strip>
              )}
              {one.state === 'planned' && ofConfigs ? <ConfigItems plan={one} label={title} preview={preview} /> : <Items plan={one} label={title} />}
              {!applied && consent.fields}
              {needs && !applied && (
                <Field label={t.confirm.type(needs)}>
                  {(props) => <Input {...props} value={typed} onChange={(event) => setTyped(event.target.value)} className="max-w-60" />}
                </Field>
              )}
            </>
          )}
        </Loaded>
      )}
    </Dialog>
  );
}

// The dialog itself shows the server's progress lines, which also advance within a batch.
function PolledProgress({ plan }: { plan: Plan }) {
  return useStore(jobStep) ? null : <Progress done={plan.done} of={plan.of} />;
}
