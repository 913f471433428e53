"""The commands for folders, while this machine's daemon is still an earlier release."""

import pytest
from releases import only
from value_host import ValueHost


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
