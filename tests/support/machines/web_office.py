"""A daemon whose query `price` goes to a web server."""

import json
import tempfile

import pytest
from journal_host import JournalHost
from net import wait_until

CUT = "the program's answer was cut off\n"


class WebOffice(JournalHost):
    def __init__(self, net, path):
        super().__init__(net, queries__price=f"unix:{path}")
        self.path = path

    def price(self, text="tea"):
        """Asks the query, and returns the member's object."""
        done = self.run("query", "price", text, "--json", "--wait", "60")
        member = json.loads(done.stdout)
        assert (done.returncode == 0) == (member["result"] == "ok"), done.stderr
        return member


@pytest.fixture
def office(net):
    with tempfile.TemporaryDirectory(dir="/tmp") as short:  # a socket's path has at most 107 bytes
        net.start_seeds(1)
        host = WebOffice(net, f"{short}/price.sock").up()
        wait_until(net.known, what="the seed lists it")
        yield host
