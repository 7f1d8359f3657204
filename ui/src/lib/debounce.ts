import { useEffect, useState } from 'react';

/** Returns a value once it has stopped changing. The first non-empty value is returned immediately. */
export function useDebounced(value: string): string {
  const [settled, settle] = useState(value);
  useEffect(() => {
    const timer = setTimeout(() => settle(value), settled ? 250 : 0);
    return () => clearTimeout(timer);
  }, [value, settled]);
  return value && (settled || value);
}
