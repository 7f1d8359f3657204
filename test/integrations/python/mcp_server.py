"""Drives nacos-mcp-server over stdio, as an MCP host does, and calls each of its tools."""

import ast
import itertools
import json
import sys
from subprocess import PIPE, Popen
from urllib.parse import urlencode
from urllib.request import urlopen

import harness as h

ids = itertools.count(1)
PAGE = {"pageNo": 1, "pageSize": 100}


def post(path, **form):
    with urlopen(f"http://{h.ADDR}/nacos{path}", urlencode(form).encode(), h.LIMIT) as response:
        return response.read()


def send(**message):
    print(json.dumps({"jsonrpc": "2.0", **message}), file=server.stdin, flush=True)


def call(method, **params):
    send(id=next(ids), method=method, params=params)
    return json.loads(server.stdout.readline())["result"]


def expect(tool, want, **arguments):
    """Waits until a tool succeeds with a result that contains want, and returns the result."""
    result = None

    def attempt():
        nonlocal result
        text = call("tools/call", name=tool, arguments=arguments)["content"][0]["text"]
        if not text.startswith("{'code': 0,") or want not in text:
            return text
        result = ast.literal_eval(text)["data"]
        return "ok"

    h.becomes(attempt, "ok")
    called.add(tool)
    return result


def tools():
    name = h.unique()
    post("/v1/cs/configs", accessToken=token, dataId=name, group=h.GROUP, content="greeting=hello")
    post("/v1/ns/instance", accessToken=token, serviceName=name, ip="127.0.0.1", port=h.PORT, ephemeral="false")
    config = {"groupName": h.GROUP, "dataId": name}
    expect("list_namespaces", "public")
    expect("list_services", name, serviceNameParam=name, **PAGE)
    expect("get_service", name, serviceName=name)
    expect("list_service_instances", str(h.PORT), serviceName=name)
    expect("list_service_subscribers", "pageItems", serviceName=name, **PAGE)
    expect("list_configs", name, **config, **PAGE)
    expect("get_config", "greeting=hello", **config)
    history = expect("list_config_history", name, **config, **PAGE)
    expect("get_config_history", "greeting=hello", nid=history["pageItems"][0]["id"], **config)
    expect("list_config_listeners", "listenersStatus", **config)
    expect("list_listened_configs", "listenersStatus", ip="127.0.0.1")
    h.equal(called, {t["name"] for t in call("tools/list")["tools"]})


h.versions("nacos-mcp-server", "mcp")
called = set()
token = json.loads(post("/v1/auth/login", username=h.USER, password=h.PASSWORD))["accessToken"]
host, port = h.ADDR.split(":")
server = Popen([sys.executable, "-c", "from mcp_server_nacos import main; main()", "--host", host, "--port", port, "--access_token", token],
               stdin=PIPE, stdout=PIPE, text=True, cwd=h.WORK)
call("initialize", protocolVersion="2024-11-05", capabilities={}, clientInfo={"name": h.NAME, "version": "1"})
send(method="notifications/initialized")
h.serve({"all 11 tools": tools})
