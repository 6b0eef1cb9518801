#!/usr/bin/env python3
"""Serves the manual's site on loopback, until Ctrl-C. Its search does not work from plain files.

usage: serve_site.py FOLDER PORT
"""

import contextlib
import functools
import sys
from http.server import SimpleHTTPRequestHandler, ThreadingHTTPServer
from pathlib import Path
from typing import Any

HOST = "127.0.0.1"
WEB_SUFFIXES = {".html", ".css", ".js", ".json", ".png", ".svg"}


class Handler(SimpleHTTPRequestHandler):
    def guess_type(self, path: Any) -> str:
        """Pages link to sources and settings. The browser should show those, and not save them."""
        return super().guess_type(path) if Path(path).suffix in WEB_SUFFIXES else "text/plain; charset=utf-8"

    def log_message(self, format: str, *arguments: Any) -> None:
        """Requests are not logged."""


def main() -> None:
    if len(sys.argv) != 3 or not sys.argv[2].isdecimal():
        sys.exit(__doc__)
    folder, port = sys.argv[1], int(sys.argv[2])
    try:
        server = ThreadingHTTPServer((HOST, port), functools.partial(Handler, directory=folder))
    except (OSError, OverflowError) as error:
        sys.exit(f"cannot listen on {HOST}:{port}: {error}. TORC_DEV_PORT in the environment moves the port")
    with server, contextlib.suppress(KeyboardInterrupt):
        print(f"Serving http://{HOST}:{port}/ until Ctrl-C", flush=True)
        server.serve_forever()


if __name__ == "__main__":
    main()
