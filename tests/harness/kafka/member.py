"""A member of a consumer group that takes each step when it is told to."""

from ..case import wait_until
from . import wire
from .wire import HEARTBEAT, JOIN_GROUP, PATIENCE_S, SYNC_GROUP, Error


class Member:
    def __init__(self, kafka, group, instance=None):
        self.kafka = kafka
        self.identity = {"group": group, "generation": -1, "member": "", "instance": instance}

    @property
    def id(self):
        return self.identity["member"]

    def send_join(self, protocols=("range",), **fields):
        fields = {**self.identity, "kind": "test", **fields}
        del fields["generation"]
        answer = self.kafka.send(JOIN_GROUP, protocols=[{"name": name, "metadata": name} for name in protocols],
                                 **fields)

        def receive():
            response = answer()
            if response.error in (Error.NONE, Error.MEMBER_ID_REQUIRED):
                self.identity.update(member=response.member, generation=response.generation)
            return response
        return receive

    def begin_join(self, **fields):
        if not self.id and not self.identity["instance"]:
            assert self.send_join(**fields)().error == Error.MEMBER_ID_REQUIRED
        return self.send_join(**fields)

    def send_sync(self, assignments=(), **changes):
        assignments = [{"member": member.id, "data": data} for member, data in assignments]
        return self.kafka.send(SYNC_GROUP, assignments=assignments, **self.identity | changes)

    def heartbeat(self, **changes):
        return self.kafka.call(HEARTBEAT, **self.identity | changes).error

    def commit(self, topic, offset, **changes):
        return self.kafka.commit(topic, offset, **self.identity | changes)

    def wait_rebalancing(self):
        wait_until(lambda: self.heartbeat() == Error.REBALANCE_IN_PROGRESS, PATIENCE_S, "a rebalance")

    def leave(self):
        response = self.kafka.call(wire.LEAVE_GROUP, group=self.identity["group"], members=[{"id": self.id}])
        return response.error or response.members[0].error
