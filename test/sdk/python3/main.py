"""Builds a state under the rate limit, and expects version 2 of every service and config after a restart."""

import asyncio
import os
import sys
import threading
import time

from v2 import nacos

sys.path.append(os.path.join(os.path.dirname(__file__), "..", "python"))
from report import SERVER, Report, must
from wait import PATIENCE

GROUP = "SDK_GROUP"
outdated = set()


async def follow(services, configs, peer, data_id):
    async def on_instances(instances):
        if any(x.port == 2 for x in instances):
            outdated.discard(peer)

    async def on_config(_tenant, _group, _data_id, content):
        if content == "2":
            outdated.discard(data_id)

    outdated.update([peer, data_id])
    await services.subscribe(nacos.SubscribeServiceParam(service_name=peer, subscribe_callback=on_instances))
    must(await configs.get_config(nacos.ConfigParam(data_id=data_id, group=GROUP)) == "1", f"{data_id} is missing")
    await configs.add_listener(data_id, GROUP, on_config)


async def build_state():
    work = os.environ["SDK_WORK"]
    settings = nacos.ClientConfigBuilder().server_address(SERVER).log_dir(work).cache_dir(work).build()
    services = await nacos.NacosNamingService.create_naming_service(settings)
    configs = await nacos.NacosConfigService.create_config_service(settings)
    for i in range(int(os.environ["STATE_SIZE"])):
        await services.register_instance(nacos.RegisterInstanceParam(service_name=f"own-{i}", ip="127.0.0.1", port=80))
        await follow(services, configs, f"peer-{i}", f"config-{i}")


def restart():
    report.ask("restart and change")
    end = time.monotonic() + PATIENCE
    while outdated and time.monotonic() < end:
        time.sleep(0.1)
    must(not outdated, f"outdated: {outdated}")


loop, report = asyncio.new_event_loop(), Report()
threading.Thread(target=loop.run_forever, daemon=True).start()
report.check("start", asyncio.run_coroutine_threadsafe(build_state(), loop).result)
report.check("complete after restart", restart)
os._exit(int(report.failed))  # the SDK's threads would keep the process alive
