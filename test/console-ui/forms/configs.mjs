import assert from 'node:assert/strict';

const root = 'v3/console/ext/config';
const named = (dataId) => ({ namespaceId: 'public', groupName: 'DEFAULT_GROUP', dataId });
const pathOf = (dataId) => `/ns/public/configs/DEFAULT_GROUP/${dataId}`;
const read = async (to, dataId) => JSON.parse(await to.get(root, named(dataId))).data;

// Returns the parts of a row that start a rollout, and that add an address to it through the API.
const rollout = (dataId, button) => ({
  prepare: async (to) => {
    await to.publish(dataId, 'pool: 1\n', { type: 'yaml' });
    await to.post(`${root}/publish`, { ...named(dataId), content: 'pool: 2\n', expect: 'absent', betaIps: 'share:10' });
  },
  open: async (page, at) => {
    await page.goto(at(`${pathOf(dataId)}?tab=gray`));
    await page.getByRole('button', { name: button, exact: true }).click();
  },
  other: (to) => to.post(`${root}/gray/widen`, { ...named(dataId), betaIps: 'share:10,10.0.0.7' }),
  save: 'Publish to these clients',
});

export const rows = {
  config: {
    prepare: (to) => to.publish('form.yaml', 'pool: 1\n', { type: 'yaml', desc: 'old' }),
    open: async (page, at) => {
      await page.goto(at(`${pathOf('form.yaml')}/edit`));
      await page.getByLabel('Tags (a, b)').fill('red, blue');
    },
    edit: (_, page) => page.getByRole('button', { name: 'Review and publish' }).click(),
    other: (to) => to.publish('form.yaml', 'pool: 1\n', { type: 'text', desc: 'theirs' }),
    save: /^Publish/,
    check: async (to) => {
      const { configTags, desc, type } = await read(to, 'form.yaml');
      assert.deepEqual([configTags.split(',').sort(), desc, type], [['blue', 'red'], 'theirs', 'text']);
    },
  },
  'config-rollout-target': {
    ...rollout('target.yaml', 'Adjust'),
    edit: (form) => form.getByRole('button', { name: '50%', exact: true }).click(),
    check: async (to) => assert.deepEqual((await read(to, 'target.yaml')).gray[0].addresses.sort(), ['10.0.0.7', 'share:50']),
  },
  'config-rollout-content': {
    ...rollout('content.yaml', 'Edit content'),
    edit: async (form, page) => {
      await form.locator('.cm-content[contenteditable=true]').click();
      await page.keyboard.press('ControlOrMeta+a');
      await page.keyboard.insertText('pool: 3\n');
    },
    // The first submission only shows the other user's target.
    saved: async (page) => {
      const form = page.getByRole('dialog');
      await form.getByText('Another user has changed the clients of this rollout.').waitFor();
      assert.equal(await form.locator('textarea[placeholder^="10.0.0.7"]').inputValue(), '10.0.0.7');
      await form.getByRole('button', { name: 'Publish to these clients', exact: true }).and(page.locator(':not([aria-disabled])')).click();
      await form.waitFor({ state: 'detached' });
    },
    check: async (to) => {
      const [{ content, addresses }] = (await read(to, 'content.yaml')).gray;
      assert.deepEqual([content, addresses.sort()], ['pool: 3\n', ['10.0.0.7', 'share:10']]);
    },
  },
};
