import assert from 'node:assert/strict';

const instance = { serviceName: 'overridden', ip: '127.0.0.9', port: 80, ephemeral: false };

export const rows = {
  instance: {
    prepare: (to) => to.post('v1/ns/instance', { ...instance, metadata: 'role=primary,gray=true' }),
    open: async (page, at) => {
      await page.goto(at('/ns/public/services/DEFAULT_GROUP/overridden?tab=instances'));
      await page.getByRole('button', { name: 'Edit 127.0.0.9:80' }).click();
    },
    edit: (form) => form.getByRole('button', { name: 'Remove gray' }).click(),
    other: (to) => to.put('v1/ns/instance', { ...instance, weight: 0, metadata: 'version=2' }),
    check: async (to) => {
      const { weight, metadata } = JSON.parse(await to.get('v1/ns/instance', instance));
      assert.deepEqual({ weight, metadata }, { weight: 0, metadata: { role: 'primary', version: '2' } });
    },
  },
};
