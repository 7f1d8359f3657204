"""SearchConfig of nacos-sdk-go 2.x, paged as Higress does."""

import itertools

from wire import typed

PAGE = 50


def search(call, **query):
    """Returns the contents of all matching configs by data id."""
    found = {}
    for number in itertools.count(1):
        page = call("GET", "/v1/cs/configs", search="blur", pageNo=number, pageSize=PAGE, **query).json()
        for item in typed(page, totalCount=int, pageNumber=int, pagesAvailable=int)["pageItems"]:
            found[item["dataId"]] = typed(item, id=(int, str), group=str, md5=str, tenant=str)["content"]
        if page["pageNumber"] >= page["pagesAvailable"]:
            return found
