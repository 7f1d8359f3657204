"""A FastAPI application with fastapi-nacos-extension."""

import uvicorn
from fastapi import FastAPI
from fastapi_nacos_extension import FastAPINacos

import harness as h
import web

app = FastAPI()
nacos = FastAPINacos(app, web.SETTINGS)


@app.get("/")
async def page():
    return {"peers": await nacos.list_instances(app, h.PEER), "config": await nacos.get_config(app, h.NAME)}


h.versions("fastapi-nacos-extension", "FastAPI", "nacos-sdk-python")
web.drive(lambda: uvicorn.run(app, port=h.PORT, access_log=False))
