"""Shared code for the Flask and FastAPI drivers, whose extensions have the same settings."""

import json
import os
import threading
from urllib.request import ProxyHandler, build_opener

import harness as h

SETTINGS = {
    "NACOS_SERVER_ADDR": h.ADDR,
    "NACOS_USERNAME": h.USER,
    "NACOS_PASSWORD": h.PASSWORD,
    "NACOS_AUTO_REGISTER": True,
    "NACOS_SERVICE_NAME": h.NAME,
    "NACOS_SERVICE_IP": "127.0.0.1",
    "NACOS_SERVICE_PORT": h.PORT,
}

os.chdir(h.WORK)  # the SDK stores its snapshots in the working directory


def drive(run):
    """Runs the application, and reports the content of its page."""
    opener = build_opener(ProxyHandler({}))

    def visit():
        with opener.open(f"http://127.0.0.1:{h.PORT}/", timeout=h.LIMIT) as response:
            page = json.load(response)
        h.instances(i["port"] for i in page["peers"])
        h.config(page["config"])

    h.announce()
    threading.Thread(target=run, daemon=True).start()
    h.every(1, visit)
    h.serve()
