"""`pytest -n N` runs N tests at a time.

The workers are forked after the collection, which takes seconds; those of pytest-xdist would each
repeat it. So a value that a module computes when it is imported is the same in all workers.
The variables of the environment are those of xdist, because the tests of releases read them too.
"""

import collections
import contextlib
import os
import signal
import sys
import traceback
import warnings
from multiprocessing.connection import Pipe, wait

import pytest


def pytest_addoption(parser):
    # addoption() keeps lowercase letters for pytest itself.
    parser.getgroup("general")._addoption("-n", dest="workers", type=int, default=0,
                                          help="the number of tests that run at a time")


class Results:
    """A worker's plugin, which gathers what the running test reports."""

    def __init__(self, config):
        self.config, self.reports, self.warnings = config, [], []

    def pytest_runtest_logreport(self, report):
        self.reports.append(
            self.config.hook.pytest_report_to_serializable(config=self.config, report=report))

    def pytest_warning_recorded(self, warning_message):
        said = warning_message
        self.warnings.append(
            warnings.WarningMessage(str(said.message), said.category, said.filename, said.lineno))

    def take(self):
        taken = self.reports, self.warnings
        self.reports, self.warnings = [], []
        return taken


def interrupt_once(*_):
    """Ctrl-C reaches a worker twice: from the terminal, and from its parent."""
    signal.signal(signal.SIGINT, lambda *_: None)
    raise KeyboardInterrupt


def become_worker(config, number):
    """Gives this process its own name, temporary folder and captured output."""
    signal.signal(signal.SIGINT, interrupt_once)
    os.environ.update(PYTEST_XDIST_WORKER=f"gw{number}",
                      PYTEST_XDIST_WORKER_COUNT=str(config.option.workers))
    folders = config._tmp_path_factory
    folders._basetemp = folders.mktemp(f"gw{number}-")
    capture = config.pluginmanager.getplugin("capturemanager")
    capture.stop_global_capturing()
    with open(os.devnull, "r+") as nothing:
        os.dup2(nothing.fileno(), 0)
        os.dup2(nothing.fileno(), 1)
    capture.start_global_capturing()
    capture.suspend_global_capture()


def work(session, index, parent):
    """Runs that test, and those that the parent names. It must know the next test in advance,
    because fixtures that both use are kept."""
    session.config.pluginmanager.register(results := Results(session.config))
    results.take()  # a new plugin is told the earlier warnings
    try:
        while index is not None:
            following = parent.recv()
            session.config.hook.pytest_runtest_protocol(
                item=session.items[index],
                nextitem=None if following is None else session.items[following])
            parent.send(results.take())
            index = following
    except (KeyboardInterrupt, EOFError, ConnectionError):
        session._setupstate.teardown_exact(None)


class Worker:
    """The parent's view of one. `tests` has the indexes of its running test and its next one."""

    def __init__(self, session, number, index, others):
        self.number, self.tests = number, [index]
        self.pipe, parent = Pipe()
        sys.stdout.flush()
        self.pid = os.fork()
        if self.pid == 0:
            try:
                for worker in self, *others:
                    worker.pipe.close()
                become_worker(session.config, number)
                work(session, index, parent)
            except BaseException:
                traceback.print_exc()
            finally:
                os._exit(0)
        parent.close()

    def fileno(self):
        return self.pipe.fileno()

    def give_next(self, waiting):
        following = waiting.popleft() if waiting else None
        self.tests += [] if following is None else [following]
        with contextlib.suppress(ConnectionError):  # the next read tells of its death
            self.pipe.send(following)

    def join(self):
        self.pipe.close()
        return os.waitstatus_to_exitcode(os.waitpid(self.pid, 0)[1])


def publish(item, reports, warned=()):
    for report in reports:
        item.ihook.pytest_runtest_logreport(report=report)
    for message in warned:
        item.ihook.pytest_warning_recorded.call_historic(kwargs=dict(
            warning_message=message, when="runtest", nodeid=item.nodeid, location=None))
    item.ihook.pytest_runtest_logfinish(nodeid=item.nodeid, location=item.location)


def hear(session, worker, waiting):
    """Reports the test that the worker has ended. If it has died, that test has failed."""
    config, item = session.config, session.items[worker.tests.pop(0)]
    try:
        reports, warned = worker.pipe.recv()
    except (EOFError, ConnectionError):
        waiting.extendleft(worker.tests)
        worker.tests.clear()
        publish(item, [pytest.TestReport(item.nodeid, item.location, {}, "failed",
                                         f"its worker ended with status {worker.join()}", "call")])
        return
    publish(item, [config.hook.pytest_report_from_serializable(config=config, data=report)
                   for report in reports], warned)
    if session.shouldfail or session.shouldstop:
        waiting.clear()
    if worker.tests:
        worker.give_next(waiting)
    else:
        worker.join()


def pytest_runtestloop(session):
    option = session.config.option
    if not option.workers or option.collectonly or (
            session.testsfailed and not option.continue_on_collection_errors):
        return None  # pytest's own loop
    session.config._tmp_path_factory.getbasetemp()  # the workers share it
    waiting, workers = collections.deque(range(len(session.items))), []
    try:
        while waiting or workers:
            free = sorted(set(range(option.workers)) - {worker.number for worker in workers})
            known = len(workers)
            for number in free[:len(waiting)]:
                workers.append(Worker(session, number, waiting.popleft(), workers))
            for worker in workers[known:]:
                worker.give_next(waiting)
            for worker in wait(workers):
                hear(session, worker, waiting)
            workers = [worker for worker in workers if not worker.pipe.closed]
    finally:
        running = [worker for worker in workers if not worker.pipe.closed]
        for worker in running:
            os.kill(worker.pid, signal.SIGINT)
        for worker in running:
            worker.join()
    return True
