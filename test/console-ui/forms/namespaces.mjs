import assert from 'node:assert/strict';

const path = 'v1/console/namespaces';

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
};
