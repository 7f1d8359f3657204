// Responses that were prefetched before the code that needs them had loaded. This file has no imports, because it runs
// while the other modules are still loading.
const answers = new Map<string, Promise<Response>>();

/** The headers of every console request. A cross-origin page cannot send X-Console, which prevents CSRF. */
export const ours = { 'X-Console': '1', Accept: 'application/json' };

/** Prefetches a URL for the next caller that requests it. */
export function askEarly(address: string): void {
  const answer = fetch(address, { headers: ours, credentials: 'same-origin', cache: 'no-store' });
  answer.catch(() => undefined); // the caller of takeEarly receives the error
  answers.set(address, answer);
}

/** Returns and removes the prefetched response for a URL, if there is one. */
export function takeEarly(address: string): Promise<Response> | undefined {
  const answer = answers.get(address);
  answers.delete(address);
  return answer;
}
