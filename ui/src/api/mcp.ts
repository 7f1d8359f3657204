import type { McpServer } from './generated';
import { ApiError } from './errors';
import { get } from './http';

export type McpTool = NonNullable<NonNullable<McpServer['toolSpec']>['tools']>[number];

/** Queries one version of an MCP server. The result is null if that version does not exist. */
export const mcpServerQuery = (namespaceId: string, mcpName: string, version: string) => ({
  queryKey: ['mcp', namespaceId, mcpName, version] as const,
  queryFn: () =>
    get('v3/console/ai/mcp', { namespaceId, mcpName, version }).catch((error: unknown) => {
      if (error instanceof ApiError && error.missing && error.reason !== 'mcp_config_missing') return null;
      throw error;
    }),
});
