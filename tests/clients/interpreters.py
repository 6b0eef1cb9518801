"""Where the programs of these tests are, and what runs them."""

import pathlib
import sys

FOLDER = pathlib.Path(__file__).parent
INTERPRETERS = {".mjs": "node", ".php": "php", ".py": sys.executable, ".rb": "ruby"}
