"""A hook of MkDocs: lets the search find a name such as safe-to-stop as a whole, and a user's page first.

The search library splits every query at hyphens, whatever its settings say. So the index gets non-breaking
hyphens, which look the same, and site_theme/search_query.js gives them to the query.
"""

import json
import re
from pathlib import Path
from typing import Any

NON_BREAKING_HYPHEN = "\u2011"
SEPARATOR = r"[\s\-/,:=|()\[\]{}]+"  # so that a name is also found within a path or a call
USERS_PAGE = re.compile(r"(docs/[^/]+|index)\.html")
# A word in a heading weighs a thousand times as much as one in the text. So with this factor, the other pages
# come after a user's page that has the word in the same place, and their headings are still easy to find.
OTHER_PAGES_BOOST = 0.1


def on_post_build(config: Any) -> None:
    site = Path(config.site_dir)
    path = site / "search" / "search_index.json"
    index = json.loads(path.read_text(encoding="utf-8"))
    index["config"]["separator"] = SEPARATOR
    for section in index["docs"]:
        for field in ("title", "text"):
            section[field] = re.sub(r"(?<=\w)-(?=\w)", NON_BREAKING_HYPHEN, section[field])
        section["boost"] = 1 if USERS_PAGE.match(section["location"]) else OTHER_PAGES_BOOST
    path.write_text(json.dumps(index), encoding="utf-8")

    [worker] = site.glob("assets/javascripts/workers/search.*.js")
    with worker.open("a", encoding="utf-8") as script:
        script.write("\n" + (site / "search_boost.js").read_text(encoding="utf-8"))
