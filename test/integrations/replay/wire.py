"""A minimal HTTP client for the replays. It opens a connection for each request, and does not retry."""

import json
from contextlib import closing
from http.client import HTTPConnection
from typing import NamedTuple
from urllib.parse import quote, urlencode

import harness as h

CREDENTIALS = {"username": h.USER, "password": h.PASSWORD}


class Answer(NamedTuple):
    status: int
    text: str

    def ok(self):
        assert self.status == 200, self
        return self.text

    def json(self):
        return json.loads(self.ok())


def send(method, path, query=None, form=None, headers=None, addr=h.ADDR):
    headers = dict(headers or {})
    if query:
        path += "?" + urlencode(query, quote_via=quote)
    if form:
        headers["Content-Type"] = "application/x-www-form-urlencoded"
    with closing(HTTPConnection(addr, timeout=h.LIMIT)) as connection:
        connection.request(method, "/nacos" + path, form and urlencode(form), headers)
        response = connection.getresponse()
        return Answer(response.status, response.read().decode())


class Session:
    """Sends a login token in the query string of each request."""

    def __init__(self, token, headers=None):
        self.token, self.headers = token, headers

    def __call__(self, method, path, form=None, **query):
        return send(method, path, {**query, "accessToken": self.token}, form, self.headers)


def login(path="/v1/auth/users/login", headers=None):
    return Session(send("POST", path, form=CREDENTIALS).json()["accessToken"], headers)


def typed(value, **types):
    """Fails if a field has the wrong type, as Go's encoding/json does. Missing fields are allowed."""
    for name, kind in types.items():
        assert value.get(name) is None or isinstance(value[name], kind), f"{name} is {value[name]!r}"
    return value
