"""Replays the requests of alibaba/higress, registry/nacos/watcher.go, which uses nacos-sdk-go 1.0.8."""

import gzip
import itertools
import json
import socket

import harness as h
from wire import login, typed

CLIENT, PAGE = "Nacos-Go-Client:v1.0.1", 50
call = login(headers={"Client-Version": CLIENT, "User-Agent": CLIENT, "Request-Module": "Naming"})
udp = socket.socket(type=socket.SOCK_DGRAM)
udp.bind(("127.0.0.1", h.PORT))


def ports(service):
    typed(service, cacheMillis=int, lastRefTime=int, checksum=str, clusters=str)
    h.equal(service["name"], f"{h.GROUP}@@{h.PEER}")  # the SDK's cache key
    return [typed(i, port=int, ip=str, weight=(int, float), metadata=dict, healthy=bool)["port"] for i in service["hosts"]]


def subscribe(service):
    return call("GET", "/v1/ns/instance/list", namespaceId="", serviceName=f"{h.GROUP}@@{service}", app="", clusters="",
                udpPort=h.PORT, healthyOnly="false", clientIP="127.0.0.1").json()


def receive():
    packet, sender = udp.recvfrom(4024)  # the SDK's buffer size
    push = json.loads(gzip.decompress(packet) if packet.startswith(b"\x1f\x8b") else packet)
    assert push["type"] in ("dom", "service"), push
    udp.sendto(json.dumps({"type": "push-ack", "lastRefTime": str(push["lastRefTime"]), "data": ""}).encode(), sender)
    service = json.loads(push["data"])
    pushed[service["name"]] = service["hosts"]
    if service["name"].endswith(h.PEER):
        h.instances(ports(service))


def register(group, service):
    call("POST", "/v1/ns/instance", groupName=group, serviceName=service, ip="127.0.0.1", port=h.PORT).ok()


def pushes():
    service = h.unique()
    subscribe(service)
    register(h.GROUP, service)
    h.becomes(lambda: len(pushed.get(f"{h.GROUP}@@{service}", [])), 1)
    call("DELETE", "/v1/ns/instance", serviceName=service, ip="127.0.0.1", port=h.PORT).ok()
    h.becomes(lambda: pushed[f"{h.GROUP}@@{service}"], [])


def services():
    for number in itertools.count(1):
        page = call("GET", "/v1/ns/service/list", namespaceId="", groupName=h.NAME, pageNo=number, pageSize=PAGE).json()["doms"]
        yield from page
        if len(page) < PAGE:
            return


def pages():
    """Checks a list of exactly one full page, because Higress stops paging only at a shorter page."""
    names = [f"service-{n:02}" for n in range(PAGE)]
    for name in names:
        register(h.NAME, name)
    h.becomes(lambda: sorted(itertools.islice(services(), PAGE + 1)), names)


pushed = {}
h.say("version", "source of 2026-04-30 (4e0d6914)")
h.say("watching", h.GROUP, h.PEER)
h.every(0, receive)
h.every(10, lambda: h.instances(ports(subscribe(h.PEER))))
h.serve({"UDP push": pushes, "service list in pages": pages})
