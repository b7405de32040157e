"""The API of subscriptions, as the tests use it."""

from urllib.parse import quote

from .case import wait_until
from .streams import Streams

PATIENCE_S = 60
NEVER_MS = 3_600_000  # as a lease or a delay: longer than any test


def places(leases):
    """[(stream, [offset, ...]), ...], sorted."""
    return sorted((lease["stream"], [record["offset"] for record in lease["records"]]) for lease in leases)


def result(value, stream="results", **more):
    return [{"stream": stream, "records": [{"value": value}], **more}]


class Subscription:
    """One subscription, through its own connection to one node."""

    def __init__(self, node, name="work", api=None, **headers):
        self.api = api or Streams(node, 2 * PATIENCE_S)
        self.path = f"/v1/subscriptions/{quote(name, safe='')}"
        self.headers = headers

    def call(self, method, rest="", body=None, status=200, **headers):
        return self.api.call(method, self.path + rest, body, status, **self.headers, **headers)

    def create(self, status=201, **settings):
        """Leases do not end, unless the test says so."""
        self.call("PUT", "", {"lease_ms": NEVER_MS, **settings}, status)
        return self

    def describe(self):
        return self.call("GET", "?consistency=linearizable")

    def wait_for(self, **fields):
        return wait_until(lambda: fields.items() <= (about := self.describe()).items() and about, PATIENCE_S,
                          lambda: f"{fields} in {self.describe()}")

    def pull(self, **options):
        return self.call("POST", "/pull", options)["leases"]

    def one(self, **options):
        """Waits for exactly one lease."""
        [lease] = self.pull(wait_ms=PATIENCE_S * 1000, **options)
        return lease

    def ack(self, *leases, **fields):
        """Returns the leases that were lost."""
        return self.call("POST", "/ack", {"acks": [{"lease": one["lease"], **fields} for one in leases]})["lost"]

    def commit(self, lease, appends, status=201, **headers):
        return self.call("POST", "/ack", {"acks": [{"lease": lease["lease"]}], "appends": appends}, status, **headers)

    def pending(self, state):
        return self.call("GET", f"/pending?state={state}&consistency=linearizable")["rows"]

    def drain(self, **options):
        """Acknowledges all that is ready. Returns {stream: [value, ...]}."""
        found = {}
        while leases := self.pull(**{"leases": 1000, "records": 1000, **options}):
            for lease in leases:
                found.setdefault(lease["stream"], []).extend(record["value"] for record in lease["records"])
            assert self.ack(*leases) == []
        return found
