// A reporter for `node --test` that counts the tests that ran through the proxy, and those that opted out.
export default async function* report(events) {
  let used = 0;
  const reasons = [];
  for await (const { type, data } of events) {
    if (type !== 'test:diagnostic') continue;
    if (data.message === 'proxy: used') used++;
    else if (data.message.startsWith('proxy: opted out: ')) reasons.push(data.message.replace('proxy: opted out: ', ''));
  }
  yield `\nProxy: ${used} tests ran through it, ${reasons.length} opted out\n`;
  for (const reason of new Set(reasons.sort())) yield `${String(reasons.filter((one) => one === reason).length).padStart(5)} opted out: ${reason}\n`;
}
