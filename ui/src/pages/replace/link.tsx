import { Link } from '@tanstack/react-router';
import { useT } from '../../i18n';
import { createStore } from '../../lib/store';
import { linkLook } from '../../ui/link';

/** The value that the page searches for when it opens. It may be a secret, so it is not passed in the URL. */
export const handed = createStore('');

export function FindLink({ value }: { value: string }) {
  const t = useT();
  return (
    <Link to="/keys" onClick={() => handed.set(value)} className={`${linkLook} text-sm`}>
      {t.byKey.everywhere}
    </Link>
  );
}
