export const mcp = {
  mcp: {
    tab: 'MCP',
    kind: 'MCP server',
    servers: 'MCP servers',
    versions: 'Versions',
    version: 'Version',
    latest: 'Latest',
    thisService: 'This service',
    protocol: 'Protocol',
    disabled: 'Disabled',
    tools: 'Tools',
    noTools: 'This version declares no tools',
    schema: 'Input schema',
    copySchema: 'Copy input schema',
  },
};
