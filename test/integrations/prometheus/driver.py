"""Checks that Prometheus discovers targets through http_sd, and scrapes the server's own metrics."""

import json
import subprocess
import time
from pathlib import Path
from urllib.parse import urlencode
from urllib.request import ProxyHandler, build_opener

import harness as h

opener = build_opener(ProxyHandler({}))
DISCOVERY = {"all": "", "service": f"/namespaceId/public/service/{h.PEER}"}


def job(name):
    return {
        "job_name": name,
        "http_sd_configs": [{
            "url": f"http://{h.ADDR}/nacos/prometheus{DISCOVERY[name]}",
            "refresh_interval": "2s",
            "basic_auth": {"username": h.USER, "password": h.PASSWORD},
        }],
        # Do not scrape the instances of other products.
        "relabel_configs": [{"source_labels": ["scraped_by"], "regex": h.NAME, "action": "keep"}],
    }


def api(path, **query):
    with opener.open(f"http://127.0.0.1:{h.PORT}/api/v1/{path}?{urlencode(query)}", timeout=h.LIMIT) as response:
        return json.load(response)["data"]


def labels(pool):
    return [t["labels"] for t in api("targets", state="active")["activeTargets"] if t["scrapePool"] == pool]


def metadata():
    h.becomes(lambda: [t.get("app_zone") for t in labels("all")], ["a", "a"])


def metrics():
    fresh = f'timestamp(up{{job="pharos"}}) > {time.time()} and up == 1 and on(job) {{__name__=~"pharos_.+"}}'
    h.becomes(lambda: len(api("query", query=fresh)["result"]), 1)


own = {"job_name": "pharos", "scrape_interval": "3s", "metrics_path": "/nacos/actuator/prometheus", "static_configs": [{"targets": [h.ADDR]}]}
Path(h.WORK, "prometheus.yml").write_text(json.dumps({"scrape_configs": [own, *map(job, DISCOVERY)]}))
release = subprocess.check_output(["prometheus", "--version"], stderr=subprocess.STDOUT, text=True).split()[2]
h.say("version", release.partition("+")[0])
h.say("watching", h.GROUP, h.PEER, json.dumps({"scraped_by": h.NAME, "app.zone": "a"}))
prometheus = subprocess.Popen(
    ["prometheus", "--config.file=prometheus.yml", "--storage.tsdb.path=data", f"--web.listen-address=127.0.0.1:{h.PORT}"], cwd=h.WORK)
h.every(1, lambda: h.instances(int(t["instance"].split(":")[1]) for t in labels("service")))
h.serve({"metadata as labels": metadata, "scrapes the server": metrics})
prometheus.terminate()
