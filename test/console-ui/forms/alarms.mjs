import assert from 'node:assert/strict';

const path = 'v3/admin/governance/alarm/receiver';
const name = 'forms';

export const rows = {
  receiver: {
    // The filter matches no alarm, so nothing is sent to the URL.
    prepare: (to) => to.put(path, { name, type: 'webhook', secretUrl: 'http://127.0.0.1:1/', secret: 'kept', namespaces: 'unused' }),
    open: async (page, at) => {
      await page.goto(at('/alarms?tab=receivers'));
      await page.locator('main section').filter({ hasText: `${name} Webhook` }).getByRole('button', { name: 'Edit', exact: true }).click();
    },
    edit: (form) => form.getByLabel('Time zone').selectOption('Asia/Shanghai'),
    other: (to) => to.put(path, { name, language: 'zh' }),
    check: async (to) => {
      const { timeZone, language, hasSecret } = JSON.parse(await to.get(`${path}/list`)).data.find((one) => one.name === name);
      assert.deepEqual([timeZone, language, hasSecret], ['Asia/Shanghai', 'zh', true]);
    },
  },
};
