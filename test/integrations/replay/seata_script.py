"""Replays the requests of apache/incubator-seata, script/config-center/nacos/nacos-config.sh."""

import harness as h
from wire import CREDENTIALS, login, send

KEY = {"dataId": "store.db.url", "group": "SEATA_GROUP", "tenant": ""}


def upload():
    content = f"jdbc:mysql://127.0.0.1:3306/{h.unique()}?useUnicode=true&rewriteBatchedStatements=true"
    # The script sends a JSON content type but no body. All parameters, including the password, are in the query.
    answer = send("POST", "/v1/cs/configs", {**KEY, "content": content, **CREDENTIALS}, headers={"content-type": "application/json;charset=UTF-8"})
    h.equal(answer.text, "true")
    call = login()
    h.becomes(lambda: call("GET", "/v1/cs/configs", **KEY).text, content)


h.say("version", "source of 2024-10-24 (0b9d7c9a49)")
h.serve({"upload": upload})
