"""Drives the asynchronous client of nacos-sdk-python 2.x and 3.x."""

import asyncio
import threading

from v2 import nacos

import harness as h

loop = asyncio.new_event_loop()
threading.Thread(target=loop.run_forever, daemon=True).start()


def wait(call):
    return asyncio.run_coroutine_threadsafe(call, loop).result()


async def on_instances(instances):
    h.instances(i.port for i in instances)


async def on_config(_tenant, _group, _data_id, content):
    h.config(content)


def publish():
    key, content = {"data_id": h.unique(), "group": h.GROUP}, "a=1&b=北京"
    assert wait(configs.publish_config(nacos.ConfigParam(**key, content=content)))
    h.becomes(lambda: wait(configs.get_config(nacos.ConfigParam(**key))), content)
    assert wait(configs.remove_config(nacos.ConfigParam(**key)))
    h.becomes(lambda: wait(configs.get_config(nacos.ConfigParam(**key))), "")


def services():
    h.becomes(lambda: h.PEER in wait(naming.list_services(nacos.ListServiceParam(page_size=500))).services, True)


h.versions("nacos-sdk-python")
h.announce()
settings = nacos.ClientConfigBuilder().server_address(h.ADDR).username(h.USER).password(h.PASSWORD).build()
naming = wait(nacos.NacosNamingService.create_naming_service(settings))
configs = wait(nacos.NacosConfigService.create_config_service(settings))
assert wait(naming.register_instance(nacos.RegisterInstanceParam(service_name=h.NAME, ip="127.0.0.1", port=h.PORT)))
wait(naming.subscribe(nacos.SubscribeServiceParam(service_name=h.PEER, subscribe_callback=on_instances)))
wait(configs.add_listener(h.NAME, h.GROUP, on_config))
h.serve({"publish and remove": publish, "service list": services})
