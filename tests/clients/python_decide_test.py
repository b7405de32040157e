"""The Python client's loop of event sourcing, and `retry_conflicts`."""

from python_support import NodeCase, Relay, values

import asyncio

import cairn
from cairn import Decision
from harness.case import main


def refuse(_):
    raise ArithmeticError("no funds")


class Decide(NodeCase):
    def decide(self, function, key="k", **options):
        return self.client.decide(self.name, function, idempotency_key=key, **options)

    def stored(self):
        return values(self.client.read(self.name))

    def test_a_conflict_spoils_the_key_only_without_retry_conflicts(self):
        for append in (self.client.append, self.client.append_batch, self.client.append_text):
            value, name = ["a"] if append == self.client.append_batch else "a", f"{self.name}/{append.__name__}"
            for key, retries in (("spoiled", False), ("kept", True)):
                self.assertRaises(cairn.ConditionFailed, append, name, value, expected_offset=7, idempotency_key=key,
                                  retry_conflicts=retries)
            self.assertRaises(cairn.ConditionFailed, append, name, value, expected_offset=0, idempotency_key="spoiled")
            self.assertEqual(append(name, value, expected_offset=0, idempotency_key="kept").offset, 0)

    def test_a_lost_conflict_is_settled_only_if_its_offset_has_passed(self):
        relay = Relay(self, self.node)
        self.client.append(self.name, "first")
        with cairn.Client(relay.url) as client:
            for offset, kind in ((0, cairn.ConditionFailed), (2, cairn.OutcomeUnknown)):
                relay.lose(b"/v1/append")
                self.assertRaises(kind, client.append, self.name, 1, expected_offset=offset, retry_conflicts=True)

    def test_the_loaded_records_are_not_stored_again(self):
        event = {"amount": 30}
        self.client.append_batch(self.name, [event, event])
        for slip in (lambda old: [*values(old), event], lambda old: [*old, event], lambda old: [old.pop()],
                     lambda old: map(cairn.Message, [*values(old), event])):
            self.assertRaisesRegex(TypeError, "stored twice", self.decide, slip)
        self.decide(lambda _: [event] * 3, "equal")
        self.decide(lambda old: [old[0].value], "again")
        self.assertEqual(self.stored(), [event] * 6)

    def test_it_decides_again_after_a_conflict_up_to_its_tries(self):
        seen = []

        def disturbed(records):
            seen.append([record.value.pop() for record in records])  # the next try must not see this change
            if len(seen) < 5:
                self.client.append(self.name, ["other"])
            return [cairn.Message(len(records), "key", {"a": "b"})]

        self.assertRaises(cairn.ConditionFailed, self.decide, disturbed, tries=2)
        self.assertEqual(self.decide(disturbed), Decision(4))
        self.assertEqual(seen, [["other"] * n for n in range(5)])
        record = self.client.get(self.name, 4)
        self.assertEqual((record.value, record.key, record.headers), (4, "key", {"a": "b", "cairn-request": "k"}))

    def test_a_repeat_succeeds_whatever_it_would_decide_even_if_its_records_are_trimmed(self):
        self.client.append(self.name, "before")
        self.assertEqual(self.decide(lambda _: ["a", "b"]), Decision(1))
        functions = (refuse, lambda _: None, lambda _: ["other"], lambda _: ["a", "b"], lambda _: ["x" * 2_000_000])
        for function in functions:
            self.assertEqual(self.decide(function), Decision(1, repeated=True))
        self.client.trim_stream(self.name, 3)
        for function in functions:
            for start in (0, 3, "earliest"):
                self.assertEqual(self.decide(function, start=start), Decision(1, repeated=True))
        self.assertRaisesRegex(cairn.OffsetTrimmed, "snapshot", self.decide, lambda _: ["new"], "new")
        self.assertEqual(self.decide(lambda records: [len(records)], "new", start=3), Decision(3))
        self.assertEqual(self.stored(), [0])

    def test_a_repeat_is_found_in_the_records_if_the_node_does_not_know_its_key(self):
        self.client.append(self.name, "paid", headers={"cairn-request": "k"})
        self.assertEqual(self.decide(lambda _: ["again"]), Decision(0, repeated=True))

    def test_a_repeat_is_found_below_a_snapshot(self):
        self.client.append(self.name, "before")
        with self.assertNoLogs("cairn"):
            self.assertEqual(self.decide(lambda _: ["new"], "new", start=1), Decision(1))
        self.client.append(self.name, "paid", headers={"cairn-request": "k"})
        self.assertEqual(self.decide(lambda _: ["again"], start=3), Decision(2, repeated=True))

    def test_a_twin_that_is_stored_during_the_decision_wins(self):
        for offset, function in enumerate((refuse, lambda _: [], lambda _: ["mine"], lambda _: ["twin"])):
            def overtaken(records, key=f"k{offset}", function=function):
                self.decide(lambda _: ["twin"], key)
                return function(records)
            self.assertEqual(self.decide(overtaken, f"k{offset}"), Decision(offset, repeated=True))
        self.assertEqual(self.stored(), ["twin"] * 4)

    def test_a_refusal_leaves_the_key_and_the_stream_unused(self):
        self.assertRaises(ArithmeticError, self.decide, refuse)
        self.assertRaisesRegex(TypeError, "a list", self.decide, lambda _: {"amount": 1})
        self.assertRaises(ValueError, self.decide, refuse, None)
        self.assertEqual(self.decide(lambda _: None), Decision(None))
        self.assertRaises(cairn.NotFound, self.stored)
        self.assertEqual(self.decide(lambda _: [1]), Decision(0))

    def test_a_spoiled_key_is_no_success(self):
        self.assertRaises(cairn.ConditionFailed, self.client.append, self.name, 1, expected_offset=5,
                          idempotency_key="k")
        self.assertRaises(cairn.Conflict, self.decide, lambda _: [1])

    def test_a_decision_does_not_go_to_a_new_stream_of_that_name(self):
        def replaced(_):
            self.client.delete_stream(self.name)
            self.client.append(self.name, "new")
            return ["of the old one"]

        self.client.append(self.name, "old")
        self.assertRaises(cairn.StreamDeleted, self.decide, replaced)
        self.assertEqual(self.stored(), ["new"])

    def test_a_lost_answer_stores_it_once_also_under_asyncio(self):
        relay = Relay(self, self.node)
        relay.lose(b"/v1/append")

        async def count(records):
            return [len(records)]

        async def run():
            async with cairn.AsyncClient(relay.url) as client:
                return await asyncio.gather(*(client.decide(self.name, count, idempotency_key=f"k{n // 2}")
                                              for n in range(8)))

        self.assertEqual(sorted(one.offset for one in asyncio.run(run())), [0, 0, 1, 1, 2, 2, 3, 3])
        self.assertEqual((relay.lost, self.stored()), (1, [0, 1, 2, 3]))


if __name__ == "__main__":
    main()
