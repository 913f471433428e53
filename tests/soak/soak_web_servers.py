"""Real web servers answer queries: scripts/soak.sh web-servers. Each answers with a length, then
in chunks, and then dies in the middle of either kind."""

import re
import socket
from concurrent.futures import ThreadPoolExecutor
from pathlib import Path

import pytest
from api_host import examples, start_nginx
from net import wait_until
from web_office import CUT, office  # noqa: F401

WHOLE = "tea,250 cake,400"
APPS = """
import os

def headers(mood):
    return [("Content-Length", "16")] if b"length" in mood else []

def wsgi(environ, start_response):
    mood = environ["wsgi.input"].read()
    start_response("200 OK", headers(mood))
    yield b"tea,250 "
    if b"dies" in mood:
        os._exit(0)
    if b"raises" in mood:
        raise RuntimeError
    yield b"cake,400"

async def asgi(scope, receive, send):
    mood = (await receive())["body"]
    await send({"type": "http.response.start", "status": 200,
                "headers": [(a.encode(), b.encode()) for a, b in headers(mood)]})
    await send({"type": "http.response.body", "body": b"tea,250 ", "more_body": True})
    if b"dies" in mood:
        os._exit(0)
    if b"raises" in mood:
        raise RuntimeError
    await send({"type": "http.response.body", "body": b"cake,400"})
"""
NODE = """
require("http").createServer(async (request, response) => {
  const mood = await require("stream/consumers").text(request);
  if (mood.includes("length")) response.setHeader("Content-Length", 16);
  response.write("tea,250 ", () => {
    if (mood.includes("dies")) process.exit(0);
    if (mood.includes("raises")) response.destroy();
    else response.end("cake,400");
  });
}).listen(process.argv[1]);
"""
UVICORN = ["uvicorn", "apps:asgi", "--lifespan", "off", "--uds", "{}", "--http"]
SERVERS = {"gunicorn": ["gunicorn", "apps:wsgi", "--graceful-timeout=1", "--bind", "unix:{}"],
           "uvicorn-h11": [*UVICORN, "h11"], "uvicorn-httptools": [*UVICORN, "httptools"],
           "node": ["node", "-e", NODE, "{}"]}
KINDS = pytest.mark.parametrize("kind", ["length", "chunks"])


def serve(net, command, path):
    def listens():
        with socket.socket(socket.AF_UNIX) as probe:
            return probe.connect_ex(path) == 0
    (net.directory / "apps.py").write_text(APPS)
    server = net.start([word.replace("{}", path) for word in command], "server", expect=None)
    wait_until(listens, 60)
    return server


def outcome(member):
    return member["result"], member["data"], member.get("stderr")


@KINDS
@pytest.mark.parametrize("name", SERVERS)
def test_whole_answers_are_ok_and_cut_ones_are_not(net, office, name, kind):  # noqa: F811
    server = serve(net, SERVERS[name], office.path)
    assert outcome(office.price(kind)) == ("ok", WHOLE, None)
    for fault in "raises", "dies":
        assert outcome(office.price(f"{kind} {fault}")) == ("failed", "", CUT)
    server.ends()


@KINDS
@pytest.mark.parametrize("version", ["1.1", "1.0"])
def test_a_program_dies_behind_nginx(net, office, version, kind):  # noqa: F811
    server = serve(net, SERVERS["gunicorn"], f"{office.path}2")
    nginx = start_nginx(net, f"""listen unix:{office.path}; location / {{ proxy_buffering off;
        proxy_pass http://unix:{office.path}2; proxy_http_version {version}; }}""")
    assert outcome(office.price(kind)) == ("ok", WHOLE, None)
    undetectable = (version, kind) == ("1.0", "chunks")  # nginx itself completes the answer
    assert outcome(office.price(f"{kind} dies")) == (
        ("ok", "tea,250 ", None) if undetectable else ("failed", "", CUT))
    nginx.ends()
    server.ends()


@KINDS
def test_nginx_dies(net, office, kind):  # noqa: F811
    """The filter for server-side includes drops the length."""
    nginx = start_nginx(net, f"""listen unix:{office.path}; ssi_types *;
        ssi {'on' if kind == 'chunks' else 'off'};
        location / {{ if ($content_length = 4) {{ set $limit_rate 200; }}
                      return 200 {'x' * 4000}; }}""")

    def written():
        return int(re.search(r"wchar: (\d+)", Path(f"/proc/{nginx.pid}/io").read_text())[1])
    assert outcome(office.price()) == ("ok", "x" * 4000, None)
    with ThreadPoolExecutor(1) as pool:
        before, asking = written(), pool.submit(office.price, "slow")
        wait_until(lambda: written() > before + 300)
        nginx.kill()
        assert outcome(asking.result()) == ("failed", "", CUT)


def test_the_documented_server(net, office):  # noqa: F811
    page = (Path(__file__).parents[2] / "docs/queries.md").read_text()
    command = re.search(r"-- (gunicorn .*)", page)[1].replace("/run/app/price.sock", "{}")
    (net.directory / "price.py").write_text(examples("python", "queries")[0])
    server = serve(net, command.split(), office.path)
    assert Path(office.path).stat().st_mode & 0o666 == 0o666
    assert outcome(office.price()) == ("ok", "tea costs 250 cents", None)
    server.ends()
