"""This release and an earlier one take turns in the destination of a folder."""

import itertools
import os

import pytest
from folder_commands import CHUNK, DOWNLOAD, interrupt, publish, shown
from net import PEER
from releases import since
from value_host import single


@pytest.mark.slow
@since("0.12.0")
def test_each_completes_and_undoes_the_work_of_the_other(net, released):
    def switch(program, tree):
        publish(host, tree)
        assert net.run(*host.prefix, program, *DOWNLOAD, timeout=100).returncode == 0
        assert shown(host) == tree
        assert len(os.listdir(host.directory / "www/.seedpeer-mirror")) <= 2
        return (host.directory / "www/current/film").stat().st_ino
    host = single(net)
    for first, second in itertools.permutations([PEER, released / "bin/peer"]):
        for change in {}, {"a": b"later"}:
            tree = {"a": b"text", "film": os.urandom(3 * CHUNK)}
            publish(host, tree)
            interrupt(host, CHUNK, first)
            inode = switch(second, {**tree, **change})
            switch(second, {"film": b"wrong"})
            assert switch(first, {**tree, **change}) == inode
