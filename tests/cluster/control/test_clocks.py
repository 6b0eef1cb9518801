"""A machine whose clock is wrong is named in its own log and metric: keys expire by that clock.
So do the keys of TLS tickets."""

import os
import ssl
import time

import pytest

from http_port import scrape
from secure_cluster import Keys, TlsCluster, connect, security
from torc_cluster import BUILD, wait_until

pytestmark = pytest.mark.failover

SHIFTED = BUILD / "tests" / "programs" / "libshifted-clock.so"
WRONG = "the clock of this machine is"


@pytest.mark.parametrize("ahead_ms, said", [(5000, "5.0 s ahead of"), (-5000, "5.0 s behind")])
def test_a_wrong_clock_is_logged_where_it_is(new_cluster, ahead_ms, said):
    cluster = new_cluster(3)
    node = cluster[1]
    assert node.terminate() == 0
    node.runner = ("env", f"LD_PRELOAD={SHIFTED}", f"TORC_TEST_CLOCK_MS={ahead_ms}")
    node.start()
    node.wait_for_log(WRONG, 20)
    line = next(line for line in node.log().splitlines() if WRONG in line)
    shown = float(line.split(WRONG)[1].split()[0])
    assert 4.5 < shown < 5.5 and said.split(" s ")[1] in line
    assert all(WRONG not in other.log() for other in (cluster[0], cluster[2]))
    offsets = [scrape(each).value("torc_clock_offset_seconds") for each in cluster.nodes]
    assert offsets == pytest.approx([0, ahead_ms / 1000, 0], abs=0.5)


def test_the_key_of_a_ticket_lasts_into_the_next_hour_only(tmp_path):
    keys, shift = Keys(tmp_path), tmp_path / "shift"
    shift.write_bytes(bytes(3601 - int(time.time()) % 3600))  # an hour has just begun
    contexts = [keys.context(None, version) for version in (ssl.TLSVersion.TLSv1_2, ssl.TLSVersion.TLSv1_3)]
    with TlsCluster(keys, 1) as cluster:
        node = cluster[0]
        node.kill()
        node.runner = ("env", f"LD_PRELOAD={SHIFTED}", f"TORC_TEST_CLOCK_FILE={shift}")
        node.start().wait_answers()

        def visit(sessions=(None, None)):
            """The new sessions, and whether the old ones were resumed."""
            seen = []
            for context, session in zip(contexts, sessions):
                with connect(node.tls_port, context, session) as raw:
                    assert raw.command("PING") == b"PONG"
                    seen.append((raw.socket.session, raw.socket.session_reused))
            return list(zip(*seen))

        def pass_an_hour():
            """A refused reload shows that the node has looked at the clock, and changes no key."""
            before = security(node)["failed_reloads"]
            os.truncate(shift, shift.stat().st_size + 3600)
            spoiled = tmp_path / "spoiled"
            spoiled.write_text("x" * (before + 1))
            spoiled.replace(keys.pair("node")[1])
            wait_until(lambda: security(node)["failed_reloads"] > before)

        first = visit()[0]
        pass_an_hour()
        second = visit()[0]
        assert visit(first)[1] == (True, True)
        pass_an_hour()
        assert (visit(first)[1], visit(second)[1]) == ((False, False), (True, True))
