"""What the tests of users, logins and limits share."""

import base64
import http.client

import redis

from torc_cluster import PATIENCE, Cluster, Node

EVERYTHING = ("~*", "&*", "+@all")


def error(reply):
    assert isinstance(reply, redis.ResponseError), reply
    return str(reply)


def code(reply):
    return error(reply).split()[0]


def anonymous(node, direct=False):
    return Node.raw(node, direct)


def login(node, name, password="pw", direct=False):
    raw = anonymous(node, direct)
    assert raw.command("AUTH", name, password) == b"OK"
    return raw


def try_login(node, *credentials):
    with anonymous(node) as raw:
        return raw.attempt("AUTH", *credentials)


def set_user(node, name, *rules):
    assert node.ask("ACL", "SETUSER", name, *rules) == b"OK"


def add_user(node, name, *rules):
    set_user(node, name, "reset", "on", ">pw", *rules)


def forget_users(cluster):
    """Leaves a shared cluster as other tests expect it."""
    node = cluster[0]
    node.ask("ACL", "DELUSER", "nobody", *set(node.ask("ACL", "USERS")) - {b"default"})
    for kind, name, *_ in node.ask("TORC.LIMIT", "LIST"):
        node.ask("TORC.LIMIT", "DEL", kind, name)
    for each in cluster.nodes:
        each.ask("ACL", "LOG", "RESET")


def http_get(node, path, credentials=None, host=None):
    """The response, with its body in `text`."""
    connection = http.client.HTTPConnection(host or node.host, node.http_port, timeout=10 * PATIENCE)
    headers = {"Authorization": b"Basic " + base64.b64encode(credentials.encode())} if credentials else {}
    connection.request("GET", path, headers=headers)
    response = connection.getresponse()
    response.text = response.read().decode()
    connection.close()
    return response


class LockedNode(Node):
    """Its raw connections log in with the cluster's credentials."""

    def raw(self, direct=False, limit=10.0):
        raw = super().raw(direct, limit)
        if self.cluster.credentials:
            raw.attempt("AUTH", *self.cluster.credentials)
        return raw


class LockedCluster(Cluster):
    node_class = LockedNode

    def __init__(self, count, arguments, credentials, **options):
        super().__init__(count, arguments, **options)
        self.credentials = credentials
