import { expect, test } from 'vitest';
import type { ChangeEvent } from '../../api/changes';
import { changes as en } from '../../i18n/en/changes';
import { changes as zh } from '../../i18n/zh/changes';
import { laterThan, rowsOf } from './rows';
import { sentence, summary } from './sentence';

let last = 0;

function event(kind: string, more: Partial<ChangeEvent>, part = ''): ChangeEvent {
  last++;
  return {
    id: `e${last}`,
    at: last,
    action: 'update',
    user: 'li',
    undoable: true,
    subject: { kind, namespaceId: 'prod', groupName: 'G', name: 'order', part },
    ...more,
  };
}

const weight = (ip: string, was: number, now: number, act = '') =>
  event('instance', { act, before: { weight: was, enabled: true }, after: { weight: now, enabled: true } }, `DEFAULT/${ip}:80`);

test('a split is told as a rollout', () => {
  const at = (share: number, more = {}) => ({ instances: 'version=2', share, ...more });
  const told = (more: Partial<ChangeEvent>) => sentence(event('split', more), en.changes);
  expect(told({ action: 'create', after: at(10) })).toBe('li started a rollout of order, sending 10% of traffic to version=2');
  expect(told({ before: at(10), after: at(10, { rise: { target: 50 } }) })).toBe('li started increasing the rollout of order (version=2) to 50%');
  expect(told({ job: 'split', before: at(10), after: at(12, { rise: { target: 50 } }) })).toBe('li changed the rollout of order (version=2) from 10% to 12%');
  expect(told({ before: at(10), after: at(100) })).toBe('li promoted the rollout of order (version=2) to 100%');
  expect(told({ job: 'split guard', before: at(10), after: at(0, { stopped: { act: 'back', from: 10 } }) })).toBe(
    'The guard rolled back the rollout of order (version=2) from 10%',
  );
  expect(told({ action: 'delete', before: at(0) })).toBe('li ended the rollout of order');
});

test('the placeholder users of the database history are explained', () => {
  const by = (user: string, address = '') => sentence(event('config', { user, address }), en.changes);
  expect(by('(SQL)')).toMatch(/^A database edit, restore or failover \(SQL\) changed/);
  expect(by('(lost)')).toMatch(/^An unknown user \(history lost\) changed/);
  expect(by('(SQL)', '127.0.0.1')).toMatch(/^\(SQL\) changed/);
});

test('a kind without words of its own is told by its fields', () => {
  const serviceRollout = event('split', { before: { shares: { v2: 10 }, held: false, revision: 1 }, after: { shares: { v2: 50 }, held: true, revision: 2 } });
  expect(sentence(serviceRollout, en.changes)).toBe('li changed the rollout of order: shares.v2 10 → 50, held no → yes');
  expect(sentence(event('note', { action: 'create', after: { text: 'a' } }), en.changes)).toBe('li created the note of order');
  expect(sentence(event('note', { action: 'delete', before: {} }), zh.changes)).toBe('li 删除了 order 的 note');
});

test('a change whose states were too large to keep is still told', () => {
  expect(sentence(event('intentions', { before: {}, after: {} }), en.changes)).toBe('li changed the intention for order');
});

test('the events of an act are one row', () => {
  const rows = rowsOf([weight('10.0.0.1', 1, 0, 'a'), weight('10.0.0.2', 1, 0, 'a')]);
  expect(rows.map((row) => summary(row, en.changes))).toEqual(['li changed the weight of 10.0.0.1:80, 10.0.0.2:80 in order from 1 to 0']);
});

test('later versions of a config are found by their position, not their ID', () => {
  const base = weight('10.0.0.1', 1, 2);
  const all = ['3', '2', '30001'].map((nid) => ({ ...base, id: `config-${nid}`, nid, subject: { ...base.subject, kind: 'config' as const } }));
  expect(laterThan(rowsOf([all[1]!]), all)).toEqual([all[0]]);
});

test('only later changes of the same subject stand in the way of an undo', () => {
  const all = [weight('10.0.0.1', 1, 2), weight('10.0.0.1', 2, 3), weight('10.0.0.2', 1, 3), weight('10.0.0.1', 3, 4)];
  expect(laterThan(rowsOf([all[1]!]), all)).toEqual([all[3]]);
});

test('the steps of a config rollout are named by their action', () => {
  const direct = (action: ChangeEvent['action']) => sentence(event('config', { action }, 'beta'), en.changes);
  expect((['create', 'update', 'delete'] as const).map(direct)).toEqual([
    'li started a rollout of order',
    'li changed a rollout of order',
    'li rolled back a rollout of order',
  ]);
  const made = (grayName: string, before: string, after: string) => ({ groupName: 'G', dataId: 'app', grayName, before, after });
  const approved = (...configs: ReturnType<typeof made>[]) => sentence(event('change set', { configs, count: configs.length }), en.changes);
  expect(approved(made('beta', 'absent', 'b'))).toBe('li started a rollout of app');
  expect(approved(made('beta', 'b', 'absent'))).toBe('li rolled back a rollout of app');
  expect(approved(made('', 'a', 'b'), made('beta', 'b', 'absent'))).toBe('li promoted a rollout of app');
});

test('a promotion is one row', () => {
  const published = event('config', {});
  const rows = rowsOf([event('config', { action: 'delete', promoted: true }, 'beta'), published]);
  expect(rows.map((row) => [summary(row, en.changes), row.events.length])).toEqual([['li promoted a rollout of order', 2]]);
});

test.each<[string, Record<string, string>, string]>([
  ['DELETE /nacos/v3/console/ext/sessions', { username: 'ann', id: '1' }, 'li ended a session of ann'],
  ['DELETE /nacos/v3/console/ext/sessions', { username: 'ann', others: 'true' }, 'li ended all sessions of ann'],
  ['DELETE /v3/console/ext/sessions', { username: 'li', id: '1' }, 'li ended one of their own sessions'],
  ['DELETE /v3/console/ext/sessions', { others: 'true' }, 'li ended their other sessions'],
  ['DELETE /nacos/v3/console/ext/backups', { backup: 'b1' }, 'li deleted the backup b1'],
  ['POST /nacos/v3/console/ext/config/repush', { dataId: 'a.yaml' }, 'li pushed the config a.yaml to listeners again'],
  ['POST /nacos/v3/admin/governance/alarm/receiver/test', { name: 'ops' }, 'li sent a test notification to the receiver ops'],
])('%s with %o is described without its path', (call, params, want) => {
  const one = event('server', { action: 'call', call, params });
  expect(sentence(one, en.changes)).toContain(want);
  expect(sentence(one, zh.changes)).not.toContain('/v3/');
});

test('a write to an MCP server names the server', () => {
  const release = event('change set', { count: 3 });
  release.subject.name = 'release of MCP server orders 1.0.0';
  expect(sentence(release, en.changes)).toBe('li released the MCP server orders 1.0.0');
});
