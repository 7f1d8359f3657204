"""Provides result reporting, and helpers for operations that the SDK does not support."""

import json
import os
import sys
import time
import traceback
import urllib.error
import urllib.parse
import urllib.request

from wait import PATIENCE, within

SERVER = os.environ["NACOS_SERVER"]


class Report:
    """Prints one line per check."""

    def __init__(self):
        self.failed = False

    def check(self, name, work):
        """Runs work, which returns optional details for the report, and raises on failure."""
        result, detail = "ok", ""
        try:
            detail = work()
        except Exception as e:  # pylint: disable=broad-except
            self.failed = True
            result, detail = "fail", f"{type(e).__name__}: {e}"
            traceback.print_exc()
        detail = (detail or "").replace("\n", " ").replace("\t", " ")
        print("@check", name, result, detail, sep="\t", flush=True)
        return result == "ok"

    @staticmethod
    def ask(what):
        """Requests an action on the server from the test runner, and waits for it to complete."""
        print("@ask", what, sep="\t", flush=True)
        answer = sys.stdin.readline().strip()
        must(answer == "done", f"the runner answered {answer!r}")


def must(holds, message):
    if not holds:
        raise AssertionError(message)


def request(method, path, params=None, headers=None):
    """Sends a plain HTTP request, bypassing the SDK. Returns the status and body."""
    form = urllib.parse.urlencode(params or {})
    body = method in ("POST", "PUT")
    req = urllib.request.Request(
        f"http://{SERVER}/nacos{path}" + ("" if body else "?" + form),
        data=form.encode() if body else None,
        headers=headers or {},
        method=method,
    )
    try:
        with urllib.request.urlopen(req, timeout=PATIENCE) as resp:
            return resp.status, resp.read().decode()
    except urllib.error.HTTPError as e:
        return e.code, e.read().decode()


def client(namespace="", username=None, password=None):
    """Returns an SDK client with its own directories."""
    import nacos

    work = os.path.join(os.environ["SDK_WORK"], f"{os.getpid()}-{time.monotonic_ns()}")
    c = nacos.NacosClient(SERVER, namespace=namespace, username=username, password=password, logDir=work)
    c.set_options(default_timeout=within(3), snapshot_base=os.path.join(work, "snapshot"), failover_base=os.path.join(work, "failover"))
    return c


def hosts(service, namespace=""):
    """Returns the instances from the server, bypassing the SDK."""
    status, body = request("GET", "/v1/ns/instance/list", {"serviceName": service, "namespaceId": namespace})
    must(status == 200, f"list: {status} {body}")
    return json.loads(body)["hosts"]
