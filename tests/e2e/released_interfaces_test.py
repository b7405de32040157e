"""This build offers everything that a release has offered.

tests/data/released has a list for each release, made from its real programs:

    CAIRN_BIN_DIR=DIR python3 tests/e2e/released_interfaces_test.py --write NAME [SOURCE]
"""

import sys
import tempfile
import textwrap
from pathlib import Path

from harness import rpc  # noqa: F401  (first: it changes to the Python that has Protobuf)
from harness.case import REPOSITORY, Case, main
from harness.interfaces import survey

LISTS = REPOSITORY / "tests/data/released"
# Events and samples depend on timing. A list has what all surveys found, and the test accepts what any finds.
SURVEYS = 3

# Only nodes of the first release exchanged or stored these, and it cannot run beside a later one. The numbers must
# stay reserved.
RETIRED = {"protobuf cairn.v1.RecordBatch": {"2"}, "protobuf cairn.v1.RaftHeartbeatRequest": {"3"},
           "protobuf cairn.v1.RaftSnapshotRequest": {"4"}, "protobuf cairn.v1.ForwardedAppend": {"3"},
           "protobuf cairn.v1.ForwardedOutcomes": {"6", "7"}}
RETIRED_MESSAGE = "protobuf cairn.v1.AppendStamp"  # only RecordBatch's field 2 had this type


def read_list(path):
    """Each entry is `SUBJECT | WORD...`, and continues on indented lines."""
    entries = [line.split(" | ") for line in path.read_text().replace("\n  ", " ").splitlines() if line[0] != "#"]
    return {(subject, word) for subject, words in entries for word in words.split()}


def list_text(facts):
    by_subject = {}
    for subject, word in facts:
        by_subject.setdefault(subject, set()).add(word)
    lines = []
    for subject, words in sorted(by_subject.items()):
        # `.a` says nothing that `.a:text` or `.a.b` does not.
        implied = {word for word in words if any(other.startswith((f"{word}:", f"{word}.", f"{word}["))
                                                 for other in words)}
        lines += textwrap.wrap(" ".join(sorted(words - implied)), 120, initial_indent=f"{subject} | ",
                               subsequent_indent="  ", break_long_words=False, break_on_hyphens=False)
    return "".join(line + "\n" for line in lines)


def promised(path):
    facts = set()
    for subject, word in read_list(path):
        number = word.partition(":")[0]
        if subject != RETIRED_MESSAGE:
            facts.add((subject, f"{number}:reserved" if number in RETIRED.get(subject, ()) else word))
    return facts


def write(name, source=REPOSITORY):
    with tempfile.TemporaryDirectory() as directory:
        facts = set.intersection(*(survey(Path(source), Path(directory) / str(run)) for run in range(SURVEYS)))
    with open(LISTS / f"{name}.txt", "x") as file:
        file.write(f"# What {name} offers. Written by released_interfaces_test.py --write; never edit it.\n")
        file.write(list_text(facts))


class Releases(Case):
    def test_nothing_that_was_released_is_missing(self):
        missing = {path.stem: promised(path) for path in sorted(LISTS.glob("*.txt"))}
        self.assertLessEqual({"d2290ba", "f41553e", "32100909", "3704b348", "6f96f337", "67b63afc"},
                             {name for name, facts in missing.items() if len(facts) > 1000})
        for run in range(SURVEYS):
            if any(missing.values()):
                found = survey(REPOSITORY, self.dir / str(run))
                missing = {name: facts - found for name, facts in missing.items()}
        told = "".join(f"\n{name} had:\n{list_text(facts)}" for name, facts in missing.items() if facts)
        if told:
            self.fail(told)


if __name__ == "__main__":
    if sys.argv[1:2] == ["--write"]:
        write(*sys.argv[2:])
    else:
        main()
