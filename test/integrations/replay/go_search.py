"""Replays SearchConfig from nacos-sdk-go 2.x, with the paging that Higress uses."""

import itertools

from wire import typed

PAGE = 50


def search(call, **query):
    """Returns the content of all matching configs, keyed by data ID."""
    found = {}
    for number in itertools.count(1):
        page = call("GET", "/v1/cs/configs", search="blur", pageNo=number, pageSize=PAGE, **query).json()
        for item in typed(page, totalCount=int, pageNumber=int, pagesAvailable=int)["pageItems"]:
            found[item["dataId"]] = typed(item, id=(int, str), group=str, md5=str, tenant=str)["content"]
        if page["pageNumber"] >= page["pagesAvailable"]:
            return found
