#include "apps/sim/cluster/consumer_port.hpp"

#include "apps/sim/cluster/cluster.hpp"

namespace cairn::sim {

request_id consumer_port::read(read_request request,
                               std::function<void(actors::read_outcome)> done) {
  const request_id id = ++last_id_;
  if (const auto* const query = request.as<work_query>(); query != nullptr && !query->on_disk)
    looks_[id] = *query;
  node_.reads->start(id, std::move(request),
                     [this, id, done = std::move(done)](const actors::read_outcome& got, bool) {
                       looks_.erase(id);
                       done(got);
                     });
  node_.driver->drive_soon();
  return id;
}

void consumer_port::cancel(request_id id) {
  looks_.erase(id);
  node_.reads->cancel(id);
}

void consumer_port::write(proto::command c, std::function<void(append_outcome)> done) {
  append_item item = proto::encode_write({&c, 1});
  item.id = ++last_id_;
  item.deadline_ns = now_ns() + k_write_ns;
  const status taken =
      node_.port->submit(replica_port::k_consumers, item, [this, done](const append_outcome& got) {
        node_.note("answers a consumer command: code, entry", static_cast<std::uint64_t>(got.code),
                   got.index.value());
        done(got);
      });
  if (taken) return node_.driver->drive_soon();
  after(std::chrono::milliseconds(1), [done = std::move(done), why = taken.error()] {
    done({.code = why.code, .detail = why.detail});
  });
}

std::uint64_t consumer_port::now_ns() const {
  return node_.owner.now_ns();
}

std::vector<work_query> consumer_port::sleeping() const {
  std::vector<work_query> found;
  for (const auto& [id, look] : looks_) {
    if (node_.reads->is_waiting(id) && !look.of.name.empty()) found.push_back(look);
  }
  return found;
}

}  // namespace cairn::sim
