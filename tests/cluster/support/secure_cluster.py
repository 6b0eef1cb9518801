"""Clusters with a cluster secret and TLS, and the files that they need."""

import http.client
import pathlib
import secrets
import ssl
import subprocess
import time

from torc_cluster import PATIENCE, ROOT, Cluster, Node, Raw, free_port_base, parse_info

MAKE_CERTIFICATES = ROOT / "tests" / "cluster" / "support" / "make_certificates.sh"


def write_secrets(path, *lines):
    """Replaces the file in one step, and returns its path."""
    draft = path.with_suffix(".draft")
    draft.touch(0o600)
    draft.write_text("".join(line + "\n" for line in lines))
    return draft.replace(path)


class Keys:
    """A folder with an authority, certificates for nodes and for a client, and a cluster secret."""

    def __init__(self, folder: pathlib.Path) -> None:
        subprocess.run([MAKE_CERTIFICATES, folder], check=True, capture_output=True)
        self.folder = folder
        self.ca = folder / "ca.crt"
        self.secret = write_secrets(folder / "secret", secrets.token_hex(32))

    def pair(self, name):
        return self.folder / f"{name}.crt", self.folder / f"{name}.key"

    def issue(self, name, days):
        """A certificate for the host `name` alone; with negative days it has expired."""
        certificate, key = self.pair(name)
        key.write_bytes(self.pair("client")[1].read_bytes())
        subprocess.run(["openssl", "x509", "-new", "-subj", f"/CN={name}", "-key", key, "-out", certificate],
                       check=True)
        subprocess.run(["openssl", "x509", "-in", certificate, "-days", str(days), "-CA", self.ca, "-CAkey",
                        self.folder / "ca.key", "-out", certificate], check=True)
        return certificate, key

    def issue_for(self, name, start_s, end_s, issuer="ca", authority=False):
        """A certificate for 127.0.0.1 with the chain below the root. The times count from now."""
        start, end = (time.strftime("%Y%m%d%H%M%SZ", time.gmtime(time.time() + s)) for s in (start_s, end_s))
        (self.folder / "index").write_text("")
        (self.folder / "ca.cnf").write_text(
            "[ca]\ndefault_ca=own\n[own]\ndatabase=index\nnew_certs_dir=.\nrand_serial=yes\nserial=serial\n"
            "default_md=sha256\npolicy=names\nx509_extensions=extensions\n[names]\nCN=supplied\n"
            f"[extensions]\nsubjectAltName=IP:127.0.0.1,DNS:{name}.example\n"
            f"basicConstraints=critical,CA:{str(authority).upper()}\n")
        for words in (f"req -new -newkey ec -pkeyopt ec_paramgen_curve:P-256 -noenc -keyout {name}.key "
                      f"-subj /CN={name} -out request",
                      f"ca -batch -notext -config ca.cnf -cert {issuer}.crt -keyfile {issuer}.key "
                      f"-in request -startdate {start} -enddate {end} -out {name}.crt"):
            subprocess.run(["openssl", *words.split()], cwd=self.folder, check=True, capture_output=True)
        if issuer != "ca":
            with self.pair(name)[0].open("ab") as chain:
                chain.write(self.pair(issuer)[0].read_bytes())
        return self.pair(name)

    def options(self, name="node"):
        certificate, key = self.pair(name)
        return ["--tls-cert", certificate, "--tls-key", key, "--tls-ca", self.ca]

    def context(self, pair=None, version=None):
        """For a client that trusts this authority, and presents the certificate of `pair`."""
        context = ssl.create_default_context(cafile=self.ca)
        if pair:
            context.load_cert_chain(*pair)
        if version:
            context.minimum_version = context.maximum_version = version
        return context


def connect(port, context, session=None, limit=10.0):
    """A Raw connection; with TLS unless the context is None."""
    raw = Raw(port, limit)
    if context:
        raw.socket = context.wrap_socket(raw.socket, server_hostname="127.0.0.1", session=session)
    return raw


def http_get(node, path, context, headers=None):
    """(status, body); by HTTPS unless the context is None."""
    address = {"host": "127.0.0.1", "port": node.http_port, "timeout": 10 * PATIENCE}
    client = (http.client.HTTPSConnection(**address, context=context) if context
              else http.client.HTTPConnection(**address))
    try:
        client.request("GET", path, headers=headers or {})
        response = client.getresponse()
        return response.status, response.read()
    finally:
        client.close()


def security(node):
    """INFO security, with numbers as numbers."""
    return {name: int(value) if value.isdigit() else value
            for name, value in parse_info(node.ask("INFO", "security")).items()}


class TlsNode(Node):
    """`raw` and `ask` use TLS with the client's certificate."""

    def __init__(self, cluster, index, port, arguments):
        self.tls_port = free_port_base(1) if cluster.plain else port
        self.tls_direct_port = self.tls_port + 1000
        super().__init__(cluster, index, port,
                         ["--port", port if cluster.plain else 0, "--tls-port", self.tls_port, *arguments])

    def raw(self, direct=False, limit=10.0):
        raw = connect(self.tls_direct_port if direct else self.tls_port, self.cluster.context, limit=limit)
        if self.cluster.password:
            assert raw.command("AUTH", self.cluster.password) == b"OK"
        return raw


class TlsCluster(Cluster):
    """Nodes with TLS ports; with `plain`, beside the plain ones."""

    node_class = TlsNode

    def __init__(self, keys, count, arguments=(), plain=False, room=None, password=None):
        login = ["--requirepass", password] if password else []
        super().__init__(count, [*keys.options(), *login, *arguments], room)
        self.keys = keys
        self.plain = plain
        self.password = password
        self.context = keys.context(keys.pair("client"))
