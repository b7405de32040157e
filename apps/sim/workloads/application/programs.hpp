// The programs of an application, written as the manual advises. Each keeps a place of its own, and
// fails the site if that comes to mean something else without an error.
#pragma once

#include "apps/sim/workloads/application/site.hpp"

namespace cairn::sim {

/// Appends with an expected offset and stream id, and as a Kafka producer.
class site_writer {
public:
  void step(site& on);

private:
  struct place {
    std::uint64_t stream_id = 0;
    std::uint64_t next = 0;
    std::string last;  // the value before `next`, if it has written that
  };
  std::map<std::string, place> places_;
  std::map<std::string, std::uint64_t> sequences_;
};

/// Follows each stream with an offset and a stream id, as an EventSource does.
class site_reader {
public:
  void step(site& on);

private:
  struct place {
    std::uint64_t stream_id = 0;
    std::optional<std::uint64_t> next;
    std::map<std::uint64_t, std::string> seen;
  };
  std::map<std::string, place> places_;
};

/// Reads the log, and stores its position with what it has built.
class site_projection {
public:
  /// False: it is at the end.
  bool step(site& on);
  [[nodiscard]] std::uint64_t position() const { return position_; }
  /// After a restore of the positions below `end`: goes on at `position`.
  void move(std::uint64_t end, std::uint64_t position, const std::set<std::string>& deleted);
  void check(site& on);

private:
  void revert_from(std::uint64_t position);

  std::uint64_t position_ = 0;
  std::vector<site::record> applied_;
};

/// The worker of a subscription on all streams. It keeps some leases for a while.
class site_worker {
public:
  explicit site_worker(site& on);
  /// False: it has got nothing.
  bool step(site& on);
  void check(site& on);

  /// The contract lets these come again after they were finished.
  std::set<std::string> may_repeat;

private:
  struct held_lease {
    v1::Grant grant;
    std::vector<std::string> values;
  };
  void take(site& on, const v1::Grant& grant);
  void finish(site& on, std::size_t number);

  std::vector<held_lease> held_;
  std::map<std::tuple<std::string, std::uint64_t, std::uint64_t>, std::string> by_key_;
};

/// A Kafka consumer. While it is a member, it goes on from the offsets in its memory.
class site_consumer {
public:
  /// False: it has got nothing.
  bool step(site& on);
  /// Also commits its place in each partition.
  void heartbeat(site& on);
  void check(site& on);

private:
  [[nodiscard]] bool is_member(const site& on) const;
  void join(site& on);
  bool fetch(site& on, const std::string& stream);
  void commit(site& on, const std::string& stream);

  std::string member_;
  std::int32_t generation_ = 0;
  std::map<std::string, std::uint64_t> offsets_;
  std::set<std::string> seen_;
};

}  // namespace cairn::sim
