import assert from 'node:assert/strict';

const dataId = 'forms.condition-router';
const publish = (to, force) =>
  to.publish(dataId, `configVersion: v3.0\nscope: application\nkey: forms\nenabled: true\nforce: ${force}\nconditions:\n  - '=> zone = a'\n`, { group: 'dubbo' });

export const rows = {
  rule: {
    prepare: (to) => publish(to, false),
    open: (page, at) => page.goto(at(`/ns/public/rules/dubbo/${dataId}`)),
    scope: (page) => page.getByRole('main'),
    edit: (form) => form.locator('input[value="=> zone = a"]').fill('=> zone = b'),
    other: (to) => publish(to, true),
    save: 'Review and publish',
    saved: async (page) => {
      await page.getByRole('dialog').getByRole('button', { name: 'Publish', exact: true }).dblclick();
      await page.getByRole('dialog').waitFor({ state: 'detached' });
    },
    check: async (to) => {
      const { conditions, force } = JSON.parse(await to.get('v3/admin/governance/rule', { groupName: 'dubbo', dataId })).data.value;
      assert.deepEqual([conditions, force], [['=> zone = b'], true]);
    },
  },
};
