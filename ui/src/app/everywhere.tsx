import { useT } from '../i18n';
import { Button } from '../ui/button';
import { useNamespaces } from './namespace';
import { useAddress, type Search } from './query';

/** Reports whether the URL selects all namespaces. */
export const isEverywhere = (search: Search) => search.in === 'all';

/** Returns the namespace parameter for a list. The server treats '' as all namespaces. */
export const within = (ns: string, search: Search) => (isEverywhere(search) ? '' : ns);

/** Offers to search all namespaces when a list is empty. Administrators start in public, which may be the wrong namespace. */
export function LookEverywhere() {
  const t = useT();
  const [search, change] = useAddress();
  const { data = [] } = useNamespaces();
  return data.length > 1 && !isEverywhere(search) && <Button onClick={() => change({ in: 'all', page: undefined })}>{t.nav.lookEverywhere}</Button>;
}
