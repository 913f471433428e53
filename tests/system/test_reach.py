"""What a daemon accepts as proof that it has contact with other machines."""

import pytest
from deploy_lifeline import Site, firewall


@pytest.mark.hosts
@pytest.mark.slow
def test_a_seed_on_the_same_host_proves_no_outbound_connection(net):
    with Site(net, 1) as site:
        alpha, _, relayed = site.machines
        relayed.down()  # the local seed would relay a connection to it
        assert site.probe(alpha)["outbound"]
        site.load(alpha, firewall("output"))
        answer = site.probe(alpha)
        assert (answer["seed"], answer["outbound"]) == (True, False)
