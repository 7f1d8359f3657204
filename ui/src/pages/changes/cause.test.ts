import { expect, test } from 'vitest';
import type { Party } from '../../api/cards';
import type { ChangeEvent } from '../../api/changes';
import { causeWindow, suggestCause } from './cause';
import type { Row } from './rows';

const since = 10 * causeWindow;
const prod = { namespaceId: 'prod', groupName: 'G' };
const alarm = { since, subject: { ...prod, kind: 'service', name: 'orders' } } as const;
const uses: Party[] = [
  { ...prod, kind: 'config', name: 'db.yaml' },
  { ...prod, kind: 'service', name: 'stock' },
  { kind: 'others', name: '' },
];

function change(kind: string, name: string, more: Partial<ChangeEvent> = {}, place = {}): Row {
  const head: ChangeEvent = { id: name, at: since - 1000, subject: { ...prod, kind, name, ...place }, action: 'update', undoable: true, ...more };
  return { head, events: [head], configs: [] };
}

const changeSet = (dataId: string) => change('change set', 'replace', { configs: [{ groupName: 'G', dataId, before: 'a', after: 'b' }] });

test.each<[string, Row, string | undefined]>([
  ['an instance', change('instance', 'orders'), 'service'],
  ['the rollout', change('split', 'orders'), 'service'],
  ['the intentions', change('intentions', 'orders'), 'service'],
  ['the settings', change('service', 'orders'), 'service'],
  ['the catalog entry', change('card', 'orders'), undefined],
  ['a config that the service listens to', change('config', 'db.yaml'), 'listened'],
  ['a change set with that config', changeSet('db.yaml'), 'listened'],
  ['a change set without that config', changeSet('mail.yaml'), undefined],
  ['a change request that is not applied', change('draft', 'db.yaml'), undefined],
  ['a config with the name of the service', change('config', 'orders'), undefined],
  ['an instance of a dependency', change('instance', 'stock'), 'dependency'],
  ['the catalog entry of a dependency', change('card', 'stock'), undefined],
  ['an unrelated service', change('instance', 'mail'), undefined],
  ['the same name in another namespace', change('instance', 'orders', {}, { namespaceId: 'test' }), undefined],
  ['the same name in another group', change('instance', 'orders', {}, { groupName: 'H' }), undefined],
  ['a call without a recorded change', change('service', 'orders', { action: 'call' }), undefined],
  ['a change after the alarm', change('instance', 'orders', { at: since + 1000 }), undefined],
  ['a change in the second in which the alarm started', change('instance', 'orders', { at: since + 999 }), 'service'],
  ['a change long before the alarm', change('instance', 'orders', { at: since - causeWindow - 1 }), undefined],
])('relation to a service alarm: %s', (_name, row, relation) => {
  expect(suggestCause(alarm, [row], uses)?.relation).toBe(relation);
});

test('the latest related change is suggested, or the latest of the service itself if its dependencies are unknown', () => {
  const rows = [change('instance', 'orders', { at: since - 3 }), change('config', 'db.yaml', { at: since - 2 }), change('config', 'x', { at: since - 1 })];
  expect(suggestCause(alarm, rows, uses)?.row).toBe(rows[1]);
  expect(suggestCause(alarm, rows, undefined)?.row).toBe(rows[0]);
});

test('a config alarm relates to its own config, and a node alarm to no change', () => {
  const rows = [change('config', 'db.yaml')];
  expect(suggestCause({ since, subject: { ...prod, kind: 'config', name: 'db.yaml' } }, rows, undefined)?.relation).toBe('config');
  expect(suggestCause({ since, subject: { kind: 'node', name: 'db.yaml' } }, rows, undefined)).toBeUndefined();
});
