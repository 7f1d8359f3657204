import { expect, test } from 'vitest';
import { en } from '../i18n/en';
import { distance, hintFor, keywordsOf, synonyms, withoutSecrets } from './finding';
import { fromLegacy } from './legacy';
import type { PlaceId } from './nav';

const found = (typed: string) => (Object.keys(synonyms) as PlaceId[]).filter((id) => distance(typed, '', keywordsOf(id)) < Infinity);

test.each([
  ['approval', 'approvals'],
  ['draft', 'approvals'],
  ['审批', 'approvals'],
  ['aproval', 'approvals'],
  ['canary', 'traffic'],
  ['gray', 'configs'],
  ['灰度发布', 'traffic'],
  ['rollout', 'traffic'],
  ['webhook', 'receivers'],
  ['DingTalk', 'receivers'],
  ['dingtlak', 'receivers'],
  ['rollback', 'changes'],
  ['undo', 'changes'],
  ['backup', 'backups'],
  ['backkup', 'backups'],
  ['password replace', 'keys'],
  ['replace password', 'keys'],
  ['permission', 'teams'],
  ['restore deleted config', 'recycle'],
  ['point in time', 'timemachine'],
  ['按时间点恢复', 'timemachine'],
  ['访问意图', 'callers'],
  ['变更申请', 'approvals'],
  ['catalog entry', 'owners'],
  // Names in the Nacos console.
  ['Listening Query', 'listeners'],
  ['Clone', 'configs'],
  ['克隆', 'configs'],
  ['Historical Versions', 'history'],
  ['Configuration Rollback', 'history'],
  ['Subscribers', 'clients'],
  ['Service List', 'services'],
  ['Cluster Management', 'nodes'],
  ['User List', 'users'],
  ['订阅者列表', 'clients'],
  // Names from earlier releases.
  ['time machine', 'timemachine'],
  ['时光机', 'timemachine'],
  ['limits on callers', 'callers'],
  ['调用方限制', 'callers'],
  ['approvals', 'approvals'],
  ['history of configs', 'history'],
])('%s finds %s', (typed, id) => {
  expect(found(typed)).toContain(id);
});

test.each([
  ...[
    'beta',
    'gray',
    'Clone',
    'Subscribers',
    'Listening Query',
    'Historical Versions',
    'import',
    'export',
    'import/export',
    'permissions/roles',
    'Role Management',
  ],
  ...['Beta发布', '灰度', '克隆', '订阅者列表', '监听查询', '导入配置', '导出', '角色管理'],
])('every page that %s finds has a hint', (typed) => {
  expect(found(typed)).not.toEqual([]);
  expect(found(typed).filter((id) => !hintFor(en, typed, id))).toEqual([]);
});

test.each(['', 'c', 'configs', '配置'])('the query "%s" names no task, so Configs has no hint', (typed) => {
  expect(hintFor(en, typed, 'configs')).toBeUndefined();
});

test.each(['payment', 'orders', 'backup canary', 'bakcpu'])('%s finds no page', (typed) => {
  expect(found(typed)).toEqual([]);
});

test.each([
  ['password: a,b&c', 'password: ••••••'],
  ['{"host":"db","password":"hunter2","pool":3}', '{"host":"db","password":••••••,"pool":3}'],
  ['url: jdbc:mysql://db/x?user=u&password=hunter2', 'url: jdbc:mysql://db/x?user=u&password=••••••'],
  ['<token>abc</token>', '<token>••••••</token>'],
  ['port: 80', 'port: 80'],
])('the secrets of %s are hidden', (line, shown) => {
  expect(withoutSecrets(line)).toBe(shown);
});

test.each([
  ['/historyRollback?namespace=dev', '/changes?ns=dev&kinds=config'],
  ['/listeningToQuery?ip=10.0.0.1', '/ns/public/clients?ip=10.0.0.1&view=listeners'],
  ['/overview', undefined],
  ['/constructor', undefined],
])('the Nacos address %s leads to %s', (old, now) => {
  expect(fromLegacy(old)).toBe(now);
});
