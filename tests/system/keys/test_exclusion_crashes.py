"""A kill or a power loss during an exclusion. tests/soak has every call of every story.

Each rehearsal also checks the order of its syncs, renames and reports.
"""

import pytest
from exclusion_crashes import ExclusionRehearsal

pytestmark = pytest.mark.slow


def test_the_notice_of_an_interrupted_command_reaches_all(net):
    rehearsal = ExclusionRehearsal(net, "command")
    rename = rehearsal.renamed()["notice"]
    rehearsal.play("kill", rename)
    rehearsal.play("power", rename + 1)


def test_an_agent_reports_a_key_only_when_it_is_durable(net):
    rehearsal = ExclusionRehearsal(net, "shop")
    assert list(rehearsal.renamed()) == ["join", "key", "notice.next", "notice"]
    rehearsal.play("kill", rehearsal.renamed()["key"] + 1)


def test_an_agent_reports_its_machine_key_only_when_it_is_durable(net):
    rehearsal = ExclusionRehearsal(net, "enrollment")
    assert list(rehearsal.renamed())[:2] == ["machine-key", "machine-key.pub"]
