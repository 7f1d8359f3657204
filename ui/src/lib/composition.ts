// Safari ends the composition before it reports the key that ended it, and marks that key only with this code.
const processKey = 229;

/**
 * Hides the keys that an input method (IME) consumes from all key handlers. During composition, Enter accepts a
 * candidate, Escape cancels it, and the arrow keys select another. Call it before any other key listener is added.
 */
export function ignoreCompositionKeys(): void {
  const onKeyDown = (event: KeyboardEvent) => {
    const inEditor = event.target instanceof HTMLElement && event.target.isContentEditable; // the editor tracks composition itself
    if ((event.isComposing || event.keyCode === processKey) && (!inEditor || event.key === 'Escape')) event.stopImmediatePropagation();
  };
  addEventListener('keydown', onKeyDown, true);
}
