"""Drives nacos-cli, using the official npm package."""

import json
import os
import subprocess
from pathlib import Path

import harness as h

PACKAGE = Path(os.environ["OUT"], "node_modules/@nacos-group/cli")
HOST, PORT = h.ADDR.split(":")


def cli(*args, stdin=""):
    # Without --host, nacos-cli would contact a public server.
    command = ["node", PACKAGE / "bin/cli.js", *args, "--host", HOST, "--port", PORT, "-u", h.USER, "-p", h.PASSWORD]
    return subprocess.run(command, input=stdin, stdout=subprocess.PIPE, text=True, cwd=h.WORK)


def published(content):
    data_id = h.unique()
    h.equal(cli("config-set", data_id, h.GROUP, stdin=content).returncode, 0)
    return data_id


def get():
    content = "a=1&b=北京"
    data_id = published(content)
    h.becomes(lambda: content in cli("config-get", data_id, h.GROUP).stdout.splitlines(), True)


def listing():
    start = published("listed")[:24]  # the table truncates long names
    h.becomes(lambda: start in cli("config-list", "--data-id", h.NAME + "*", "--group", h.GROUP).stdout, True)


h.say("version", json.loads((PACKAGE / "package.json").read_text())["version"])
h.serve({"config-set and config-get": get, "config-list": listing})
