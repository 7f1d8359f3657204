import asyncio
import subprocess
from urllib.parse import urlsplit

import pytest
from v2 import nacos


@pytest.fixture
def pharos():
    command = ["pharos", "dev", "--port=0", "--exit-with-parent", "--configs=configs"]
    with subprocess.Popen(command, stdout=subprocess.PIPE, text=True) as server:
        url = server.stdout.readline()
        assert url, "pharos dev failed"
        yield urlsplit(url).netloc
        server.terminate()


def test_greeting(pharos, tmp_path):
    async def read():
        settings = nacos.ClientConfigBuilder().server_address(pharos).cache_dir(str(tmp_path)).build()
        configs = await nacos.NacosConfigService.create_config_service(settings)
        content = await configs.get_config(nacos.ConfigParam(data_id="orders.properties", group="DEFAULT_GROUP"))
        await configs.shutdown()
        return content

    assert asyncio.run(read()) == "greeting=hello\n"
