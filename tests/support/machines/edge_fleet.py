"""A network with a key on loopback: seeds, full members and edges.

    fleet = EdgeFleet(net)
    alpha, shop = fleet.server("alpha"), fleet.edge("shop1", peer__tags="role=shop")
    fleet.settle()
    link = fleet.link_as("shop2", alpha)

Machines are ValueHosts with `name` and `address`. Each has a key file of its own, `key` in its
directory. The seeds and the scripted client have the network key.
"""

import ipaddress

import client
import noise
from net import wait_until
from relayed import start_seeds
from value_host import ValueHost


def edge_address(name):
    host = ipaddress.IPv6Address((b"\xfe\xbf" + noise.edge_id(name)).ljust(16, b"\0"))
    return client.join_address(str(host), 1)


def listed(seed):
    """Unlike Net.listed, this includes edges."""
    members = client.request(seed, "Get Peer List", after=0)["members"]
    return {address for address, _, state, _ in members if state == "listed"}


class EdgeFleet:
    def __init__(self, net, seeds=1, **settings):
        """The settings apply to all processes, and are written like seed__period="1s"."""
        self.net, self.seeds = net, start_seeds(net, seeds, **settings)
        self.key = client.membership.key
        self.servers, self.edges = [], []

    def _machine(self, name, key_line, settings):
        host = ValueHost(self.net, name=name, peer__name=name, **settings)
        host.configure(host.key_file("key", key_line))
        host.name = name
        return host

    def server(self, name="alpha", up=True, **settings):
        """Adds a full member. With `up`, starts it and waits until its table is complete."""
        host = self._machine(name, self.key, settings)
        host.address = host.listen
        self.servers.append(host)
        if up:
            host.up().wait_status(values_complete=1)
            wait_until(lambda: host.address in self.net.known(), what=f"a seed lists {name}")
        return host

    def edge(self, name="shop1", up=True, **settings):
        """Adds an edge, with the key of its invitation. With `up`, starts it."""
        host = self._machine(name, self.edge_key(name).line, settings)
        host.address = edge_address(name)
        self.edges.append(host)
        return host.up() if up else host

    def settle(self, *hosts):
        """Waits until these machines, or all, have a complete table that lists all machines.
        Also waits until the seeds list the edges, which can be later than their links."""
        everyone = self.servers + self.edges
        for host in hosts or everyone:
            host.wait_status(values_complete=1, machines=len(everyone))
        for seed in self.net.seeds:
            wait_until(lambda seed=seed: {edge.address for edge in self.edges} <= listed(seed))

    def edge_key(self, name):
        return noise.EdgeKey(self.key, name)

    def dial_as(self, name, address):
        """Returns a connection to a seed or full member, under the key of that edge."""
        return client.Conn(address, key=self.edge_key(name))

    def fake_edge(self, name):
        """Returns a FakePeer with the key and address of that edge. It can dial, but has no line
        at a seed through which it could be dialed."""
        fake = self.net.fake()
        fake.key, fake.address = self.edge_key(name), edge_address(name)
        return fake

    def link_as(self, name, server):
        """Returns the link of a fake edge with that server. Only a daemon can be an edge. A
        server that has just started answers `busy`."""
        def accepted_link():
            link, reply = fake.ask_link(server.listen, **client.VALUE_OFFERS)
            if reply["verdict"] == "accepted":
                return link
            link.close()  # or it would count against the edge's limit
        fake = self.fake_edge(name)
        return wait_until(accepted_link)
