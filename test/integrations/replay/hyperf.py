"""Replays the requests of hyperf/hyperf: src/nacos, src/service-governance-nacos and src/config-nacos.

The argument is Hyperf's "version" setting. With versions 2 and 3, Hyperf uses different paths, but still expects
unwrapped v1 responses for everything except the instance list.
"""

import json
import sys

import harness as h
from wire import Session, send

MODE = sys.argv[1]
LOGIN, NAMING = {
    "1": ("/v1/auth/users/login", "/v1/ns"),
    "2": ("/v2/auth/user/login", "/v2/ns"),
    "3": ("/v3/auth/user/login", "/v3/admin/ns"),
}[MODE]
GROUP, HEADERS = "api", {"User-Agent": "GuzzleHttp/7"}
METADATA = '{"protocol":"jsonrpc-http"}'


def naming(method, path, service, **query):
    return call(method, NAMING + path, groupName=GROUP, namespaceId="public", serviceName=service, **query)


def discover():
    body = naming("GET", "/instance/list", h.PEER).json()
    data = body.get("data", body)
    h.instances(i["port"] for i in (data if isinstance(data, list) else data["hosts"]) if i["ip"] and i["healthy"])


class Provider:
    def __init__(self, service, port=h.PORT):
        self.service, self.address, self.light = service, {"ip": "127.0.0.1", "port": port}, False

    def instance(self, method, path="", **query):
        return naming(method, "/instance" + path, self.service, **self.address, **query)

    def registered(self):
        """Hyperf distinguishes a missing service from a failure by status and body, and does not start after a
        failure.
        """
        answer = naming("GET", "/service", self.service)
        if answer.status == 404 or answer.status in (400, 500) and answer.text.find("not found") > 0:
            return False
        answer.ok()
        answer = self.instance("GET")
        if answer.status == 404 or answer.status == 500 and ("no ips found" in answer.text or "no matched ip" in answer.text):
            return False
        answer.ok()
        return True

    def register(self, ephemeral="true"):
        h.equal(self.instance("POST", metadata=METADATA, ephemeral=ephemeral), (200, "ok"))

    def beat(self):
        full = json.dumps({**self.address, "serviceName": f"{GROUP}@@{self.service}"})
        result = self.instance("PUT", "/beat", beat="" if self.light else full).json()
        self.light = result.get("lightBeatEnabled", False)
        if result["code"] == 20404:
            self.instance("POST", metadata=METADATA)


def absence():
    h.equal([p.registered() for p in (Provider(h.unique()), Provider(h.NAME, h.PORT + 1), Provider(h.NAME))], [False, False, True])


def persistent():
    provider = Provider(h.unique())
    h.equal(naming("POST", "/service", provider.service, metadata=METADATA, protectThreshold=0), (200, "ok"))
    assert not provider.registered()
    provider.register(ephemeral="false")
    h.becomes(provider.registered, True)


def forgotten():
    provider = Provider(h.unique())
    provider.light = True
    provider.beat()
    h.becomes(provider.registered, True)


grant = send("POST", LOGIN, {"username": h.USER}, {"password": h.PASSWORD}, HEADERS).json()
assert grant["tokenTtl"] > 60  # otherwise Hyperf would log in for every request
call = Session(grant["accessToken"], HEADERS)
h.say("version", "source of 2026-08-17 (eee2d614e)")
h.say("watching", GROUP, h.PEER)
h.every(1, discover)
if MODE == "1":
    own = Provider(h.NAME)
    assert not own.registered()
    own.register()
    h.say("registered", GROUP, h.NAME)
    h.every(5, own.beat)
    h.say("listening", h.GROUP, h.NAME)
    h.every(1, lambda: h.config(call("GET", "/v1/cs/configs", dataId=h.NAME, group=h.GROUP).ok()))
    h.serve({"error texts": absence, "persistent instance": persistent, "heartbeat of an unknown instance": forgotten})
else:
    h.serve()
