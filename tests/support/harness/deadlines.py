"""Commands that run until their --wait is over."""

from net import ms


def run_into_deadline(run, had_time):
    """Calls run("--wait", DURATION), which must fail, and returns its CompletedProcess.

    The duration is short, to save time. It grows until had_time(process) says that the members
    that can answer have done so, which takes longer on a busy machine."""
    for milliseconds in 400, 2000, 10000:
        done = run("--wait", ms(milliseconds))
        assert done.returncode != 0, done.stderr
        if had_time(done):
            return done
    raise AssertionError(f"unexpected results: {done.stdout[:2000]} {done.stderr}")
