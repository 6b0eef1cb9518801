"""The inputs of ordinary_inputs.py, sent to Valkey. This checks the replies in that table. Give this file
to pytest, with -s to see the counts.

TORC_VALKEY may name a valkey-server. Otherwise one is fetched.
"""

import collections
import os

import pytest

from input_tables import name_of
from ordinary_inputs import INPUTS
from ordinary_requests import POLICIES, WRONG, FullServer
from other_servers import server_program
from torc_cluster import running_server

# Valkey has no SSUBSCRIBE in MULTI, and the others only in cluster mode, which has no commands over slots.
REFUSED_BY_VALKEY = {"ssubscribe", "clusterscan", "cluster|countkeysinslot", "cluster|getkeysinslot",
                     "cluster|slot-stats"}


def differences(port, policy):
    """The commands with an error or another reply. Inputs that need a command which the server lacks are
    left out."""
    server = FullServer(port, policy)
    verbs = {name.split("|")[0].upper().encode() for name in server.table}
    known = [given for given in INPUTS if name_of(given, server.table) in server.table
             and all(subject.make[0][0] in verbs for subject in given.subjects)]
    outcomes = server.outcomes(known)
    wrong = [outcome for outcome in outcomes if outcome.verdict == WRONG]
    counts = collections.Counter(outcome.verdict for outcome in outcomes)
    print(f"\n{len(known)} of {len(INPUTS)} inputs: {dict(counts)}", *wrong, sep="\n")
    return {name_of(outcome.given, server.table) for outcome in wrong}


@pytest.mark.parametrize("policy", POLICIES)
def test_valkey(policy):
    with running_server(os.environ.get("TORC_VALKEY") or server_program("valkey", "9.1")) as port:
        assert differences(port, policy) <= REFUSED_BY_VALKEY
