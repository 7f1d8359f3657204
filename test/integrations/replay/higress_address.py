"""Replays the request of alibaba/higress, registry/nacos/address."""

import harness as h
from wire import send


def addresses():
    listed = send("GET", "/serverlist", {"namespace": ""}, headers={"Request-Module": "Naming"}).ok().split()
    h.equal(set(listed), {"127.0.0.1"})  # Higress drops the whole list if one entry has a port


h.say("version", "source of 2026-04-30 (4e0d6914)")
h.serve({"bare addresses": addresses})
