"""A Flask application with flask-nacos."""

from flask import Flask
from flask_nacos import FlaskNacos

import harness as h
import web

app = Flask(__name__)
app.config.update(web.SETTINGS)
nacos = FlaskNacos(app)


@app.get("/")
def page():
    return {"peers": nacos.list_instances(h.PEER), "config": nacos.get_config(h.NAME)}


h.versions("flask-nacos", "Flask", "nacos-sdk-python")
web.drive(lambda: app.run(port=h.PORT))
