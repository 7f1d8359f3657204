"""Drives nacos-mcp-router over stdio, as an MCP host does. The router reads the NACOS_* variables itself."""

import itertools
import json
import os
import socket
import sys
from pathlib import Path
from subprocess import DEVNULL, PIPE, Popen

import harness as h

LOG = Path.home() / "logs/nacos_mcp_router/router.log"
ids = itertools.count(1)


def send(**message):
    print(json.dumps({"jsonrpc": "2.0", **message}), file=router.stdin, flush=True)


def call(method, **params):
    send(id=next(ids), method=method, params=params)
    return json.loads(router.stdout.readline())["result"]


def tool(name, **arguments):
    return call("tools/call", name=name, arguments=arguments)["content"][0]["text"]


def logged(text):
    return LOG.read_text().count(text)


def search():
    # Wait for a refresh, because the router keeps its cache when a request fails.
    def refreshes():
        return logged("from nacos, size: ") - logged("from nacos, size: 0")

    before = refreshes()
    h.becomes(lambda: refreshes() > before, True)
    h.becomes(lambda: f'"{h.NAME}"' in tool("search_mcp_server", task_description="forecast", key_words="weather"), True)


def add():
    """The router writes the tools of an added server back to the registry, and only logs the result."""
    updated = f"Update mcp tools, name: {h.NAME}, result: True"
    before = logged(updated)
    result = tool("add_mcp_server", mcp_server_name=h.NAME)
    assert "forecast" in result, result
    h.equal(logged(updated), before + 1)


def use():
    result = tool("use_tool", mcp_server_name=h.NAME, mcp_tool_name="forecast", params='{"city": "Hangzhou"}')
    assert "Sunny in Hangzhou" in result, result


def listening():
    with socket.socket() as probe:
        return probe.connect_ex(("127.0.0.1", h.PORT)) == 0


h.versions("nacos-mcp-router")
weather = Popen(["./run", "wrapper", "mcp_weather.py", str(h.PORT)], stdin=DEVNULL, stdout=sys.stderr)
h.becomes(listening, True)
# The proxy port is closed, which keeps the router from downloading a model for semantic search.
router = Popen([sys.executable, "-m", "nacos_mcp_router"], stdin=PIPE, stdout=PIPE, text=True,
               cwd=h.WORK, env={**os.environ, "UPDATE_INTERVAL": "10", "https_proxy": f"http://127.0.0.1:{h.PORT + 1}"})
call("initialize", protocolVersion="2024-11-05", capabilities={}, clientInfo={"name": h.NAME, "version": "1"})
send(method="notifications/initialized")
h.serve({"keyword search": search, "add a server and update its tools": add, "tool call": use})
