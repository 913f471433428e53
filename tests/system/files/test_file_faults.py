"""A short run of the faults in soak_files.py."""

import pytest
from file_faults import run_trial


@pytest.mark.slow
@pytest.mark.hosts
def test_uploads_under_faults(net, figures):
    figures(run_trial(net, 16, default_seed=1, spare=16))
