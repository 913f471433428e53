"""Helpers for the tests of reserved names."""

import noise
from machine_helpers import machine, verdicts
from net import wait_until

STRANGER = "A" * 43 + "="
CONFIRM = ["--confirm", "--wait=60"]
HANDLERS = {"queries__post/readings": "tee -a readings", "queries__price": "tee -a asked"}


def start_keyed_seed(net):
    net.set_up(1)
    net.set_key(noise.make_key())
    net.seed(0)


def new_office(net, folder="office"):
    return machine(net, folder, peer__name="office", **HANDLERS)


def line_of(host):
    done = host.run("to", "identity")
    assert done.returncode == 0, done.stdout
    return done.stdout.decode()


def reserve(host, text):
    draft = host.directory / "draft"
    draft.write_text(text)
    return draft.rename(host.directory / "reserved-names")


def post(shop, *words, **how):
    done = shop.run("post", "readings", "--machine=office", *words, **how)
    assert done.returncode == 0, done.stderr


def wait_trouble(shop, text):
    wait_until(lambda: text in shop.ask("to", "posts")[0]["trouble"], 60, text)


def ask_price(shop):
    return verdicts(shop.run("query", "price", "tea", "--machine=office", "--json", "--wait=60"))
