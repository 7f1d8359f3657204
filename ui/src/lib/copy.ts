/** Copies text to the clipboard. On plain HTTP, navigator.clipboard is unavailable, so it copies from a hidden field. */
export async function copyText(text: string): Promise<boolean> {
  if (navigator.clipboard) {
    try {
      await navigator.clipboard.writeText(text);
      return true;
    } catch {
      // Permission was denied or the page has no focus. The fallback may still work.
    }
  }
  const field = document.createElement('textarea');
  field.value = text;
  field.setAttribute('readonly', '');
  field.className = 'offscreen';
  const host = document.activeElement?.closest('[role=dialog]') ?? document.body;
  const before = document.activeElement as HTMLElement | null;
  host.append(field);
  field.select();
  const done = document.execCommand('copy');
  field.remove();
  before?.focus();
  return done;
}
