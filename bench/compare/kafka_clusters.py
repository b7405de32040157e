"""Clusters that speak Kafka's protocol: Cairn, and an installed Apache Kafka."""

import subprocess
import time
from pathlib import Path

from compare.clusters import HOST, START_DEADLINE_S, Cairn, Cluster, Trouble
from harness.cluster import free_ports
from harness.kafka import wire
from harness.kafka.wire import Connection, Error


class Brokers(Cluster):
    ports: list[int]

    def bootstrap(self) -> str:
        return ",".join(f"{HOST}:{port}" for port in self.ports)

    def connect(self, index: int = 0) -> Connection:
        return Connection((HOST, self.ports[index]))

    def create(self, topic: str, partitions: int = 1, settings: dict[str, str] | None = None) -> None:
        """Returns when every node knows the topic, so that no client has to ask twice."""
        deadline = time.monotonic() + START_DEADLINE_S
        for index in range(self.count):
            with self.connect(index) as kafka:
                while (found := kafka.describe(topic)).error or any(each.error for each in found.partitions):
                    error = kafka.create(topic, partitions, settings) if index == 0 else Error.NONE
                    if time.monotonic() > deadline:
                        raise Trouble(f"{self.label} did not create {topic}: error {error or found.error}")
                    time.sleep(0.02)

    def delete(self, topic: str) -> None:
        with self.connect() as kafka:
            kafka.call(wire.DELETE_TOPICS, names=[topic])

    def end_of(self, topic: str) -> int:
        for index in range(self.count):
            with self.connect(index) as kafka:
                error, offset = kafka.offset_at(topic, wire.LATEST)
                if error == Error.NONE:
                    return int(offset)
        raise Trouble(f"{self.label} does not tell the end of {topic}: error {error}")


class CairnBrokers(Cairn, Brokers):
    def __init__(self, program: Path, nodes: int, work: Path) -> None:
        super().__init__(program, nodes, work)
        self.ports = free_ports(HOST, nodes)

    def flags_of(self, index: int) -> list[str]:
        return [*super().flags_of(index), "--kafka", f"{HOST}:{self.ports[index]}"]


class Kafka(Brokers):
    """Each node is broker and controller. Java runs with the options of Kafka's start script, but without JMX."""

    label = "Kafka"  # type: ignore[assignment]

    def __init__(self, home: Path, nodes: int, work: Path) -> None:
        super().__init__(home, nodes, work)
        ports = free_ports(HOST, 2 * nodes)
        self.ports, controllers = ports[:nodes], ports[nodes:]
        voters = ",".join(f"{index + 1}@{HOST}:{port}" for index, port in enumerate(controllers))
        (self.work / "log4j.properties").write_text(
            "log4j.rootLogger=WARN,out\nlog4j.appender.out=org.apache.log4j.ConsoleAppender\n"
            "log4j.appender.out.layout=org.apache.log4j.SimpleLayout\n")
        for index in range(nodes):
            settings = {"process.roles": "broker,controller", "node.id": index + 1, "controller.quorum.voters": voters,
                        "listeners": f"PLAINTEXT://{HOST}:{self.ports[index]},CONTROLLER://{HOST}:{controllers[index]}",
                        "advertised.listeners": f"PLAINTEXT://{HOST}:{self.ports[index]}",
                        "controller.listener.names": "CONTROLLER", "log.dirs": self.work.resolve() / f"n{index + 1}",
                        "default.replication.factor": nodes, "offsets.topic.replication.factor": nodes,
                        "min.insync.replicas": nodes // 2 + 1}
            self.settings(index).write_text("".join(f"{name}={value}\n" for name, value in settings.items()))
            done = subprocess.run(self.java("kafka.tools.StorageTool", "format", "-t", "Y2Fpcm4tYmVuY2htYXJrcw", "-c",
                                            str(self.settings(index))), capture_output=True, text=True, check=False)
            if done.returncode != 0:
                raise SystemExit(f"error: no working Kafka in {home}/libs:\n{done.stdout}{done.stderr}")

    def settings(self, index: int) -> Path:
        return Path(self.work / f"n{index + 1}.properties")

    def java(self, *words: str) -> list[str]:
        return ["java", "-cp", f"{self.program}/libs/*", f"-Dlog4j.configuration=file:{self.work}/log4j.properties",
                *words]

    def command(self, index: int) -> list[str]:
        return self.java("-Xms1G", "-Xmx1G", "-XX:+UseG1GC", "-XX:MaxGCPauseMillis=20", "-XX:MaxInlineLevel=15",
                         "-XX:InitiatingHeapOccupancyPercent=35", "kafka.Kafka", str(self.settings(index)))

    def ready(self) -> bool:
        for index in range(self.count):
            with self.connect(index) as kafka:
                if len(kafka.call(wire.METADATA).brokers) < self.count:
                    return False
        return True
