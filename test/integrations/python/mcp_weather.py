"""mcp_weather.py PORT [VERSION] runs an MCP server that registers itself as NAME through nacos-mcp-wrapper-python."""

import sys

from nacos_mcp_wrapper.server.nacos_mcp import NacosMCP
from nacos_mcp_wrapper.server.nacos_settings import NacosSettings

import harness as h

port = int(sys.argv[1])
version = sys.argv[2] if len(sys.argv) > 2 else "1.0.0"
settings = NacosSettings(SERVER_ADDR=h.ADDR, USERNAME=h.USER, PASSWORD=h.PASSWORD, SERVICE_IP="127.0.0.1")
server = NacosMCP(h.NAME, version=version, instructions="Weather forecasts", nacos_settings=settings,
                  port=port, stateless_http=True, json_response=True)


@server.tool()
def forecast(city: str) -> str:
    """Returns the forecast for a city."""
    return f"Sunny in {city}, from port {port}"


h.versions("nacos-mcp-wrapper-python", "nacos-sdk-python")
server.run("streamable-http")
