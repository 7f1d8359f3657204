"""Replays the HTTP requests of higress-group/higress-standalone: compose/scripts/init.sh and its API server."""

from hashlib import md5

import harness as h
from go_search import search
from wire import login, send


def install():
    send("GET", "/v1/console/health/readiness").ok()
    call, namespace = login("/v1/auth/login"), h.unique()

    def exists():  # the script uses grep
        return f'"namespace":"{namespace}"' in call("GET", "/v1/console/namespaces").text

    assert not exists()
    call("POST", "/v1/console/namespaces", {"customNamespaceId": namespace, "namespaceName": namespace}).ok()
    h.becomes(exists, True)
    h.equal(call("GET", "/v2/cs/config", namespaceId=namespace, dataId="secrets.__names__", group=h.GROUP).status, 404)
    return call, namespace


def store():
    call, namespace = install()

    def write(content, over=None):
        form = {"tenant": namespace, "group": "higress-system", "dataId": "ingresses.shop", "content": content}
        headers = over and {"casMd5": md5(over.encode()).hexdigest()}
        return send("POST", "/v1/cs/configs", {"accessToken": call.token}, form, headers) == (200, "true")

    h.equal([write("v: 1"), write("v: 2", over="v: 1"), write("v: 3", over="v: 1")], [True, True, False])
    for group in ("higress-system", ""):  # the API server lists one Kubernetes namespace, and watches all namespaces
        h.becomes(lambda: search(call, tenant=namespace, dataId="ingresses.*", group=group), {"ingresses.shop": "v: 2"})


h.say("version", "source of 2026-08-14 (9b83988)")
h.serve({"installation": install, "compare-and-set and search": store})
