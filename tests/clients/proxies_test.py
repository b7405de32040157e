"""Both libraries behind a real nginx and a real HAProxy, and what a node without a leader does for them."""

from python_support import LIMIT_S, SMALL, Relay, environment, typescript_command, values, within_limit

import socket
import subprocess
import sys

import cairn
from harness.case import Case, cache_dir, main, wait_until
from harness.cluster import Cluster, free_ports
from harness.http import Http
from harness.node import Node

PROXIES = cache_dir() / "proxies"
NGINX = """daemon off; master_process off; pid pid; events {{}}
http {{
    gzip on; gzip_types application/json; access_log off;
    client_body_temp_path body; proxy_temp_path proxy; fastcgi_temp_path f; uwsgi_temp_path u; scgi_temp_path s;
    server {{ listen 127.0.0.1:{port}; location / {{ proxy_pass {upstream}; }} }}
}}
"""
# The test's probe and the client's first connection go to the first server, and later ones to the second.
HAPROXY = """global
    maxconn 100
listen cairn
    mode tcp
    timeout connect 5s
    timeout client 50s
    timeout server 50s
    bind 127.0.0.1:{port}
    stick-table type ip size 1k store conn_cnt
    tcp-request connection track-sc0 src
    use-server first if {{ src_conn_cnt le 2 }}
    server first {first} weight 0
    server second {second}
"""

# Each line of input names a step, whose result is printed.
PYTHON = """
import sys, cairn
client, name = cairn.Client(), sys.argv[1]
follower = client.follow(name)

def produce():
    with client.producer(linger_ms=600_000) as producer:
        for n in range(12_000):
            producer.send(f"{name}/{n % 900:0>99}" if n % 2 else name, "é" * 100)
    return producer.stored

steps = {"produce": produce, "append": lambda: client.append(name, 1).count,
         "follow": lambda: len([next(follower) for _ in range(6000)])}
for line in sys.stdin:
    print(steps[line.strip()](), flush=True)
"""
TYPESCRIPT = """
const [module, name] = process.argv.slice(1);
const cairn = new (await import(module)).Cairn();
const steps = {
  async produce() {
    const producer = cairn.producer({ lingerMs: 600_000 });
    const long = (n) => `${name}/${String(n % 900).padStart(99, "0")}`;
    for (let n = 0; n < 12_000; ++n) await producer.send(n % 2 ? long(n) : name, "é".repeat(100));
    await producer.close();
    return producer.stored;
  },
  append: async () => (await cairn.stream(name).append(1)).count,
  follow: async () => (await Array.fromAsync(cairn.stream(name).follow({ limit: 6000 }))).length,
};
for await (const line of (await import("node:readline")).createInterface(process.stdin))
  console.log(String(await steps[line]()));
"""


class CuttingRelay(Relay):
    """Passes on a part of the answer that it loses, as when the node dies."""

    def _answer(self, node, client, doomed):
        data = node.recv(2000)
        client.sendall(data)
        super()._answer(node, client, doomed)


class Proxies(Case):
    @classmethod
    def setUpClass(cls):
        cls.commands = {"python": (sys.executable, "-c", PYTHON), "typescript": typescript_command(cls, TYPESCRIPT)}

    def start(self, command, **options):
        process = self.enterContext(subprocess.Popen(command, text=True, **options))
        self.addCleanup(process.kill)
        return process

    def start_proxy(self, program, words, config, **places):
        if not (PROXIES / "haproxy").exists():
            self.skipTest(f"the proxies are not in {PROXIES}: scripts/test fetches them")
        [port] = free_ports("127.0.0.1", 1)
        (self.dir / "config").write_text(config.format(port=port, **places))
        self.start([PROXIES / program, *words, self.dir / "config"], cwd=self.dir, env={"LD_LIBRARY_PATH": PROXIES})

        def listens():
            with socket.socket() as probe:
                return probe.connect_ex(("127.0.0.1", port)) == 0
        wait_until(listens, LIMIT_S, program)
        return f"http://127.0.0.1:{port}"

    def application(self, language, url):
        """Returns a function that runs a step."""
        process = self.start([*self.commands[language], language], env=environment(url), stdin=subprocess.PIPE,
                             stdout=subprocess.PIPE)

        def step(name):
            print(name, file=process.stdin, flush=True)
            return int(within_limit(process.stdout.readline) or -1)
        return step

    def test_producers_fit_nginx_and_followers_notice_a_page_that_is_cut_off(self):
        node = self.enterContext(Node(self.dir / "n1", args=SMALL)).start()
        relay = CuttingRelay(self, node)
        url = self.start_proxy("nginx", ["-e", "log", "-p", self.dir, "-c"], NGINX, upstream=relay.url)
        for count, language in enumerate(self.commands, 1):
            step = self.application(language, url)
            self.assertEqual(step("produce"), 12_000)
            relay.lose(b"/records?")
            self.assertEqual((step("follow"), relay.lost), (6000, count))
        self.assertNotIn("too large body", (self.dir / "log").read_text())

    def test_clients_of_a_tcp_balancer_leave_a_removed_node(self):
        cluster = self.enterContext(Cluster(self.dir, 2, SMALL)).start()
        stays, goes = cluster
        steps = [self.application(language, self.start_proxy("haproxy", ["-db", "-f"], HAPROXY, first=goes.http,
                                                             second=stays.http)) for language in self.commands]
        self.assertEqual([step("append") for step in steps], [1, 1])
        self.assertEqual(cluster.remove("n2").status, 200)
        goes.wait_metric('cairn_node_retired{cause="removed"}', 1)
        self.assertEqual([step("append") for step in steps], [1, 1])
        with cairn.Client(stays.http) as client:
            self.assertEqual(values(client.read_log()), [1] * 4)

    def test_a_node_without_a_leader_closes_a_connection_after_its_last_refusal(self):
        cluster = self.enterContext(Cluster(self.dir, 2, SMALL)).start()
        [left] = cluster.followers()
        cluster.wait_leader().kill()
        wait_until(lambda: not left.ask("/v1/log")["leader"], LIMIT_S, cluster.said)
        item = b'{"appends":[{"stream":"s","records":[{"value":1}]}]}'
        json = {"Content-Type": "application/json"}
        with Http(left.http_address, LIMIT_S) as http:
            answers = [http.get("/v1/streams/default"),
                       http.request("POST", "/v1/append?timeout_ms=100", json, item),
                       http.request("POST", "/v1/bulk?timeout_ms=100", json, b'{"requests":[%b]}' % item)]
        self.assertEqual([(one.status, one.headers.get("connection")) for one in answers],
                         [(200, None), (503, "close"), (200, "close")])
        request = b"POST /v1/streams/s/records?timeout_ms=100 HTTP/1.1\r\nHost: localhost\r\nContent-Length: 1\r\n\r\n1"
        with socket.create_connection(left.http_address, LIMIT_S) as pipelined:
            pipelined.sendall(3 * request)
            text = pipelined.makefile("rb").read()
        self.assertEqual((text.count(b"HTTP/1.1 503"), text.count(b"Connection: close")), (3, 1))


main()
