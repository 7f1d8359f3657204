import assert from 'node:assert/strict';

const path = 'v1/console/namespaces';
const approval = 'v3/admin/cs/draft/policy';

export const rows = {
  namespace: {
    prepare: (to) => to.post(path, { customNamespaceId: 'forms', namespaceName: 'Forms', namespaceDesc: 'old' }),
    open: async (page, at) => {
      await page.goto(at('/namespaces?q=forms'));
      await page.locator('main tbody button:has(.lucide-ellipsis)').first().click();
      await page.getByRole('menuitem', { name: 'Edit', exact: true }).click();
    },
    edit: (form) => form.getByLabel('Name', { exact: true }).fill(' Renamed '),
    other: (to) => to.put(path, { namespace: 'forms', namespaceShowName: 'Forms', namespaceDesc: 'theirs' }),
    check: async (to) => {
      const { namespaceShowName, namespaceDesc } = JSON.parse(await to.get(path)).data.find((one) => one.namespace === 'forms');
      assert.deepEqual([namespaceShowName, namespaceDesc], ['Renamed', 'theirs']);
    },
  },
  'namespace-policy': {
    prepare: async (to) => {
      await to.post(path, { customNamespaceId: 'ruled', namespaceName: 'Ruled' });
      await to.put(approval, { namespaceId: 'ruled', approvers: '', exempt: 'dubbo' });
    },
    open: async (page, at) => {
      await page.goto(at('/namespaces?q=ruled'));
      await page.getByRole('button', { name: 'Actions for Ruled' }).click();
      await page.getByRole('menuitem', { name: 'Policy' }).click();
    },
    edit: async (form) => {
      await form.getByLabel('Label').fill(' PROD ');
      await form.getByLabel('Configs exempt from approval').fill('mcp, G/* ');
    },
    other: async (to) => {
      await to.put('v3/console/ext/namespace/policy', { namespaceId: 'ruled', color: 'red' });
      await to.put(approval, { namespaceId: 'ruled', approvers: 'nacos' });
    },
    writes: 2,
    check: async (to) => {
      const find = async (list) => JSON.parse(await to.get(list)).data.find((one) => one.namespaceId === 'ruled');
      const [{ label, color }, { approvers, exempt }] = [await find('v3/console/ext/namespace/policies'), await find(`${approval}/list`)];
      assert.deepEqual([label, color, approvers, exempt], ['PROD', 'red', ['nacos'], ['mcp', 'G/*']]);
    },
  },
};
