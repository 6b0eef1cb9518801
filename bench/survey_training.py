"""Sends the survey's common rows to the nodes at these ports of 127.0.0.1, for tools/train_node.sh.

usage: survey_training.py PORT...

It deletes all their keys.
"""

import sys

from survey_load import Endpoint, Load, WrongReply
from survey_rows import ROWS, Tag

PASSES = 4  # so that all rows together weigh about as much as the rest of the training


def main() -> None:
    if len(sys.argv) < 2 or not all(map(str.isdecimal, sys.argv[1:])):
        sys.exit(__doc__)
    endpoint = Endpoint([("127.0.0.1", int(port)) for port in sys.argv[1:]])
    for row in ROWS:
        if Tag.COMMON not in row.tags:
            continue
        try:
            with Load(row, endpoint) as load:
                load.prepare()
                for _ in range(PASSES):
                    load.renew()
                    load.run()
        except (WrongReply, OSError) as error:
            sys.exit(f"survey_training.py: {row.label}: {error}")


if __name__ == "__main__":
    main()
