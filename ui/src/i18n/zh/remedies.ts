import { notFoundDetails } from '../../lib/healthpath';

/** Says how to fix the error of a health path that a text mentions. */
export function pathRemedy(text = ''): string {
  if (/status (401|403|302)/.test(text)) return '自动保护不发送凭据，请允许匿名访问该路径，或改用其他路径。';
  if (/status 404/.test(text)) {
    const { probed, path, port } = notFoundDetails(text);
    const remedy = path
      ? `请按实例元数据将健康检查路径设为 ${path}${port ? `，并将健康检查端口设为 ${port}` : ''}。`
      : '请核对路径，并加上应用的上下文路径或管理端点的基础路径，例如 /shop/actuator/health。';
    return probed ? `端口 ${probed} 不提供该路径。${remedy}` : remedy;
  }
  if (/connection refused|timed out|no HTTP response/.test(text)) return '请将健康检查端口设为提供该路径的端口，并确认 Pharos 能够访问。';
  return '请核对路径和端口。';
}

export const addressRemedy = '客户端上报的地址必须与注册的地址一致。在容器中，请将 Java 系统属性 com.alibaba.nacos.client.local.ip 设为注册的地址。';
