import assert from 'node:assert/strict';

const governance = 'v3/admin/governance';
const lasting = 'preserved.heart.beat.timeout=3600000,preserved.ip.delete.timeout=3600000';
const read = async (to, path, serviceName) => JSON.parse(await to.get(path, { serviceName })).data;

const opening = (serviceName, tab, button, within = (page) => page.getByRole('tabpanel')) => async (page, at) => {
  await page.goto(at(`/ns/public/services/DEFAULT_GROUP/${serviceName}?tab=${tab}`));
  await within(page).getByRole('button', { name: button, exact: true }).click();
};

export const rows = {
  service: {
    prepare: (to) => to.post('v1/ns/service', { serviceName: 'edited', protectThreshold: 0.1, metadata: '{"gray":"true","team":"a"}' }),
    open: opening('edited', 'instances', 'Edit', (page) => page),
    edit: (form) => form.getByRole('button', { name: 'Remove gray' }).click(),
    other: (to) => to.put('v1/ns/service', { serviceName: 'edited', protectThreshold: 0.7, metadata: '{"gray":"true","team":"b","zone":"east"}' }),
    check: async (to) => {
      const { protectThreshold, metadata } = await read(to, 'v3/admin/ns/service', 'edited');
      assert.deepEqual([protectThreshold, metadata], [0.7, { team: 'b', zone: 'east' }]);
    },
  },
  'service-cluster': {
    prepare: (to) => to.register('checked', '127.0.0.1', 1, { ephemeral: false }),
    open: opening('checked', 'clusters', 'Edit'),
    edit: async (form) => {
      await form.getByLabel('Check type').selectOption('HTTP');
      await form.getByLabel('Path').fill(' /alive ');
    },
    other: (to) => to.put('v1/ns/cluster', { serviceName: 'checked', clusterName: 'DEFAULT', checkPort: 2, useInstancePort4Check: false, healthChecker: '{"type":"TCP"}', metadata: 'rack=7' }),
    check: async (to) => {
      const { healthChecker, healthyCheckPort, metadata } = (await read(to, 'v3/admin/ns/service', 'checked')).clusterMap.DEFAULT;
      assert.deepEqual([healthChecker.path, healthyCheckPort, metadata], ['/alive', 2, { rack: '7' }]);
    },
  },
  'catalog-entry': {
    prepare: (to) => to.put(`${governance}/card`, { serviceName: 'listed', team: 'old' }),
    open: opening('listed', 'summary', 'Edit entry'),
    edit: (form) => form.getByLabel('Tags').fill('red, blue '),
    other: (to) => to.put(`${governance}/card`, { serviceName: 'listed', team: 'theirs' }),
    check: async (to) => {
      const { tags, team } = await read(to, `${governance}/card`, 'listed');
      assert.deepEqual([tags, team], [['red', 'blue'], 'theirs']);
    },
  },
  objective: {
    prepare: (to) => to.register('measured', '127.0.0.2', 80, { metadata: lasting }),
    open: opening('measured', 'summary', 'Set objective'),
    edit: (form) => form.getByLabel('Minimum capacity (%)').fill('25'),
    other: (to) => to.put(`${governance}/sla/objective`, { serviceName: 'measured', days: 7 }),
    check: async (to) => {
      const { minShare, atMinShare, days } = (await read(to, `${governance}/sla`, 'measured')).objective;
      assert.deepEqual([minShare, atMinShare, days], [25, true, 7]);
    },
  },
  intention: {
    prepare: (to) => to.put(`${governance}/intention`, { serviceName: 'limited', allow: 'app:web' }),
    open: opening('limited', 'callers', 'Edit intention'),
    edit: (form) => form.getByRole('combobox', { name: 'Application', exact: true }).fill(' shop').then(() => form.getByRole('heading').click()),
    other: (to) => to.put(`${governance}/intention`, { serviceName: 'limited', allow: 'app:web,user:ann' }),
    check: async (to) => assert.deepEqual((await read(to, `${governance}/intention`, 'limited')).allow, ['app:shop', 'user:ann']),
  },
  'service-rollout': {
    prepare: async (to) => {
      for (const version of [1, 2]) await to.register('released', `127.0.1.${version}`, 80, { metadata: `version=${version},${lasting}` });
      await to.put(`${governance}/split`, { serviceName: 'released', instances: 'version=2', share: 5 });
    },
    open: opening('released', 'traffic', 'Adjust'),
    edit: (form) => form.getByLabel('Traffic (%)').fill('20'),
    other: (to) => to.put(`${governance}/split`, { serviceName: 'released', guard: 'hold' }),
    save: 'Adjust',
    check: async (to) => {
      const { share, guard } = (await read(to, `${governance}/split`, 'released')).split;
      assert.deepEqual([share, guard], [20, 'hold']);
    },
  },
};
