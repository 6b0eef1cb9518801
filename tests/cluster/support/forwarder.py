"""Ports that lead to other ports, as those that a container publishes."""

import asyncio
import contextlib
import socket
import threading


class Forwarder:
    """Carries TCP connections and UDP datagrams from ports of its own, which `add` makes, to others.
    tap(port, bytes) sees what passes: with the target's port if it is a datagram for that, else with None."""

    def __init__(self, tap=lambda *_: None):
        self.tap = tap
        self.loop = asyncio.new_event_loop()
        self.thread = threading.Thread(target=self.loop.run_forever)

    def __enter__(self):
        self.thread.start()
        return self

    def __exit__(self, *_):
        self._call(self._stop())
        self.loop.call_soon_threadsafe(self.loop.stop)
        self.thread.join()
        self.loop.close()

    def _call(self, work):
        return asyncio.run_coroutine_threadsafe(work, self.loop).result(10)

    async def _stop(self):
        others = asyncio.all_tasks() - {asyncio.current_task()}
        for task in others:
            task.cancel()
        await asyncio.gather(*others, return_exceptions=True)

    @contextlib.contextmanager
    def losing_connections(self):
        """For a block that ends the target. Returns when the clients' connections are closed too."""
        carriers = asyncio.all_tasks(self.loop)
        yield
        if carriers:
            self._call(asyncio.wait(carriers))

    def add(self, host, port):
        """A new port of 127.0.0.1 that leads there."""
        return self._call(self._add((host, port)))

    def balance(self, ports, rng):
        """A new port of 127.0.0.1, for TCP alone: each connection leads to one of those ports, as rng
        chooses."""
        listener = socket.create_server(("127.0.0.1", 0))
        self._call(serve(listener, lambda: ("127.0.0.1", rng.choice(ports)), self.tap))
        return listener.getsockname()[1]

    async def _add(self, target):
        while True:
            listener = socket.create_server(("127.0.0.1", 0))
            datagrams = socket.socket(socket.AF_INET, socket.SOCK_DGRAM)
            try:
                datagrams.bind(listener.getsockname())
                break
            except OSError:  # somebody has that port for UDP
                listener.close()
                datagrams.close()

        port = listener.getsockname()[1]
        await serve(listener, lambda: target, lambda *seen: self.tap(*seen))
        await self.loop.create_datagram_endpoint(lambda: Inside(self.loop, target, self.tap), sock=datagrams)
        return port


async def serve(listener, choose, tap):
    async def carry_connection(reader, writer):
        try:
            far_reader, far_writer = await asyncio.open_connection(*choose())
            await asyncio.gather(copy(reader, far_writer, tap), copy(far_reader, writer, tap))
        except OSError:
            writer.close()

    await asyncio.start_server(carry_connection, sock=listener)


async def copy(reader, writer, tap):
    try:
        while data := await reader.read(65536):
            tap(None, data)
            writer.write(data)
            await writer.drain()
    except OSError:
        pass
    finally:
        writer.close()


class Inside(asyncio.DatagramProtocol):
    """What arrives at the published port: each sender gets a socket of its own towards the target."""

    def __init__(self, loop, target, tap):
        self.tap = tap
        self.loop = loop
        self.target = target
        self.senders = {}

    def connection_made(self, transport):
        self.transport = transport

    def datagram_received(self, data, sender):
        if sender not in self.senders:
            self.senders[sender] = socket.socket(socket.AF_INET, socket.SOCK_DGRAM)
            self.senders[sender].connect(self.target)
            self.senders[sender].setblocking(False)
            self.loop.add_reader(self.senders[sender], self.answer, sender)
        try:
            self.senders[sender].send(data)
            self.tap(self.target[1], data)
        except OSError:
            pass  # nobody listens there now

    def answer(self, sender):
        try:
            self.transport.sendto(self.senders[sender].recv(65536), sender)
        except OSError:
            pass
