import type { Dictionary } from '../dictionary';

export const mcp: Pick<Dictionary, 'mcp'> = {
  mcp: {
    tab: 'MCP',
    kind: 'MCP 服务',
    servers: 'MCP 服务',
    versions: '版本列表',
    version: '版本',
    latest: '最新',
    thisService: '当前服务',
    protocol: '协议',
    disabled: '已禁用',
    tools: '工具',
    noTools: '此版本未声明工具',
    schema: '入参 Schema',
    copySchema: '复制入参 Schema',
  },
};
