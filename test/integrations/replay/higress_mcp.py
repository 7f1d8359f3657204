"""Replays the HTTP requests of alibaba/higress, registry/nacos/mcpserver."""

import re

import harness as h
from go_search import PAGE, search
from wire import login

VERSIONS = "mcp-server-versions"
call = login()


def found():
    """Omits the real MCP servers of other products, whose IDs are UUIDs."""
    configs = search(call, dataId="*mcp-versions.json", group=VERSIONS)
    return {data_id: content for data_id, content in configs.items() if not re.match(r"[0-9a-f-]{36}", data_id)}


def servers():
    content = f'{{"name":"{h.unique()}"}}'
    wanted = {f"{n}-mcp-versions.json": content for n in range(PAGE + 1)}
    others = [(VERSIONS, "0-1.0-mcp-server.json"), ("mcp-server", "other-mcp-versions.json")]
    for group, data_id in others + [(VERSIONS, data_id) for data_id in wanted]:
        call("POST", "/v1/cs/configs", {"dataId": data_id, "group": group, "content": content}).ok()
    h.becomes(found, wanted)


h.say("version", "source of 2026-04-30 (4e0d6914)")
h.serve({"config search in pages": servers})
