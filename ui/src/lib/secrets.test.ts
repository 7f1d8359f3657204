import { expect, test } from 'vitest';
import names from '../../../service/config/mask/testdata/names.json';
import { secretsIn } from './secrets';

const found = (text: string) => secretsIn(text).map(({ from, to }) => text.slice(from, to));

test.each([
  ['db:\n  password: hunter2\n  user: me', ['hunter2']],
  ['spring.datasource.password=a=b c\nname=x', ['a=b c']],
  ['{\n  "apiKey": "abc",\n  "port": 1\n}', ['"abc"']],
  ['<db><password>x y</password><user>u</user></db>', ['x y']],
  ['jwt_token : t1\naccess-key-id: k2', ['t1', 'k2']],
  ['secrets:\n  a: 1\nb: 2', ['1']],
  ['token:\n  secret: x\n  expireTime: 30 # minutes', ['x']],
  ['token-ttl: 30 # password: old', ['30 # password: old']],
  ['url: https://qyapi.weixin.qq.com/cgi-bin/webhook/send?key=a-1&debug=1', ['a-1']],
  ['bots:\n- https://open.feishu.cn/open-apis/bot/v2/hook/a-1\n- https://hooks.slack.com/services/T/B/x', ['a-1', 'T/B/x']],
  ['token: https://hooks.slack.com/services/T/B/x', ['https://hooks.slack.com/services/T/B/x']],
  ['password: # later', []],
  ['tokens: [a, b]', []],
  ['passwordless-login: true', []],
  ['password: "FALSE"\r\ntoken: true # old: x1', ['true # old: x1']],
  // biome-ignore lint/suspicious/noTemplateCurlyInString: these are Spring placeholders.
  ['password: ${DB_PASSWORD}\ntoken: ${T:abc}', ['${T:abc}']],
  ['redis:\n  auth: a1\nauth:\n  mode: open\nsms.APP_CODE=c2\nauthor: me', ['a1', 'c2']],
])('the secrets of %j', (text, secrets) => {
  expect(found(text)).toEqual(secrets);
});

test.each(Object.values(names).flat())('the console agrees with the server on %s', (entry) => {
  const [path, value] = entry.split('=');
  for (const text of [entry, `${path.replace('.', ':\n  ')}: ${value}`, `<${path}>${value}</${path}>`])
    expect(found(text)).toEqual(names.secret.includes(entry) ? [value] : []);
});
