"""Replays the request that nacos-group/nacos-k8s, operator/pkg/service/nacos, sends to each pod without credentials."""

import harness as h
from wire import send, typed

PODS = h.ADDR.split(",")


def views():
    """Returns the member list that each running pod reports."""
    found = {}
    for pod in PODS:
        try:
            found[pod] = send("GET", "/v1/ns/operator/servers", addr=pod).json()["servers"]
        except ConnectionRefusedError:
            continue
    assert found, "no pod answers"
    return found


def leader(member):
    typed(member, ip=str, port=int, failAccessCnt=int)
    info = typed(member["extendInfo"], lastRefreshTime=int, raftPort=str, version=str)
    group = info.get("raftMetaData", {}).get("metaDataMap", {}).get("naming_persistent_service", {})
    return typed(group, leader=str, raftGroupMember=list, term=int).get("leader", "")


def members():
    running = views()
    for pod in running:
        h.becomes(lambda: sorted((m["address"], m["state"] == "UP") for m in views()[pod]), sorted((p, p in running) for p in PODS))


def one_leader():
    def leaders():
        return {leader(m) for view in views().values() for m in view if m["state"] == "UP"}

    h.becomes(lambda: len(leaders()), 1)
    assert len(PODS) == 1 or leaders() != {""}, "no member names a leader"


h.say("version", "source of 2026-04-01 (6fe83e3)")
h.serve({"members and their states": members, "one leader": one_leader})
