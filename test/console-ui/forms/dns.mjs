import assert from 'node:assert/strict';

const dns = 'v3/admin/dns';
const read = async (to, zone) => JSON.parse(await to.get(`${dns}/zone`, { zone })).data;

const choosing = (zone, menu, item) => async (page, at) => {
  await page.goto(at(`/dns/${zone}`));
  await page.getByRole('button', { name: menu, exact: true }).click();
  await page.getByRole('menuitem', { name: item }).click();
};

export const rows = {
  'dns-zone': {
    prepare: (to) => to.post(`${dns}/zone`, { zone: 'settings.test', networks: '10.0.0.0/8' }),
    open: choosing('settings.test', 'More actions', 'Zone settings'),
    edit: (form) => form.getByLabel('Allowed networks').fill(''),
    other: (to) => to.put(`${dns}/zone`, { zone: 'settings.test', ttl: 7 }),
    check: async (to) => {
      const { networks, ttl } = await read(to, 'settings.test');
      assert.deepEqual([networks, ttl], [undefined, 7]);
    },
  },
  'dns-record': {
    prepare: (to) => to.post(`${dns}/zone/import`, { zone: 'records.test', content: 'www A 192.0.2.7\n' }),
    open: choosing('records.test', 'Actions for www A 192.0.2.7', 'Edit'),
    edit: (form) => form.getByLabel('IPv4 address').fill(' 192.0.2.8 '),
    other: async (to) => to.put(`${dns}/record`, { zone: 'records.test', id: (await read(to, 'records.test')).records[0].id, weight: 0 }),
    check: async (to) => assert.deepEqual((await read(to, 'records.test')).records.map((one) => [one.value, one.weight]), [['192.0.2.8', 0]]),
  },
};
