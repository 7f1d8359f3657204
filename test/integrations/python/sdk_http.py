"""Drives the synchronous client of nacos-sdk-python."""

import nacos

import harness as h

h.versions("nacos-sdk-python")
h.announce()
client = nacos.NacosClient(h.ADDR, username=h.USER, password=h.PASSWORD)
client.set_options(snapshot_base=h.WORK + "/snapshot", failover_base=h.WORK + "/failover")
client.add_config_watcher(h.NAME, h.GROUP, lambda event: h.config(event["content"]))
client.add_naming_instance(h.NAME, "127.0.0.1", h.PORT, heartbeat_interval=5)
h.every(1, lambda: h.instances(i["port"] for i in client.list_naming_instance(h.PEER, healthy_only=True)["hosts"]))


def publish():
    data_id, content = h.unique(), "a=1&b=北京"
    assert client.publish_config(data_id, h.GROUP, content)
    h.becomes(lambda: client.get_config(data_id, h.GROUP, no_snapshot=True), content)
    assert client.remove_config(data_id, h.GROUP)
    h.becomes(lambda: client.get_config(data_id, h.GROUP, no_snapshot=True), None)


h.serve({"publish and remove": publish})
