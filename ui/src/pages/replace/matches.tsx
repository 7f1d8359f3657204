import type { ReplaceMatch } from '../../api/generated';
import { useNamespaceNames } from '../../app/namespace';
import { useT } from '../../i18n';
import { Checkbox } from '../../ui/choice';
import { ConfigLink } from '../../ui/link';
import { Card } from '../../ui/page';
import { configOf, CopyName, grouped, NamespaceName, Snippet } from './parts';
import { Users } from './users';

export const idOf = (match: ReplaceMatch, hit: number) => `${configOf(match)} ${match.grayName} ${hit}`;

/** The hits that can be replaced. */
export const openHits = (matches: ReplaceMatch[]) =>
  matches.flatMap((match) => match.hits.flatMap((hit, i) => (hit.fixed || match.locked ? [] : [idOf(match, i)])));

interface Choice {
  chosen: ReadonlySet<string>;
  onChoose: (ids: string[], on: boolean) => void;
}

function Hits({ match, alone, chosen, onChoose }: { match: ReplaceMatch; alone: boolean } & Choice) {
  const t = useT();
  const nameOf = useNamespaceNames();
  return match.hits.map((hit, i) => {
    const id = idOf(match, i);
    const inLine = match.hits.filter((one) => one.line === hit.line && one.path === hit.path);
    const place = [hit.path, t.secrets.line(hit.line), inLine.length > 1 && t.byKey.occurrence(inLine.indexOf(hit) + 1, inLine.length)]
      .filter(Boolean)
      .join(' · ');
    const why = match.locked ? t.byKey.problems[match.locked] : hit.fixed && t.byKey.fixed;
    return (
      <li key={id} className="flex items-start gap-2.5">
        <span className="flex h-5 items-center">
          <Checkbox
            quiet
            label={`${nameOf(match.namespaceId)} ${match.dataId} ${match.grayName} ${place}`}
            disabled={Boolean(why)}
            checked={chosen.has(id)}
            onChange={(on) => onChoose([id], on)}
          />
        </span>
        <div className="flex min-w-0 flex-col gap-0.5">
          <span className="text-xs leading-5 text-fg-2 wrap-anywhere">
            {(!alone || match.grayName) && <CopyName gray={match.grayName} />} {place}
          </span>
          <Snippet text={hit.snippet} parts={hit.parts} />
          {why && <span className="text-xs text-warn">{why}</span>}
        </div>
      </li>
    );
  });
}

// The number of configs whose clients load without a click. Each config needs a request to all nodes.
const maxPreloaded = 20;

/** Lists the matches by namespace and config, with the clients that use each config. */
export function Matches({ items, ...choice }: { items: ReplaceMatch[] } & Choice) {
  const t = useT();
  const preloaded = [...new Set(items.filter((match) => match.usedBy.total).map(configOf))].slice(0, maxPreloaded);
  return grouped(items, (match) => match.namespaceId).map(([ns, matches]) => {
    const open = openHits(matches);
    const count = open.filter((id) => choice.chosen.has(id)).length;
    return (
      <Card
        key={ns}
        flush
        title={<NamespaceName id={ns} />}
        actions={
          open.length > 0 && (
            <Checkbox
              label={t.byKey.allIn(open.length)}
              checked={count === open.length || (count > 0 && 'indeterminate')}
              onChange={(on) => choice.onChoose(open, on)}
            />
          )
        }
      >
        <ul className="divide-y divide-line">
          {grouped(matches, configOf).map(([name, copies]) => {
            const { groupName, dataId } = copies[0]!;
            const line = copies.find((copy) => !copy.grayName)?.hits[0]?.line;
            return (
              <li key={name} className="gutter grid gap-x-6 gap-y-2 py-2.5 md:grid-cols-[minmax(0,1fr)_minmax(0,2fr)_minmax(0,1fr)]">
                <div className="text-sm">
                  <ConfigLink ns={ns} group={groupName} dataId={dataId} match={{ line: line?.toString() }} className="font-medium" />
                  <span className="block text-xs text-fg-3 wrap-anywhere">{groupName}</span>
                </div>
                <ul className="flex flex-col gap-2">
                  {copies.map((match) => (
                    <Hits key={match.grayName} match={match} alone={copies.length === 1} {...choice} />
                  ))}
                </ul>
                <div>
                  <span aria-hidden className="text-xs leading-5 text-fg-3">
                    {t.byKey.usedBy}
                  </span>
                  <Users match={copies[0]!} preload={preloaded.includes(name)} />
                </div>
              </li>
            );
          })}
        </ul>
      </Card>
    );
  });
}
