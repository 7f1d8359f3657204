// Fragments of the server's reasons why an instance is unhealthy or not checked.
// Addresses and messages from other software appear between them, untranslated.
export const causes: Record<string, string> = {
  'no heartbeat for %d s': '已有 %d 秒没有心跳',
  'reported as unhealthy by its client': '客户端上报为不健康',
  'was registered as unhealthy or marked unhealthy by an operator, and has no running health check': '注册或设置为不健康，且没有运行健康检查',
  'health checks are disabled': '健康检查已关闭',
  'recovering; becomes healthy after %d consecutive successful checks': '正在恢复，连续 %d 次检查成功后变为健康',
  'not checked yet': '尚未检查',
  'not checked: ': '未检查：',
  'DNS is disabled on this node': '本节点未开启 DNS',
  'the previous check is still running after %d s': '上一次检查已持续 %d 秒仍未结束',
  'unknown: the node that checks this instance is unreachable': '未知：负责检查该实例的节点不可达',
  'is not in a network that is allowed for outbound connections': '不在允许外发连接的网络中',
  'is in a network that is denied for outbound connections': '在禁止外发连接的网络中',
  'is not a unicast address': '不是单播地址',
  'timed out': '超时',
  'returned status %d': '返回状态码 %d',
  'response is not a valid Redis reply': '响应不符合 Redis 协议',
  'server is a read-only replica': '该服务器是只读从库',
  'check failed': '检查失败',
  'connection refused': '连接被拒绝',
  'connection reset by peer': '连接被对方重置',
  'no route to host': '无法到达主机',
  'network is unreachable': '网络不可达',
  'exit status %d': '退出码 %d',
};

/** Translates the known fragments of a reason to Chinese. */
export const inChinese = (cause: string) =>
  Object.entries(causes).reduce((said, [there, here]) => said.replace(new RegExp(there.replace('%d', '(\\d+)')), here.replace('%d', '$1')), cause);
