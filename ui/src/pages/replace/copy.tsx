import { useQuery } from '@tanstack/react-query';
import { Copy } from 'lucide-react';
import { useState, type ReactNode } from 'react';
import type { ConfigName } from '../../api/config';
import type { ReplaceCompared } from '../../api/generated';
import { compareKeys, copyKeys, type ChosenKeys, type Problem, type Transfer } from '../../api/keys';
import { useNamespaceName } from '../../app/namespace';
import { usePreviewedWrite } from '../../app/preview';
import { may, useMe } from '../../app/server';
import { useT } from '../../i18n';
import { Button } from '../../ui/button';
import { Checkbox } from '../../ui/choice';
import { CodeDiff } from '../../ui/code/lazy';
import { Loaded } from '../../ui/states';
import { Badge } from '../../ui/status';
import { PreviewDialog } from '../preview/preview';
import { Snippet } from './parts';

export const transferOf = (source: ConfigName, target: ConfigName): Transfer => ({
  sourceNamespaceId: source.ns,
  sourceGroupName: source.group,
  sourceDataId: source.dataId,
  namespaceId: target.ns,
  groupName: target.group,
  dataId: target.dataId,
});

type SideNames = readonly [target: string, source: string]; // in the order of the diff

/** Names two configs by the parts of their names that differ. */
export function useSideNames(transfer: Transfer): SideNames {
  const namespaces = [useNamespaceName(transfer.namespaceId), useNamespaceName(transfer.sourceNamespaceId)];
  const parts = [
    [transfer.groupName, transfer.sourceGroupName],
    [transfer.dataId, transfer.sourceDataId],
  ].filter(([target, source]) => target !== source);
  if (transfer.namespaceId !== transfer.sourceNamespaceId) parts.unshift(namespaces);
  const nameOf = (side: number) => parts.map((part) => part[side]).join(' / ');
  return [nameOf(0), nameOf(1)];
}

/** Shows how the target's content would change if the source were copied over it. An empty source does not exist. */
export function CopyDiff({ names, source, target, type }: { names: SideNames; source: string; target: string; type: string }) {
  const words = useT().compare;
  const afterTitle = source ? words.afterCopy(names[1]) : words.missingIn(names[1]);
  return <CodeDiff masks before={target} after={source} type={type} beforeTitle={words.now(names[0])} afterTitle={afterTitle} className="min-h-80 flex-1" />;
}

function Review({ chosen, count, onClose, onDone }: { chosen: ChosenKeys; count: number; onClose: () => void; onDone: () => void }) {
  const t = useT();
  const ns = chosen.namespaceId;
  const [name] = useSideNames(chosen);
  const write = usePreviewedWrite(ns, copyKeys(chosen), {
    consent: { offer: true },
    done: t.byKey.copied(count, name),
    stale: [['compare'], ['configs', ns], ['config', ns]],
    then: onDone,
  });
  return (
    <PreviewDialog
      write={write}
      onClose={onClose}
      title={t.byKey.copyTitle(count, name)}
      description={`${chosen.dataId} · ${t.byKey.copyText}`}
      submit={t.compare.copy(name)}
    />
  );
}

interface Props {
  transfer: Transfer;
  onDone: () => void;
}

const grid = 'grid grid-cols-[1rem_minmax(0,1fr)_minmax(0,1fr)] items-start gap-x-3 gap-y-0.5 px-3 py-1.5 md:grid-cols-[1rem_repeat(3,minmax(0,1fr))]';

function Choice({ transfer, compared, onDone }: Props & { compared: ReplaceCompared }) {
  const t = useT();
  const me = useMe();
  const names = useSideNames(transfer);
  const [paths, setPaths] = useState<string[]>([]);
  const [reviewing, setReviewing] = useState(false);
  const { keys, total, locked, sourceMd5, targetMd5 } = compared;
  const open = keys.filter((key) => !key.fixed).map((key) => key.path);
  const value = (text: string | null) => (text === null ? <span className="text-xs text-fg-3">{t.byKey.missing}</span> : <Snippet text={text} />);
  return (
    <div className="flex shrink-0 flex-col gap-2">
      <div className="rounded-lg border border-line">
        <div className={`${grid} border-b border-line text-xs font-medium text-fg-2`}>
          <Checkbox
            quiet
            label={t.byKey.allKeys}
            disabled={!open.length}
            checked={paths.length > 0 && (paths.length === open.length || 'indeterminate')}
            onChange={(on) => setPaths(on ? open : [])}
          />
          <span className="max-md:hidden">{t.byKey.keyName}</span>
          {names.map((name, i) => (
            <span key={i} className="wrap-anywhere">
              {name}
            </span>
          ))}
        </div>
        <ul tabIndex={0} aria-label={t.compare.keyCount} className="max-h-56 divide-y divide-line overflow-y-auto">
          {keys.map(({ path, source, target, fixed, profile }, i) => (
            <li key={i} className={grid}>
              <Checkbox
                quiet
                label={path}
                disabled={fixed}
                checked={!fixed && paths.includes(path)}
                onChange={(on) => setPaths(on ? [...paths, path] : paths.filter((one) => one !== path))}
              />
              <span className="text-xs font-medium wrap-anywhere max-md:col-span-2">
                {profile ? path.replace(/^#\d+\./, '') : path} {profile && <Badge level="info">{t.preview.values.profile(profile)}</Badge>}
                {fixed && !locked && source !== null && <span className="block font-normal text-warn">{t.byKey.tied}</span>}
              </span>
              <span className="flex max-md:col-start-2">{value(target)}</span>
              <span className="flex">{value(source)}</span>
            </li>
          ))}
          {total > keys.length && <li className="px-3 py-1.5 text-xs text-fg-2">{t.configs.andMore(total - keys.length)}</li>}
        </ul>
      </div>
      <Button
        icon={Copy}
        look="primary"
        className="max-w-full self-end"
        why={
          (!may(me, transfer.namespaceId, 'config', 'w') && t.configs.mayNot) || (locked && t.byKey.problems[locked]) || (!paths.length && t.compare.chooseRows)
        }
        onClick={() => setReviewing(true)}
      >
        <span className="truncate">{t.byKey.copyKeys(paths.length, names[0])}</span>
      </Button>
      {reviewing && (
        <Review
          chosen={{ ...transfer, sourceMd5, targetMd5, keys: JSON.stringify(paths) }}
          count={paths.length}
          onClose={() => setReviewing(false)}
          onDone={onDone}
        />
      )}
    </div>
  );
}

interface KeyChoiceProps extends Props {
  /** Replaces the explanations of why keys cannot be compared. */
  lockedText?: Partial<Record<Problem, string>>;
  /** Shown if no key can be listed. */
  children?: ReactNode;
}

/** Lists the keys in which two configs differ, for selective copying. */
export function KeyChoice({ children, lockedText, ...props }: KeyChoiceProps) {
  const t = useT();
  const query = useQuery({ queryKey: ['compare', 'keys', props.transfer], queryFn: () => compareKeys(props.transfer), gcTime: 0 });
  return (
    <Loaded query={query} rows={2}>
      {({ withoutSecrets, ...rest }) => {
        const compared = { ...rest, ...withoutSecrets };
        const { keys, locked } = compared;
        const note = withoutSecrets
          ? t.compare.masked
          : locked
            ? (!keys.length && lockedText?.[locked]) || t.byKey.problems[locked]
            : !keys.length && t.compare.sameValues;
        return (
          <>
            {keys.length ? <Choice key={compared.sourceMd5 + compared.targetMd5} {...props} compared={compared} /> : !withoutSecrets && children}
            {note && <p className="text-sm text-fg-2">{note}</p>}
          </>
        );
      }}
    </Loaded>
  );
}
