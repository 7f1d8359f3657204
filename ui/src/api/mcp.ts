import { ApiError } from './errors';
import { get } from './http';

export interface McpTool {
  name: string;
  description?: string | null;
  inputSchema?: unknown;
}

/** One version of an MCP server. */
export interface McpServer {
  name: string;
  version: string;
  description?: string | null;
  protocol?: string | null;
  enabled: boolean;
  allVersions: { version: string; release_date?: string | null; is_latest?: boolean | null }[];
  remoteServerConfig?: { exportPath?: string | null; serviceRef?: { groupName: string; serviceName: string } | null } | null;
  toolSpec?: { tools?: McpTool[] | null; toolsMeta?: Record<string, { enabled?: boolean | null } | null> | null } | null;
}

/** Queries one version of an MCP server. The result is null if that version does not exist. */
export const mcpServerQuery = (namespaceId: string, mcpName: string, version: string) => ({
  queryKey: ['mcp', namespaceId, mcpName, version] as const,
  queryFn: () =>
    get<McpServer>('v3/console/ai/mcp', { namespaceId, mcpName, version }).catch((error: unknown) => {
      if (error instanceof ApiError && error.missing && error.reason !== 'mcp_config_missing') return null;
      throw error;
    }),
});
