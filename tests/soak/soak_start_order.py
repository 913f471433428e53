"""Every start order with every absence of the daemon: `scripts/soak.sh clients`."""

from itertools import permutations

import pytest
from net import SLOW
from start_order import GROUPS

pytestmark = [pytest.mark.hosts, pytest.mark.slow]
SETTLE_SECONDS = 5


@pytest.mark.parametrize("away", [60, 13, 1])
@pytest.mark.parametrize("end", ["ends", "kill"])
@pytest.mark.parametrize("order", permutations(GROUPS), ids="-".join)
def test_the_host_is_one_member_with_each_message_once_in_5_s(site, order, end, away, figures):
    first = site.start_in_order(order, pause=1)
    again = site.interrupt_daemon(away, end)
    site.check_each_message_once()
    figures(f"{first:.1f} s after the start, {again:.1f} s after the return: "
            f"{' '.join(order)}; {end}, away {away} s, {len(site.sent)} messages")
    assert max(first, again) <= SETTLE_SECONDS * SLOW
