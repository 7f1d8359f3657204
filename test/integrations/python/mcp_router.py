"""Drives nacos-mcp-router over stdio, as an MCP host does. The router reads the NACOS_* variables itself."""

import itertools
import json
import os
import sys
from pathlib import Path
from subprocess import PIPE, Popen

import harness as h

LOG = Path.home() / "logs/nacos_mcp_router/router.log"
ids = itertools.count(1)


def send(**message):
    print(json.dumps({"jsonrpc": "2.0", **message}), file=router.stdin, flush=True)


def call(method, **params):
    send(id=next(ids), method=method, params=params)
    return json.loads(router.stdout.readline())["result"]


def tools():
    h.equal({t["name"] for t in call("tools/list")["tools"]}, {"search_mcp_server", "add_mcp_server", "use_tool"})


def refusals():
    return sum("/ai/mcp/list" in line and "not supported" in line for line in LOG.read_text().splitlines())


def refused():
    before = refusals()
    h.becomes(lambda: refusals() > before, True)


h.versions("nacos-mcp-router")
router = Popen([sys.executable, "-m", "nacos_mcp_router"], stdin=PIPE, stdout=PIPE, text=True,
               cwd=h.WORK, env={**os.environ, "UPDATE_INTERVAL": "10"})
call("initialize", protocolVersion="2024-11-05", capabilities={}, clientInfo={"name": h.NAME, "version": "1"})
send(method="notifications/initialized")
h.serve({"lists its own tools": tools, 'logs "not supported"': refused})
