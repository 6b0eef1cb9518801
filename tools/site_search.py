"""A hook of MkDocs: lets the search find a name such as safe-to-stop as a whole.

The search library splits every query at hyphens, whatever its settings say. So the index gets non-breaking
hyphens, which look the same, and site_theme/search_query.js gives them to the query.
"""

import json
import re
from pathlib import Path
from typing import Any

NON_BREAKING_HYPHEN = "\u2011"
SEPARATOR = r"[\s\-/,:=|()\[\]{}]+"  # so that a name is also found within a path or a call


def on_post_build(config: Any) -> None:
    path = Path(config.site_dir) / "search" / "search_index.json"
    index = json.loads(path.read_text(encoding="utf-8"))
    index["config"]["separator"] = SEPARATOR
    for section in index["docs"]:
        for field in ("title", "text"):
            section[field] = re.sub(r"(?<=\w)-(?=\w)", NON_BREAKING_HYPHEN, section[field])
    path.write_text(json.dumps(index), encoding="utf-8")
