"""The manual's recipes for backups and shippers lose nothing that was collected.

The blocks run in the test's folder, which stands for the root. test_examples.py follows a backup
through real daemons, and scripts/systemd.sh deploys the job."""

import configparser
import contextlib
import gzip
import os
import re
import shutil
import sqlite3
import subprocess
import tarfile
import textwrap
import time
from pathlib import Path

import pytest

from api_host import examples
from bulks import post_lines
from examples import unwrapped
from net import SLOW, wait_until
from posting_shop import PostingShop
from sinks import RECIPES, rejected, web_server

DOCS = Path(__file__).parents[3] / "docs"
DAY = 86400
LOGROTATE = shutil.which("logrotate", path=f"{os.environ['PATH']}:/usr/sbin")
with_sqlite = pytest.mark.skipif(not shutil.which("sqlite3"), reason="needs sqlite3")


def blocks(page, heading):
    """The indented blocks of that section, without prompts."""
    text = unwrapped((DOCS / f"{page}.md").read_text(encoding="utf-8"))
    section = re.split(r"(?m)^#+ ", text.partition(f"# {heading}\n")[2])[0]
    return [re.sub("(?m)^# ", "", textwrap.dedent(block))
            for block in re.findall(r"(?m)(?:^    .*\n)+", section)]


def write(path, text="", age=0):
    path.parent.mkdir(parents=True, exist_ok=True)
    path.write_text(text)
    os.utime(path, (time.time() - age,) * 2)


def stand_in(root, program, script):
    write(root / "bin" / program, f"#!/bin/sh\n{script}\n")
    (root / "bin" / program).chmod(0o755)


def run(root, script):
    """Returns the exit status."""
    script = re.sub(r" /(?=(srv|var|root)/|[ ;])", f" {root}/", script)
    (root / "home").mkdir(exist_ok=True)
    return subprocess.run(["sh", "-c", script], cwd=root, timeout=120 * SLOW, check=False, env={
        "HOME": str(root / "home"), "PATH": f"{root}/bin:{os.environ['PATH']}"}).returncode


def back_up(root):
    """Runs the shop's job, which posts into the file `posted`."""
    stand_in(root, "seedpeer-peer", f'cp "$4" {root}/posted')
    return run(root, blocks("posts", "A nightly backup")[0])


@contextlib.contextmanager
def till(root, mode):
    (root / "srv/till").mkdir(parents=True)
    with contextlib.closing(sqlite3.connect(root / "srv/till/till.db")) as database:
        database.executescript(f"PRAGMA journal_mode = {mode}; CREATE TABLE sales AS SELECT 1")
        yield database


def posted_sales(root):
    (root / "copy").write_bytes(gzip.decompress((root / "posted").read_bytes()))
    with contextlib.closing(sqlite3.connect(root / "copy")) as copy:
        return [sale for sale, in copy.execute("SELECT * FROM sales")]


@with_sqlite
@pytest.mark.parametrize("mode", ["wal", "delete"])
def test_the_job_posts_the_committed_sales_of_an_open_till(tmp_path, mode):
    with till(tmp_path, mode) as database:
        database.executescript("INSERT INTO sales VALUES (2); BEGIN; INSERT INTO sales VALUES (3)")
        assert back_up(tmp_path) == 0
        database.commit()
    assert posted_sales(tmp_path) == [1, 2]
    assert not os.listdir(tmp_path / "home")


@with_sqlite
def test_the_job_waits_for_a_commit(tmp_path):
    """The stand-in for `sqlite3` holds the lock at first, as a till does while it commits."""
    real = shutil.which("sqlite3")
    stand_in(tmp_path, "sqlite3", f"""
        {real} srv/till/till.db 'BEGIN EXCLUSIVE' '.shell touch locked; sleep 0.3' \\
            'INSERT INTO sales VALUES (2)' COMMIT &
        until [ -e locked ]; do sleep 0.01; done
        exec {real} "$@" """)
    with till(tmp_path, "delete"):
        assert back_up(tmp_path) == 0
    assert posted_sales(tmp_path) == [1, 2]


@with_sqlite
def test_the_job_clears_the_leftovers_of_a_crash(tmp_path):
    write(tmp_path / f"home/backup-in-progress/till-{time.strftime('%F')}.db", "torn")
    with till(tmp_path, "wal"):
        assert back_up(tmp_path) == 0
    assert posted_sales(tmp_path) == [1]


@with_sqlite
def test_the_job_fails_without_its_database(tmp_path):
    (tmp_path / "srv/till").mkdir(parents=True)
    assert back_up(tmp_path) != 0
    assert not [*tmp_path.glob("posted"), *tmp_path.glob("srv/till/*"), *tmp_path.glob("home/*")]


def arrive(root, name, days_ago=0):
    write(root / "var/spool/seedpeer/backups" / name, name, days_ago * DAY)


def import_backups(root, a_month_later=False):
    """No call sets a ctime, so a month passes by making the test of the age true."""
    script = blocks("posts", "A nightly backup")[1]
    return run(root, script.replace("-ctime +30", "-true") if a_month_later else script)


def stored(root):
    return {file.read_text() for file in root.glob("home/shop-backups/*/*")}


def test_the_importer_keeps_a_month_and_the_newest_seven_of_each_shop(tmp_path):
    """The oldest has the first name, and the posts have waited for over a month."""
    names = [f"shop8/till {8 - n}.gz" for n in range(9)]
    for n, name in enumerate(names):
        arrive(tmp_path, name, 40 + n)
    arrive(tmp_path, "shop7/last.gz", 400)
    assert [import_backups(tmp_path), import_backups(tmp_path)] == [0, 0]
    assert stored(tmp_path) == {"shop7/last.gz", *names}
    assert import_backups(tmp_path, a_month_later=True) == 0
    assert stored(tmp_path) == {"shop7/last.gz", *names[:7]}


def test_torn_copies_on_a_full_disk_do_not_displace_the_last_backup(tmp_path):
    arrive(tmp_path, "shop7/last.gz", 1)
    stand_in(tmp_path, "cp", 'echo torn >"$3"; exit 1')
    assert [import_backups(tmp_path) for _ in range(8)] == [1] * 8
    (tmp_path / "bin/cp").unlink()
    assert [import_backups(tmp_path), import_backups(tmp_path, a_month_later=True)] == [0, 0]
    assert stored(tmp_path) == {"shop7/last.gz"}


def test_a_restore_brings_back_the_collected_posts_and_saves_newer_ones(tmp_path):
    readings, spool = "var/spool/seedpeer/readings.jsonl", tmp_path / "var/spool"
    for name in (readings, "var/spool/seedpeer.guarded", "var/spool/seedpeer/backups/shop7/till",
                 "etc/seedpeer/key", "etc/systemd/system/a.wants/seedpeer-a", "var/lib/seedpeer/a"):
        write(tmp_path / name, "old")
    (tmp_path / "root").mkdir()
    stand_in(tmp_path, "systemctl", "")
    collected = set(spool.rglob("*"))
    assert run(tmp_path, "set -e\n" + blocks("maintenance", "Making a backup")[0]) == 0
    shutil.rmtree(spool)
    write(tmp_path / readings, "newer")
    assert run(tmp_path, "set -e\n" + blocks("maintenance", "Restoring a backup")[0]) == 0
    assert set(spool.rglob("*")) == collected and (tmp_path / readings).read_text() == "old"
    with tarfile.open(*tmp_path.glob("root/replaced-*")) as replaced:
        assert replaced.extractfile(str(tmp_path / readings)[1:]).read() == b"newer"


def test_an_image_keeps_each_folder_of_a_backup_on_its_partition():
    commands, fstab = blocks("containers", "Read-only images")
    page = (DOCS / "maintenance.md").read_text(encoding="utf-8")
    folders = set(re.findall(r"(?m)^\| `(/[\w/-]+)`", page))
    assert "/var/spool/seedpeer" in folders <= {line.split()[1] for line in fstab.splitlines()}
    assert "d /var/spool/seedpeer 2770 seedpeer seedpeer" in commands  # a new mount is root's


@pytest.mark.root
@pytest.mark.skipif(not LOGROTATE, reason="needs logrotate")
def test_logrotate_rotates_a_file_in_a_folder_that_a_group_can_write(tmp_path):
    advice, = re.findall(r".*logrotate.*", (DOCS / "posts.md").read_text(encoding="utf-8"))
    options = "\n".join(re.findall(r"`(delaycompress|su .*?)`", advice))
    write(tmp_path / "spool/logs", "post\n")
    shutil.chown(tmp_path / "spool", group="daemon")
    (tmp_path / "spool").chmod(0o2770)
    write(tmp_path / "conf", f"{tmp_path}/spool/logs {{\nrotate 1\n{options}\n}}\n".replace(
        "su seedpeer seedpeer", "su root daemon"))
    subprocess.run([LOGROTATE, "-f", "-s", tmp_path / "state", tmp_path / "conf"], check=True)
    assert os.listdir(tmp_path / "spool") == ["logs.1"]


def test_a_metric_that_the_database_refuses_holds_up_no_later_one(net):
    page, shop = configparser.ConfigParser(), PostingShop(net)
    page.read_string(*examples("ini", "shippers"))
    with web_server() as database:
        handler = page["queries"]["post/metrics"].replace("/usr/share/seedpeer", str(RECIPES))
        shop.office.restart(**{
            "queries__post/log": handler.replace("http://127.0.0.1:8086", database.url),
            **{f"hooks__{key}": value for key, value in page["hooks"].items()}})
        assert post_lines(shop, b"refused!400\n")[0] == post_lines(shop, b"later\n")[0] == 200
        wait_until(lambda: b"later\n" in [body for *_, body in database.requests], 60)
    assert rejected(shop.office) == 1


@pytest.mark.parametrize("language, mark, setting", [
    ("toml", "outputs.http", '''field = "*"\n    old = "\\n"\n    new = '\\n\''''),
    ("yaml", "remote_write", "write_relabel_configs: [{target_label: shop, replacement: shop7}]"),
    ("text", "remoteWrite.url", "-remoteWrite.label=shop=shop7"),
    ("yaml", "metrics_endpoint", "retry_on_failure: {max_elapsed_time: 0}"),
])
def test_the_block_of_a_shipper_has_the_setting_without_which_it_loses_data(
        language, mark, setting):
    """Only a soak has Prometheus, and no test has the other tools."""
    block, = (text for text in examples(language, "shippers") if mark in text)
    assert setting in block
