"""ACL against redis-server. The commands come from COMMAND, so a new one is compared at once.

TORC_ACL_ROUNDS=1000 tries more random users.
"""

import os
import re
import shlex

import pytest

from differential import seeded
from torc_cluster import Raw, encode, pairs
from users import forget_users

ROUNDS = int(os.environ.get("TORC_ACL_ROUNDS", "25"))
NAME, ARITY, CATEGORIES, KEY_SPECS, SUBCOMMANDS = 0, 1, 6, 8, 9
WITH_OPTIONS = ["set K v get", "set K get", "set K v nx ex 5", "bitfield K get u8 0", "bitfield K set u8 0 1",
                "bitfield K get u8 0 incrby u8 0 1", "sort K store K", "sort K limit 0 1 store K store K",
                "georadius K 0 0 1 m store K", "georadiusbymember K m 1 m storedist K", "select 1",
                "eval s 0 K",
                "xread count 1 block 1 streams K K 0 0", "xreadgroup group g c streams K K 0 0"]


def comparable(reply):
    if isinstance(reply, list):
        return [comparable(each) for each in reply]
    text = reply.decode() if isinstance(reply, bytes) else f"{type(reply).__name__} {reply}"
    # Torc does not repeat what may be a password.
    return re.sub(r"modifier '[^-+~%&][^']*'", "modifier", text)


class Both:
    def __init__(self, ours, theirs):
        self.ours, self.theirs = ours, theirs

    def ask(self, *words):
        return self.ours.attempt(*words), self.theirs.attempt(*words)

    def differences(self, requests):
        for raw in (self.ours, self.theirs):
            raw.send(b"".join(encode(*words) for words in requests))
        replies = [(words, self.ours.reply(), self.theirs.reply()) for words in requests]
        return [each for each in replies if each[1] != each[2] and comparable(each[1]) != comparable(each[2])]

    def commands(self):
        """name -> our description and theirs, of the commands that both have."""
        ours, theirs = ({one[NAME].decode(): one for command in table
                         for one in [command, *command[SUBCOMMANDS]]}
                        for table in self.ask("COMMAND"))
        common = {name: (ours[name], theirs[name]) for name in sorted(ours.keys() & theirs.keys())}
        assert len(common) > 250
        return common


@pytest.fixture
def both(cluster, redis_server):
    with cluster[1].raw() as ours, Raw(redis_server) as theirs:
        yield Both(ours, theirs)
    forget_users(cluster)


def templates(commands):
    """A request for each command, in which every argument that may be a key or channel is K."""
    for name, (ours, theirs) in commands.items():
        if ours[SUBCOMMANDS] or name in ("xread", "xreadgroup", "migrate"):
            continue  # the first two are in WITH_OPTIONS; MIGRATE is always refused, and has no keys here
        words = name.split("|")
        optional = 2 if theirs[ARITY] < 0 and ours[ARITY] < 0 else 0
        words += ["K"] * (abs(theirs[ARITY]) - len(words) + optional)
        for spec in map(pairs, theirs[KEY_SPECS]):
            if pairs(spec[b"find_keys"])[b"type"] == b"keynum":
                words[pairs(spec[b"begin_search"])[b"spec"][1]] = "2"
        yield words
    yield from (line.split() for line in WITH_OPTIONS if line.split()[0] in commands)


def dry_runs(commands, choose):
    return [["ACL", "DRYRUN", "u", *(f"{choose(index)}:{index}" if word == "K" else word
                                     for index, word in enumerate(words))] for words in templates(commands)]


def test_every_command_has_the_categories_of_redis(both):
    commands = both.commands()
    ours, theirs = both.ask("ACL", "CAT")
    assert ours == [*theirs, b"json", b"bloom", b"search"]  # Redis 8 has these from its modules
    assert {name: (ours[CATEGORIES], theirs[CATEGORIES]) for name, (ours, theirs) in commands.items()
            if ours[CATEGORIES] != theirs[CATEGORIES]} == {}
    for category in both.theirs.command("ACL", "CAT"):
        ours, theirs = ({name.decode() for name in names} & commands.keys()
                        for names in both.ask("ACL", "CAT", category))
        assert ours == theirs, category


def test_every_argument_needs_the_permission_that_it_needs_in_redis(both):
    commands = both.commands()
    both.ask("ACL", "SETUSER", "u", "+@all", "~rw:*", "%R~r:*", "%W~w:*", "&rw:*")
    for place in range(1, 9):
        for kind in ("r", "w", "none"):
            assert both.differences(dry_runs(commands, lambda index: kind if index == place else "rw")) == []


def test_random_users_may_do_the_same(both, cluster):
    """Whichever node a user is made at."""
    commands = both.commands()
    categories = ["@all", *("@" + name.decode() for name in both.theirs.command("ACL", "CAT"))]
    containers = [name for name, (_, theirs) in commands.items() if theirs[SUBCOMMANDS]]
    kinds = [categories, categories, containers, list(commands)]
    patterns = ["a:*", "b:?", "[ab]:1", "*:2", "c:1"]
    rng, _ = seeded(lambda rng: rng)

    def permissions():
        rules = [rng.choice("++-") + rng.choice(rng.choice(kinds))
                 for _ in range(rng.randint(1, 10))]
        rules += [rng.choice(["~", "%R~", "%W~", "%RW~", "&"]) + rng.choice(patterns)
                  for _ in range(rng.randint(0, 6))]
        rules += rng.sample(["+select|1", "+get|a:1", "resetkeys", "resetchannels", "nocommands"], 1)
        rng.shuffle(rules)
        return rules + rng.choice([[], [], ["allkeys"], ["allchannels"], ["%R~*"]])

    for _ in range(ROUNDS):
        rules = permissions() + [f"({' '.join(permissions())})" for _ in range(rng.randint(0, 2))]
        words = ["ACL", "SETUSER", "u", "reset", *rules]
        assert rng.choice(cluster.nodes).ask(*words) == both.theirs.command(*words) == b"OK"
        assert both.differences(dry_runs(commands, lambda _: rng.choice("abc"))) == [], rules
        ours, theirs = map(pairs, both.ask("ACL", "GETUSER", "u"))
        assert (ours[b"keys"], ours[b"channels"]) == (theirs[b"keys"], theirs[b"channels"]), rules


CONVERSATION = """
acl whoami; acl users; acl cat x; acl cat a b; acl getuser x; acl deluser x; acl deluser x default
acl genpass 0; acl genpass 4097; acl genpass x; acl genpass 1 2; acl log x; acl log -1; acl log 1 2; acl x
acl setuser u >a <b; acl setuser u '#a'; acl setuser u !a; acl setuser u ~* ~a
acl setuser u &* &a; acl setuser u x; acl setuser u -select|1; acl setuser u +; acl setuser u '~a b'
acl setuser u +x; acl setuser u +@x; acl setuser u +config|x; acl setuser u +config|get|x
acl setuser u +get|; acl setuser u %~a; acl setuser u %X~a; acl setuser u %RR~a
acl setuser u (on); acl setuser u (+get ~a; acl setuser 'a b'; acl setuser u +torc.eval; acl users
auth x; auth default x; auth a b c; auth u p; acl setuser u ''; auth u p; acl setuser u >p >q; auth u p
acl setuser u on <q ~a* &a* +@all -echo ( +get ~s ); auth u q; hello 2 auth u q; auth u p; acl whoami
acl dryrun x get; acl dryrun u x; acl dryrun u get; acl dryrun u config; acl dryrun u config x
echo x; echo; get a; get b; get s; set s 1; mget a b; publish a m; publish b m; subscribe a b; psubscribe ab*
sort a by x*; sort a get x; sort_ro a limit 0 1 get x*; sort a by get; sort a store b; sort a store a2
multi; set a 1; set b 1; exec; get a; multi; set a 1; get s; exec; watch b
eval "return redis.call('get', 'b')" 0; eval "return redis.pcall('echo', 'b')" 0; eval "return 1" 1 b
eval "return redis.call('publish', 'b', 'm')" 0; eval "return redis.call('get', 'a')" 0
eval "return {redis.acl_check_cmd('get', 'a'), redis.acl_check_cmd('get', 'b'), #ARGV}" 0 x
multi; eval "return ARGV" 1 a x y; eval "return 1" 1; eval "return redis.call('get', 'b')" 1 a; exec
acl setuser u -exec; multi; exec; ping; acl setuser u off resetpass; get a; auth u p; acl whoami
client kill user x; reset; acl whoami; client kill user u; acl deluser u u x
config set requirepass p; ping; reset; ping; get; hello; hello 3; multi; auth q; auth p
config set requirepass ''; command getkeysandflags set a b; command getkeysandflags set a b get
command getkeys zinterstore a 2 b; command getkeysandflags zunion x a; command getkeys lmpop 0 a left
command getkeys zinterstore a 1 b; command getkeys eval x 2 a; command getkeys fcall f 0 a
client kill maxage x; client kill maxage -1; client kill maxage 0
"""


def test_a_conversation_has_the_same_replies(both):
    requests = [shlex.split(line) for line in re.split("[;\n]", CONVERSATION.strip())]
    assert [difference for words in requests for difference in both.differences([words])] == []
