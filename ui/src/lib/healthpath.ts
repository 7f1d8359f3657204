/** Reads the probed port, and the path and port to use instead, from the server's remedy for status 404. */
export function notFoundDetails(text: string): { probed?: string; path?: string; port?: string } {
  const [, probed, path, port] = /port (\d+) does not serve this path(?:, so set the health path to (\S+)(?: and the health port to (\d+))?)?/.exec(text) ?? [];
  return { probed, path, port };
}
