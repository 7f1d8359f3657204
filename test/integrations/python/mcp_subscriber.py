"""Subscribes to the MCP server NAME without a version, and keeps calling it. Prints each result, and exits after a failure."""

import asyncio
import json
import time
from urllib.error import URLError
from urllib.request import Request, urlopen

from v2.nacos import ClientConfigBuilder
from v2.nacos.ai.model.ai_param import SubscribeMcpServerParam
from v2.nacos.ai.nacos_ai_service import NacosAIService

import harness as h

CALL = {"jsonrpc": "2.0", "id": 1, "method": "tools/call", "params": {"name": "forecast", "arguments": {"city": "Hangzhou"}}}
HEADERS = {"Content-Type": "application/json", "Accept": "application/json, text/event-stream"}


def call(endpoint):
    """Retries only the same address, because the wrapper registers before it listens."""
    request = Request(f"http://{endpoint.address}:{endpoint.port}{endpoint.path}", json.dumps(CALL).encode(), HEADERS)
    deadline = time.monotonic() + h.LIMIT
    while True:
        try:
            with urlopen(request, timeout=h.LIMIT) as response:
                return json.load(response)["result"]["content"][0]["text"]
        except URLError:
            if time.monotonic() > deadline:
                raise
            time.sleep(0.2)


async def main():
    seen = []

    async def on_change(_id, _namespace, _name, server):
        if seen or server.backendEndpoints:
            seen.append(server)

    ai = await NacosAIService.create_ai_service(ClientConfigBuilder().server_address(h.ADDR).username(h.USER).password(h.PASSWORD).build())
    await ai.subscribe_mcp_server(SubscribeMcpServerParam(mcp_name=h.NAME, subscribe_callback=on_change))
    while True:
        await asyncio.sleep(0.2)
        if seen:
            print(await asyncio.to_thread(call, seen[-1].backendEndpoints[0]), flush=True)


asyncio.run(main())
