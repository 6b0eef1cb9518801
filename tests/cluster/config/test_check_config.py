"""torc-node --check-config gives the verdict of a start, and changes nothing."""

import pytest

from persisted import data_files, ok
from secure_cluster import Keys
from torc_cluster import free_port_base, run_node

GOOD = "A node can start with these options and files.\n"


@pytest.fixture(scope="module")
def certificates(tmp_path_factory):
    keys = Keys(tmp_path_factory.mktemp("keys"))
    keys.issue("expired", days=-1)
    return keys


def files(folder):
    return {path: path.stat().st_mtime_ns for path in [folder, *folder.rglob("*")]}


def check(*options):
    return run_node("--threads", 1, "--clients-max", 10, *options, "--check-config")


def test_a_check_before_the_first_start_creates_nothing(certificates, tmp_path):
    state = tmp_path / "new" / "state"
    assert check("--state-dir", state, "--flash-dir", state / "flash", "--flash-size", "8mb",
                 "--unixsocket", tmp_path / "socket", "--secret-file", certificates.secret,
                 "--tls-port", 7443, *certificates.options()) == (0, GOOD)
    assert not list(tmp_path.iterdir())


def test_a_check_of_a_node_changes_none_of_its_files(new_cluster, tmp_path):
    node = new_cluster(1, ["--persist", "always", "--threads", 1])[0]
    options = ["--port", node.port, "--state-dir", node.state_dir]
    ok(node, "SET", "key", "value")
    assert check(*options) == (0, GOOD)
    for wrong, reason in [(["--cluster-name", "other"], "this node wants 'other'"),
                          (["--flash-dir", tmp_path, "--flash-size", "8mb"], "has persist always"),
                          (["--state-dir", tmp_path, "--data-dir", node.state_dir / "data"], "another node")]:
        code, output = check(*options, *wrong)
        assert code == 1 and reason in output
    assert ok(node, "GET", "key") == b"value"
    assert node.terminate() == 0

    # A start would delete these two files.
    last = data_files(node)[-1]
    last.with_name(f"{int(last.stem) + 1:08}.data").touch()
    (node.state_dir / "saved-users.acl").write_text("# of an earlier file\n")
    (tmp_path / "users").write_text("user ann on nopass\n")
    before = files(node.state_dir)
    assert check(*options, "--aclfile", tmp_path / "users") == (0, GOOD)
    assert files(node.state_dir) == before


@pytest.mark.parametrize("words, reason", [
    ("--memory much", "is not a size"),
    ("--aclfile {dir}/text", "{dir}/text"),
    ("--requirepass-file {dir}/absent", "cannot read"),
    ("--secret-file {dir}/text", "--secret-file"),
    ("--tls-port {tls} --tls-cert {keys}/node.crt --tls-key {keys}/client.key", "--tls-key"),
    ("--tls-port {tls} --tls-cert {keys}/expired.crt --tls-key {keys}/expired.key", "has expired"),
    ("--state-dir {dir}/text/state", "Not a directory"),
    ("--state-dir {dir}/node.state", "node.state is damaged"),
    ("--state-dir {dir}/settings.state", "settings.state is damaged"),
    ("--state-dir {dir}/manifest", "the list of the data files"),
    ("--flash-dir {dir}/absent/flash --flash-size 8mb", "(--flash-dir): No such file"),
    ("--flash-dir {dir}/flash --flash-size 16000gb", "MiB free"),
])
def test_a_check_refuses_what_a_start_refuses(certificates, tmp_path, words, reason):
    (tmp_path / "text").write_text("nonsense\n")
    for name in ("node.state", "settings.state", "manifest"):
        (tmp_path / name).mkdir()
        (tmp_path / name / name).write_text("nonsense\n")
    port = free_port_base(2)
    options = ["--port", port, "--state-dir", tmp_path / "state",
               *words.format(dir=tmp_path, keys=certificates.folder, tls=port + 1).split()]
    checked, started = check(*options), run_node(*options)
    assert checked[0] == started[0] != 0
    for _, output in (checked, started):
        assert reason.format(dir=tmp_path) in output and GOOD not in output


def test_a_check_shows_warnings_at_any_log_level(certificates, tmp_path):
    certificates.issue("elsewhere", days=1)
    code, output = check("--state-dir", tmp_path, "--log-level", "error", "--tls-port", 7443,
                         "--persist", "always", "--data-dir", tmp_path / "absent" / "data",
                         *certificates.options("elsewhere"))
    assert code == 0
    for warning in ("is not valid for 127.0.0.1", "(--data-dir): No such file"):
        assert warning in output


@pytest.mark.parametrize("words, reason", [(["--check-config=torc.conf"], "takes no value"),
                                           (["--check-config", "torc.conf"], "write --config torc.conf"),
                                           (["--zone", "--check-config"], "--zone needs a value")])
def test_a_mistyped_check_starts_no_node(tmp_path, words, reason):
    code, output = run_node("--port", free_port_base(1), "--state-dir", tmp_path, *words)
    assert code == 2 and reason in output
