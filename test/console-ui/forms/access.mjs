import assert from 'node:assert/strict';
import { password } from '../stage.mjs';

const ext = 'v3/console/ext';
const read = async (to, path) => JSON.parse(await to.get(`${ext}/${path}`)).data;
const rights = (config, naming) => JSON.stringify([{ namespaceId: 'public', config, naming }]);
const createUsers = (to, ...names) => Promise.all(names.map((username) => to.post('v1/auth/users', { username, password })));
const reading = (...configs) => JSON.stringify(configs.map((name) => ({ resource: `public:*:config/${name}`, action: 'r' })));
const setTiming = (to, min) => to.put(`${ext}/switches`, { name: 'tcpHealthParams', value: JSON.stringify({ min, max: 5000, factor: 0.5 }) });

const pressing = (path, name) => async (page, at) => {
  await page.goto(at(path));
  await page.getByRole('button', { name, exact: true }).click();
};

export const rows = {
  team: {
    prepare: async (to) => {
      await createUsers(to, 'team-a', 'team-b', 'team-c');
      await to.put(`${ext}/team`, { name: 'edited', join: '["team-a","team-b"]', rights: rights('r', 'r') });
    },
    open: pressing('/teams?q=edited', 'Edit team edited'),
    edit: async (form) => {
      await form.getByRole('button', { name: 'Remove team-b' }).click();
      await form.getByLabel('Configs in public').selectOption('Read and write');
    },
    other: (to) => to.put(`${ext}/team`, { name: 'edited', join: '["team-c"]', rights: rights('r', 'rw') }),
    check: async (to) => {
      const { members, rights: [{ config, naming }] } = (await read(to, 'teams')).find((team) => team.name === 'edited');
      assert.deepEqual([members, config, naming], [['team-a', 'team-c'], 'rw', 'rw']);
    },
  },
  'login-policy': {
    prepare: (to) => to.put(`${ext}/login-policy`, { minClasses: 1 }),
    open: pressing('/access/users', 'Login policy'),
    edit: (form) => form.getByLabel('Minimum password length').fill(' 9 '),
    other: (to) => to.put(`${ext}/login-policy`, { minClasses: 2 }),
    check: async (to) => {
      const { rules } = await read(to, 'login-policy');
      assert.deepEqual([rules.minLength, rules.minClasses], [9, 2]);
    },
  },
  'account-type': {
    prepare: async (to) => {
      await createUsers(to, 'type-a', 'type-b');
      await to.put(`${ext}/login-policy`, { people: '["type-b"]' });
    },
    open: pressing('/access/users?q=type-', 'Account type of type-a'),
    edit: (form) => form.getByRole('combobox').selectOption('Application'),
    other: (to) => to.put(`${ext}/login-policy`, { applications: '["type-b"]' }),
    check: async (to) => {
      const { accounts } = await read(to, 'login-policy');
      assert.deepEqual(accounts.filter((one) => one.username.startsWith('type-')).map((one) => one.type), ['application', 'application']);
    },
  },
  'application-permissions': {
    prepare: (to) => to.post(`${ext}/application`, { name: 'edited-app', permissions: reading('kept', 'revoked') }),
    open: pressing('/access/applications?app=edited-app', 'Edit permissions'),
    edit: async (form) => {
      await form.getByRole('checkbox', { name: /config\/revoked/ }).uncheck();
      await form.getByLabel('Additional permissions').fill('public:*:config/mine=r');
    },
    other: (to) => to.put(`${ext}/application`, { name: 'edited-app', permissions: reading('kept', 'revoked', 'theirs') }),
    scope: (page) => page.getByRole('dialog', { name: 'Permissions of edited-app' }),
    check: async (to) => {
      const { permissions } = JSON.parse(await to.get(`${ext}/application`, { name: 'edited-app' })).data;
      assert.equal(JSON.stringify(permissions), reading('kept', 'mine', 'theirs'));
    },
  },
  switch: {
    prepare: (to) => setTiming(to, 1000),
    open: pressing('/cluster/switches', 'Edit tcpHealthParams'),
    edit: (form) => form.getByLabel('Maximum interval').fill('6000'),
    other: (to) => setTiming(to, 2000),
    check: async (to) => assert.deepEqual((await read(to, 'switches')).find((one) => one.name === 'tcpHealthParams').value, { min: 2000, max: 6000, factor: 0.5 }),
  },
};
