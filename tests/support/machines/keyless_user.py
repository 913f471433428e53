"""A user who may query through the local daemon, but cannot read the network key."""

import contextlib
import os
import shutil
import tempfile
from pathlib import Path

from local_host import KEY
from machine_helpers import AS_NOBODY, NOBODY
from net import PEER


@contextlib.contextmanager
def user_without_the_key(net):
    """Sets up a keyed network. Yields run(host, option, ...) for a user of the daemons' group."""
    with tempfile.TemporaryDirectory(dir="/tmp") as home:
        os.chown(home, 0, NOBODY)
        Path(home).chmod(0o2750)
        net.set_up(1, control__directory=home, control__queries="group")
        net.set_key(KEY)
        program = shutil.copy(PEER, home)

        def run(host, *options, **how):
            config = shutil.copy(host.directory / "config.ini", home)
            return net.run(*AS_NOBODY, program, "-c", config, *options, **how)
        yield run
        assert not net.close()  # a daemon would recreate its sockets during the removal
