/** Returns the previous or next table row, skipping expanded detail rows. */
export function neighbour(row: Element, down: boolean): HTMLElement | null {
  const step = (one: Element) => (down ? one.nextElementSibling : one.previousElementSibling);
  let next = step(row);
  while (next && !next.hasAttribute('tabindex')) next = step(next);
  return next as HTMLElement | null;
}
