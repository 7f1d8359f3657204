import { notFoundDetails } from '../../lib/healthpath';

/** Says how to fix the error of a health path that a text mentions. */
export function pathRemedy(text = ''): string {
  if (/status (401|403|302)/.test(text)) return 'The guard sends no credentials, so permit unauthenticated requests to this path, or choose another path.';
  if (/status 404/.test(text)) {
    const { probed, path, port } = notFoundDetails(text);
    const remedy = path
      ? `Set the health path to ${path}${port ? ` and the health port to ${port}` : ''} to match the instance’s metadata.`
      : 'Check the path, and include the application’s context path or management base path, as in /shop/actuator/health.';
    return probed ? `Port ${probed} does not serve this path. ${remedy}` : remedy;
  }
  if (/connection refused|timed out|no HTTP response/.test(text))
    return 'Set the health port to the port that serves this path, and check that Pharos can reach it.';
  return 'Check the path and the port.';
}

export const addressRemedy =
  'A client must report the address that it registers. In a container, set the Java system property com.alibaba.nacos.client.local.ip to that address.';
