import { useState } from 'react';
import { guards, saveSplit, type Traffic } from '../../api/splits';
import { useT } from '../../i18n';
import { Button } from '../../ui/button';
import { Field, Input, Select } from '../../ui/field';
import { PreviewDialog } from '../preview/preview';
import { InstanceChoice } from '../steering/planform';
import { Refusal } from '../steering/write';
import { Ignoring, refOf, useSplitWrite } from './parts';

const usual = [1, 10, 25, 50, 75];
const minutes = [0, 5, 15, 60];

/** The highest version, if there are several and it has no split yet. */
function newest({ versions, split }: Traffic): string {
  const name =
    versions
      .map((one) => one.name)
      .sort((a, b) => a.localeCompare(b, 'en', { numeric: true }))
      .at(-1) ?? '';
  const label = `version=${name}`;
  return versions.length > 1 && !name.includes(',') && (label !== split?.instances || split.share < 100) ? label : '';
}

/** Starts a rollout, or widens the one that runs. */
export function SplitForm({ traffic, widen, onClose }: { traffic: Traffic; widen: boolean; onClose: () => void }) {
  const t = useT();
  const ref = refOf(traffic);
  const [revision] = useState(traffic.state === 'rising' ? undefined : traffic.revision); // each step of a rise is a revision
  const [instances, setInstances] = useState(widen ? traffic.chosen.name : newest(traffic));
  const [share, setShare] = useState(String(widen ? (usual.find((one) => one >= 10 && one > traffic.split!.share) ?? 100) : 10));
  const [seconds, setSeconds] = useState('0');
  const [guard, setGuard] = useState<string>(widen ? (traffic.split?.guard ?? 'none') : 'back');
  const write = useSplitWrite(ref, instances && share ? saveSplit({ ...ref, instances, share, seconds, guard, revision }) : undefined, onClose);
  return (
    <PreviewDialog
      write={write}
      size="medium"
      onClose={onClose}
      title={widen ? t.splits.widenTitle(instances) : t.splits.start}
      description={t.splits.startText}
      submit={widen ? t.splits.acts.widen : t.plans.start}
      why={!instances && t.plans.chooseFirst}
      after={<Refusal error={write.act.error} />}
    >
      {!widen && <InstanceChoice of={ref} label={t.splits.newInstances} value={instances} onChange={setInstances} />}
      <Field label={t.splits.share}>
        {(props) => (
          <div className="flex flex-wrap gap-2">
            <Input
              {...props}
              className="w-20"
              autoFocus={widen}
              required
              type="number"
              min={0}
              max={100}
              step={0.1}
              value={share}
              onChange={(event) => setShare(event.target.value)}
            />
            {usual.slice(0, 4).map((one) => (
              <Button key={one} type="button" onClick={() => setShare(String(one))}>
                {one}%
              </Button>
            ))}
          </div>
        )}
      </Field>
      <div className="grid gap-3 sm:grid-cols-2">
        <Field label={t.splits.pace}>
          {(props) => (
            <Select {...props} value={seconds} onChange={(event) => setSeconds(event.target.value)}>
              {minutes.map((one) => (
                <option key={one} value={one * 60}>
                  {one ? t.splits.over(one) : t.splits.atOnce}
                </option>
              ))}
            </Select>
          )}
        </Field>
        <Field label={t.splits.guard}>
          {(props) => (
            <Select {...props} value={guard} onChange={(event) => setGuard(event.target.value)}>
              {guards.map((one) => (
                <option key={one} value={one}>
                  {t.splits.guards[one]}
                </option>
              ))}
            </Select>
          )}
        </Field>
      </div>
      <Ignoring traffic={traffic} />
    </PreviewDialog>
  );
}
