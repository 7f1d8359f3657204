import { useQuery } from '@tanstack/react-query';
import type { AccountsTokenView } from '../../api/generated';
import { tokensQuery } from '../../api/tokens';
import { useMe } from '../../app/server';
import { useT } from '../../i18n';

/** Returns the unexpired tokens that the caller may see, or undefined until they are known. */
export function useValidTokens(): AccountsTokenView[] | undefined {
  const me = useMe();
  const { data, dataUpdatedAt } = useQuery({ ...tokensQuery, enabled: me.loginRequired && Boolean(me.username), staleTime: 0 });
  return data?.filter((token) => token.expires > dataUpdatedAt);
}

/** Returns the names of a user's unexpired tokens, as a list in the current language. */
export function useTokenNames(user: string): string {
  const { comma } = useT().changes;
  return (useValidTokens() ?? [])
    .filter((token) => token.username === user)
    .map((token) => token.name)
    .join(comma);
}

/** Names the tokens that a logout or a password change leaves valid. */
export function RemainingTokens({ user }: { user: string }) {
  const words = useT().tokens;
  const names = useTokenNames(user);
  return names && <p className="text-sm wrap-anywhere text-fg-2">{words.remaining(names)}</p>;
}
