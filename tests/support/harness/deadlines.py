"""Deadlines that depend on progress, and commands that run until their --wait is over."""

from net import ms, wait_until


def wait_for_count(count, total):
    """Waits until count() reaches the total. The deadline counts time without progress."""
    while (done := count()) < total:
        wait_until(lambda: count() > done, what=f"progress toward {total}")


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


def run_briefly(run, is_expected):
    """Repeats run("--wait", DURATION) until is_expected(process), and returns that process.

    A short wait can end in a passing state, such as a repeated Register, or before a busy machine
    has answered. The command must therefore be safe to repeat. The duration doubles up to 3.2 s."""
    def attempt():
        attempts.append(run("--wait", ms(50 << min(len(attempts), 6))))
        return is_expected(attempts[-1])
    attempts = []
    try:
        wait_until(attempt, 30)
    except AssertionError as error:
        raise AssertionError(f"last attempt: {attempts[-1:]}") from error
    return attempts[-1]
