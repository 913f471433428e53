"""A seed without notices closes a hello under a pass, and goes on serving members."""

import noise
import pytest
from passes import call, notice, save
from releases import OLD, before


@before("0.7.0")
def test_an_old_seed_closes_the_hello(net, releases):
    net.set_up(1)
    net.set_key(key := noise.make_key())
    save(net, notice(1, noise.pass_of(key)))
    seed = releases.seed(OLD, 0)
    with pytest.raises(ConnectionError):
        call(seed.address, noise.pass_of(key))
    net.wait_answer(seed)
