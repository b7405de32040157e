"""docs/operations.md is complete, and its commands work. Those that need machines are in tests/package."""

import json
import re
import shlex
import unittest

from harness.case import REPOSITORY, main, wait_until
from harness.node import cairn
from harness.operations import PAGE, SECTIONS, commands_in_tables, ten_commands
from harness.secure import SecureCase

LITERAL = r'"(?:[^"\\\n]|\\.)*"'
EXPLAIN = sorted((REPOSITORY / "net/explain").glob("explain*.cpp"))
PHRASES = re.findall(r'"([^"]+)"', SECTIONS["Messages from doctor and explain"])


def source(path):
    """With adjacent string literals joined."""
    return re.sub(r'"\n\s*"', "", path.read_text())


def states_of_explain():
    """The text of each statement that makes a problem or a note, or that gives the reason for one."""
    for path in EXPLAIN:
        code = source(path)
        weights = "bad" if path.stem == "explain_election" else "bad|note"  # its notes are history
        statements = re.findall(rf"weight::(?:{weights}),.*?;\n", code, re.S)
        for body in re.findall(r"^std::string why_.*?^}", code, re.S | re.M):
            statements += re.findall(r"return .*?;\n", body, re.S)
        texts = ("".join(re.findall(LITERAL, statement)) for statement in statements)
        yield from (text for text in texts if re.search("[a-z]", text))


class Page(unittest.TestCase):
    def test_each_alert_has_a_row_with_a_command(self):
        self.assertCountEqual(re.findall(r"^\| (Cairn\w+) \| `", SECTIONS["Alerts"], re.M),
                              re.findall(r"- alert: (\w+)", (REPOSITORY / "docs/alerts.yml").read_text()))

    def test_each_state_of_explain_has_a_row(self):
        states = list(states_of_explain())
        self.assertGreater(len(states), 30, "the sources have changed their form")
        self.assertEqual([text for text in states if not any(phrase in text for phrase in PHRASES)], [])

    def test_the_quoted_words_are_those_of_the_program(self):
        doctor = (REPOSITORY / "apps/doctor").glob("doctor_*.cpp")
        code = "".join(map(source, [*EXPLAIN, *doctor, REPOSITORY / "apps/cairnd/node_security.cpp"]))
        self.assertEqual([phrase for phrase in PHRASES if phrase not in code], [])

    def test_links_lead_somewhere(self):
        for file, anchor in re.findall(r"\]\(([^)#]*)#?([^)]*)\)", PAGE):
            with self.subTest(file=file, anchor=anchor):
                titles = re.findall(r"^#+ (.*)", (REPOSITORY / "docs" / (file or "operations.md")).read_text(), re.M)
                self.assertIn(anchor, ["", *(title.lower().replace(" ", "-") for title in titles)])

    def test_ten_commands_are_ten(self):
        self.assertEqual(len(ten_commands()), 10)


class Commands(SecureCase):
    def test_the_commands_in_the_tables(self):
        n1 = self.start()
        self.start("--join", n1.ports["peer"], node_id="n2")
        env = {"CAIRN_SERVER": n1.ports["http"], "CAIRN_CA": "certs/ca.crt", "CAIRN_CERT": "certs/admin.crt",
               "CAIRN_KEY": "certs/admin.key"}

        def run(*words):
            return cairn(*words, env=env, cwd=self.dir)
        for program, *words in map(shlex.split, commands_in_tables()):
            if program != "cairn":
                continue
            with self.subTest(words):
                if words[0] == "doctor":  # may find real problems of this machine
                    wait_until(lambda: json.loads(run(*words, "-o", "json").stdout or "{}"), 30, "findings")
                else:  # may meet an election
                    wait_until(lambda: run(*words).returncode == 0, 30, lambda: run(*words))


if __name__ == "__main__":
    main()
