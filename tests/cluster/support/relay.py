"""A port in front of a server, at which a test watches and holds the requests of each connection."""

import contextlib
import socket
import socketserver
import threading

from torc_cluster import wait_until


class Relay(socketserver.ThreadingTCPServer):
    """A held request holds all later ones of its connection. It is delivered even if its client has gone."""

    daemon_threads = True
    request_queue_size = 128

    def __init__(self, target, host="127.0.0.1", port=0, delay_s=0.0):
        super().__init__((host, port), Connection)
        self.target, self.port, self.delay_s = target, self.server_address[1], delay_s
        self.arrived = []  # (connection, bytes)
        self.connections = []
        self.words = ()
        self.has_held = False  # since the last call of `hold`
        self.released = threading.Event()
        threading.Thread(target=self.serve_forever, args=(0.01,), daemon=True).start()

    def __exit__(self, *_):
        self.release()
        self.shutdown()
        self.server_close()

    def hold(self, *words):
        """From now on, holds what contains one of these words."""
        self.released, self.has_held = threading.Event(), False
        self.words = words

    def release(self):
        self.words = ()
        self.released.set()

    def count(self, word):
        return sum(data.count(word) for _, data in self.arrived)

    def is_answered(self):
        """True if each connection's last bytes were those of a reply."""
        return not any(connection.awaits_reply for connection in self.connections)

    def wait_for(self, word, count=1):
        wait_until(lambda: self.count(word) >= count, 30, f"{count} requests with {word}")


class Connection(socketserver.BaseRequestHandler):
    awaits_reply = False

    def handle(self):
        relay = self.server
        relay.connections.append(self)
        with contextlib.suppress(OSError), socket.create_connection(("127.0.0.1", relay.target)) as upstream:
            for end in (self.request, upstream):
                end.setsockopt(socket.IPPROTO_TCP, socket.TCP_NODELAY, 1)
            replies = threading.Thread(target=self.carry_replies, args=(upstream,), daemon=True)
            replies.start()
            with contextlib.suppress(OSError):
                self.carry_requests(upstream)
            upstream.shutdown(socket.SHUT_WR)
            replies.join()

    def carry_requests(self, upstream):
        relay = self.server
        while data := self.request.recv(65536):
            is_held, released = any(word in data for word in relay.words), relay.released
            self.awaits_reply = True
            relay.arrived.append((self, data))
            if is_held:
                relay.has_held = True
                released.wait()
            threading.Event().wait(relay.delay_s)
            upstream.sendall(data)

    def carry_replies(self, upstream):
        with contextlib.suppress(OSError):
            while data := upstream.recv(65536):
                self.request.sendall(data)
                self.awaits_reply = False
