import { QueryObserver } from '@tanstack/react-query';
import { expect, test, vi } from 'vitest';
import { client } from './client';

test('changes during the first fetch cause one more fetch', async () => {
  const responders: ((data: string) => void)[] = [];
  const queryKey = ['instances'];
  const observer = new QueryObserver(client, { queryKey, queryFn: () => new Promise<string>((respond) => responders.push(respond)) });
  const unsubscribe = observer.subscribe(() => undefined);
  void client.invalidateQueries({ queryKey });
  void client.invalidateQueries({ queryKey });
  responders[0]!('before the changes');
  await vi.waitFor(() => expect(responders).toHaveLength(2));
  responders[1]!('after the changes');
  await vi.waitFor(() => expect(client.getQueryData(queryKey)).toBe('after the changes'));
  expect(responders).toHaveLength(2);
  unsubscribe();
});
