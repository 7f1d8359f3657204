"""Resolves services with Python's standard library."""

import socket


def addresses(name: str) -> list[str]:
    return sorted({info[4][0] for info in socket.getaddrinfo(name, 80)})


print(addresses("orders.nacos"), len(addresses("large.nacos")))
