"""The commands for folders, while a daemon is still an earlier release."""

import pytest
from net import wait_until
from releases import only
from value_host import ValueHost, single


@pytest.mark.slow
@only("0.7.0", "0.11.0")
def test_an_upload_is_refused_and_files_work_as_before(net, released):
    net.start_seeds(1)
    host = ValueHost(net).up(program=str(released / "bin" / "peer"))
    (host.directory / "site").mkdir()
    (host.directory / "site/a").write_text("a")
    host.fails(69, "too old for folders", "upload", "--mirror", "site", "media")
    host.succeeds("upload", "site/a")
    assert host.succeeds("files").stdout.endswith(b"100%\n")
    host.succeeds("delete", "file~a")
    assert host.rows("file~>") == []


@pytest.mark.slow
@only("0.11.0")
def test_an_old_member_does_not_confirm_a_folder_that_is_written_as_a_file(net, released):
    host = single(net)
    old = ValueHost(net, name="old").up(program=str(released / "bin" / "peer"))
    wait_until(lambda: old.listen in net.known())
    (host.directory / "site").mkdir()
    (host.directory / "site/a").write_text("a")
    host.succeeds("upload", "--mirror", "site", "media")
    export = host.succeeds("values", "--json", "file~>").stdout
    index = host.succeeds("get", "file~media").stdout
    for words, data in (["put", "--json"], export), (["upload", "-", "media"], index):
        done = host.run(*words, "--confirm", input=data)
        assert done.returncode == 1 and b"unsupported" in done.stdout + done.stderr, done
