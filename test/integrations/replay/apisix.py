"""Replays the requests of apache/apisix, apisix/discovery/nacos, polling every 2 s instead of every 30 s."""

import random

import harness as h
from wire import CREDENTIALS, send

HEADERS = {"Accept": "application/json"}


def hosts(service):
    """Logs in again and queries one server, failing over to the next server if it is unreachable."""
    servers = h.ADDR.split(",")
    for addr in random.sample(servers, len(servers)):
        try:
            token = send("POST", "/v1/auth/login", CREDENTIALS, headers=HEADERS, addr=addr).json()["accessToken"]
            query = {"healthyOnly": "true", "serviceName": service, "accessToken": token, "namespaceId": "public", "groupName": h.GROUP}
            return send("GET", "/v1/ns/instance/list", query, headers=HEADERS, addr=addr).json()["hosts"]
        except OSError:
            continue
    raise ConnectionError("no server answers")


def upstream():
    h.becomes(lambda: [(i["ip"], i["metadata"]["gRPC_port"], i["weight"]) for i in hosts(h.PEER)], [("127.0.0.1", "9090", 1)] * 2)


h.say("version", "source of 2026-08-20 (f519a0f04)")
h.say("watching", h.GROUP, h.PEER, '{"gRPC_port":"9090"}')
h.every(2, lambda: h.instances(i["port"] for i in hosts(h.PEER)))
h.serve({"weight and gRPC port": upstream, "unknown service": lambda: h.equal(hosts(h.unique()), [])})
