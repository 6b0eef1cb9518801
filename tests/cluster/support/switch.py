"""A network of one switch between TUN devices, whose faults are given while it runs.

Run by netns.py as a process of its own: switch.py SEED CONTROL_FD FD,FD,... where the FDs are TUN devices;
the device at place i has the address 10.77.0.(i+1). The control socket carries JSON lines; each is
answered with an empty line once it holds. A line is {"rules": [[from, to, rule], ...]}: what becomes of
IP packets from one place to another; pairs not named are without fault. A rule is an object of

    cut        true: nothing passes
    closed     [IP protocol, port]: a firewall drops the packets to that port
    loss       part of the packets that vanish, 0 to 1
    double     part that arrive twice
    delay_ms   how long a packet takes
    jitter_ms  up to so much more, at random for each packet, so that packets overtake each other
    mtu        larger packets vanish
    bits_per_s the speed of the link of the device `narrow`, which all its traffic in one direction shares
    forget_s   a firewall drops all further packets of a TCP connection that was idle for so long

Why not tc netem and nft: kernels are built without them (the one of our CI has no netem), and what is
asked of them differs between versions. This needs TUN devices and nothing else.
"""

import heapq
import itertools
import json
import os
import random
import select
import selectors
import socket
import sys
import time

PACKET_SIZE_MAX = 65536
READS_AT_ONCE = 64      # packets of one device before the others have their turn
DELAYED_MAX = 20000     # packets on their way; more are dropped, as a full queue does
QUEUE_SECONDS = 0.3     # of a narrow link
TCP_SYN = 2
NO_FAULT = {}


class Switch:
    def __init__(self, seed, devices):
        self.rng = random.Random(seed)
        self.devices = devices
        self.rules = {}
        self.delayed = []  # heap of (due, number, device, packet)
        self.number = itertools.count()
        self.busy_until = {}  # for each direction of a narrow link
        self.last_seen = {}  # for each TCP connection through the firewall

    def forward(self, source, packet):
        if len(packet) < 20 or packet[0] >> 4 != 4 or packet[16:19] != b"\x0a\x4d\x00":
            return  # IPv6's talk about itself, and what is for nobody here
        target = packet[19] - 1
        if not 0 <= target < len(self.devices):
            return
        rule = self.rules.get((source, target), NO_FAULT)
        if not rule:
            self.write(target, packet)
            return
        if rule.get("cut") or self.rng.random() < rule.get("loss", 0):
            return
        if rule.get("closed") == [packet[9], int.from_bytes(packet[22:24], "big")]:
            return
        if "forget_s" in rule and self.is_forgotten(packet, rule["forget_s"]):
            return
        queued_ms = self.queue(rule, source, len(packet))
        if queued_ms is None or len(packet) > rule.get("mtu", PACKET_SIZE_MAX):
            return
        for _ in range(2 if self.rng.random() < rule.get("double", 0) else 1):
            delay_ms = queued_ms + rule.get("delay_ms", 0) + self.rng.random() * rule.get("jitter_ms", 0)
            if delay_ms == 0:
                self.write(target, packet)
            elif len(self.delayed) < DELAYED_MAX:
                due = time.monotonic() + delay_ms / 1000
                heapq.heappush(self.delayed, (due, next(self.number), target, packet))

    def is_forgotten(self, packet, idle_seconds):
        if packet[9] != socket.IPPROTO_TCP:
            return False
        tcp, now = packet[4 * (packet[0] & 15):], time.monotonic()
        ends = frozenset([packet[12:16] + tcp[0:2], packet[16:20] + tcp[2:4]])
        if not tcp[13] & TCP_SYN and now > self.last_seen.get(ends, now) + idle_seconds:
            return True
        self.last_seen[ends] = now
        return False

    def queue(self, rule, source, size):
        """The milliseconds until a packet has passed a narrow link; None if its queue is full."""
        if "bits_per_s" not in rule:
            return 0
        now, direction = time.monotonic(), (rule["narrow"], source == rule["narrow"])
        begins = max(now, self.busy_until.get(direction, 0))
        if begins > now + QUEUE_SECONDS:
            return None
        self.busy_until[direction] = begins + 8 * size / rule["bits_per_s"]
        return 1000 * (self.busy_until[direction] - now)

    def write(self, target, packet):
        try:
            os.write(self.devices[target], packet)
        except OSError:
            pass  # a device that is down or full loses packets

    def deliver_due(self):
        """Sends what is due; returns the seconds until more is, or None."""
        now = time.monotonic()
        while self.delayed and self.delayed[0][0] <= now:
            _, _, target, packet = heapq.heappop(self.delayed)
            self.write(target, packet)
        return max(0, self.delayed[0][0] - now) if self.delayed else None

    def read(self, place):
        for _ in range(READS_AT_ONCE):
            try:
                packet = os.read(self.devices[place], PACKET_SIZE_MAX)
            except BlockingIOError:
                return
            self.forward(place, packet)

    def set_rules(self, line):
        self.rules = {(source, target): rule for source, target, rule in json.loads(line)["rules"]}


def main():
    seed, control_fd, devices = sys.argv[1:]
    devices = [int(word) for word in devices.split(",")]
    switch = Switch(seed, devices)
    control = socket.socket(fileno=int(control_fd))
    commands = control.makefile("rb")
    selector = selectors.DefaultSelector()
    selector.register(control, selectors.EVENT_READ, None)
    for place, device in enumerate(devices):
        os.set_blocking(device, False)
        selector.register(device, selectors.EVENT_READ, place)
    while True:
        select.select([selector], [], [], switch.deliver_due())  # epoll would round up to a millisecond
        for key, _ in selector.select(0):
            if key.data is not None:
                switch.read(key.data)
                continue
            line = commands.readline()
            if not line:
                return  # the test has ended
            switch.set_rules(line)
            control.sendall(b"\n")


if __name__ == "__main__":
    main()
