import { expect, test } from 'vitest';
import type { RulesField, RulesKind } from '../../api/generated';
import { dataIdOf, numberOf, withMember } from './values';

const field = (name: string, more: Partial<RulesField>): RulesField => ({ name, label: name, type: 'integer', ...more });

test('a change drops what loses its meaning, and nothing else', () => {
  const rule = field('rule', {
    fields: [
      field('grade', { default: 1 }),
      field('behavior', { when: { field: 'grade', in: ['1'] } }),
      field('wait', { when: { field: 'behavior', in: ['2'] } }),
    ],
  });
  expect(withMember(rule, { behavior: 2, wait: 5, app: 'x' }, 'grade', 0)).toEqual({ grade: 0, app: 'x' });
  expect(withMember(rule, { behavior: 0, wait: 5 }, 'behavior', 1)).toEqual({ behavior: 1, wait: 5 });
});

test('numbers are never rounded or guessed', () => {
  expect(['0.50', '1.', '-1', '0x10', '1,5', '9007199254740993'].map(numberOf)).toEqual([0.5, 1, -1, '0x10', '1,5', '9007199254740993']);
});

test('the data id of a Dubbo service has both colons', () => {
  const kind = { suffixes: ['.configurators'] } as RulesKind;
  expect(['a.B', 'a.B:1', 'a.B::g'].map((name) => dataIdOf(kind, name, true))).toEqual(['a.B::.configurators', 'a.B:1:.configurators', 'a.B::g.configurators']);
  expect(dataIdOf(kind, 'shop', false)).toBe('shop.configurators');
});
