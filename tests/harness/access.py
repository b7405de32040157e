"""Rules and tokens that a cluster keeps, on nodes without TLS."""

from .case import wait_until
from .cluster import Cluster, Member
from .http import Http
from .secure import bearer
from .streams import Streams

ACTIONS = ("append", "read", "manage", "observe", "admin")


def owner_rules(name, effect=""):
    return [f"p, {name}, **, {action}{effect}" for action in ACTIONS]


def auth_flags(certs):
    return ["--auth-policy", str(certs.dir / "policy.csv"), "--auth-jwks", str(certs.dir / "jwks.json")]


class Access(Streams):
    """One connection. Without `token`, it has the credentials of the node's client()."""

    def __init__(self, node, token=None):
        super().__init__(node, 60)
        self.headers = bearer(token) if token else {}

    def call(self, method, target, body=None, status=None, **headers):
        return super().call(method, target, body, status, **(self.headers | headers))

    def wait_usable(self):
        wait_until(lambda: self.call("GET", "/v1/policy").status == 200, 60, "cluster version 13")
        return self

    def patch(self, *add, status=200, **body):
        return self.call("PATCH", "/v1/policy", {"add": add, **body}, status)

    def issue(self, subject, status=201, **body):
        return self.call("POST", "/v1/tokens", {"subject": subject, **body}, status)

    def revoke(self, issued, status=200):
        return self.call("DELETE", f"/v1/tokens/{issued['id']}", status=status)


class SignedHttp(Http):
    def __init__(self, address, timeout_s, token):
        super().__init__(address, timeout_s)
        self.token = token

    def request(self, method, target, headers=None, body=None):
        return super().request(method, target, bearer(self.token) | (headers or {}), body)


class GuardedMember(Member):
    def __init__(self, *arguments, token, **options):
        super().__init__(*arguments, **options)
        self.token = token

    def client(self, timeout_s=30):
        return SignedHttp(self.http_address, timeout_s, self.token)


class GuardedCluster(Cluster):
    """Its nodes have the policy and the keys of `certs`, and their client() is `admin`."""

    def __init__(self, folder, certs, size=3, args=(), **options):
        super().__init__(folder, size, [*auth_flags(certs), *args], token=certs.token("admin"), **options)

    def make(self, make_member=GuardedMember, **options):
        return super().make(make_member, **options)
