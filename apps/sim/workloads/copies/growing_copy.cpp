#include "apps/sim/workloads/copies/growing_copy.hpp"

#include "apps/copy/writer.hpp"
#include "apps/sim/cluster/bucket_advice.hpp"
#include "apps/sim/cluster/direct_reads.hpp"
#include "apps/sim/workloads/backups/restored_stream.hpp"
#include "apps/sim/workloads/copies/copy_limits.hpp"
#include "apps/sim/workloads/copies/finished_copy.hpp"

namespace cairn::sim {
namespace {

class growing_topic final : public copying::copy_source {
public:
  growing_topic(std::uint64_t seed, counters& to) : random_(seed), counts_(to) {
    const auto partitions = static_cast<std::uint32_t>(1 + random_.below(3));
    contents_.kafka.topics[1].set_partitions(partitions);
    for (std::uint32_t i = 0; i < partitions; ++i) {
      proto::saved_stream& s = contents_.streams[contents_.topics[1].emplace_back(i + 1)];
      s.name = partition_stream("feed", i);
      s.created_ms = k_epoch_ms;
      s.bounds.lowest = s.bounds.next = record_offset(random_.below(3));
    }
  }

  /// Returns what is wrong, or nothing.
  std::string run(std::uint64_t passes) {
    if (!append(k_default_stream)) return "the stream that the guards protect refuses its record";
    for (; passes > 0; --passes) {
      grow();
      if (const status done = insist(passes == 1); !done) return done.error().detail;
      if (passes > 1 && append("feed")) return "an unfinished copy accepts an append";
    }
    for (const auto& [id, s] : contents_.streams) {
      const auto got = read_restored(node_->store(), s.name);
      if (!got) return got.error().detail;
      std::map<std::uint64_t, std::uint64_t> values;
      for (const auto& [offset, record] : got->records)
        values[offset] = record.value;
      if (values != values_[id] || got->bounds.next != s.bounds.next)
        return fmt::format("'{}' differs from its source", s.name);
    }
    counts_.add("growing copies", "finished");
    return append("feed") ? back_up_and_expire(*node_) : "the finished copy refuses an append";
  }

  [[nodiscard]] copying::source_traits traits() const override {
    return {.grows = true, .finishes_whole_topics = true};
  }
  [[nodiscard]] const copying::copy_contents& contents() const override { return contents_; }
  [[nodiscard]] copying::copy_mark mark_for(std::uint64_t /*id*/) const override {
    return copying::copy_mark::of_import("sim");
  }

  status scan(const copying::destination& there, copying::pacer& /*pace*/,
              const copying::run_handler& take) override {
    for (proto::saved_run r : runs_) {
      if (r.offset < there.of(r.stream).bounds.next.value()) continue;
      if (auto taken = take(r); !taken) return taken;
    }
    return {};
  }

  // The runs are far too small to fill a page, so the sender's thread works only during a flush,
  // and the seed still determines the run.
  status read(copying::writer& to) override {
    return scan(to.there(), pace_, [&](const proto::saved_run& r) {
      const status added = to.add(r);
      return added && random_.one_in(3) ? to.flush() : added;
    });
  }

private:
  bool append(std::string_view stream) {
    const shared_bytes record = encode_records({++last_value_}, {});
    return node_->write(item_of({stream, proto::op::append{record.span(), 1}})).code == errc::none;
  }

  void grow() {
    for (std::uint64_t runs = random_.below(12); runs > 0; --runs) {
      const std::uint64_t id = 1 + random_.below(contents_.streams.size());
      record_offset& end = contents_.streams.at(id).bounds.next;
      proto::saved_run r{id, end.value(),      1 + random_.below(4), 0, k_epoch_ms - 1000,
                         {}, random_.one_in(4)};
      std::vector<std::uint64_t> values;
      for (std::uint64_t i = 0; !r.sparse && i < r.count; ++i)
        values_[id][r.offset + i] = values.emplace_back(++last_value_);
      if (!r.sparse) r.bytes = encode_records(values, {});
      end = record_offset(r.offset + r.count);
      runs_.push_back(std::move(r));
    }
  }

  status insist(bool finishes) {
    bool is_killed = false;
    copy_limits limits(random_);
    const auto read_page = [this](const read_request& request) {
      return read_backup_page(node_->store(), request);
    };
    const auto write_page = [&](std::string_view page) -> status {
      is_killed = random_.one_in(8);
      status written = is_killed && random_.coin() ? status() : node_->restore(page);
      return is_killed ? error{errc::unavailable, "killed"} : std::move(written);
    };
    const copying::cluster_access link = limits.around({"new", read_page, write_page}, true);
    for (;; is_killed = false) {
      status done = attempt(link, finishes);
      if (!is_killed && !limits.relieve(done)) return done;
      counts_.add("growing copies", is_killed ? "killed" : "refused");
      if (random_.one_in(4)) node_ = std::make_unique<lone_node>(*node_, random_.next());
    }
  }

  status attempt(const copying::cluster_access& link, bool finishes) {
    copying::writer to(link, *this, {}, pace_);
    status done = to.list();
    // The kill may have come after the last command.
    if (finishes && !to.there().streams.empty() && !to.there().has_begun) return done;
    if (done) done = to.check();
    if (done) done = to.open(contents_.topics.at(1));
    if (done) done = to.fill();
    if (done) done = to.compare();
    return done && finishes ? to.finish() : done;
  }

  testing::sim_random random_;
  counters& counts_;
  std::unique_ptr<lone_node> node_ = std::make_unique<lone_node>(random_.next(), k_epoch_ms);
  copying::copy_contents contents_;
  std::vector<proto::saved_run> runs_;
  std::map<std::uint64_t, std::map<std::uint64_t, std::uint64_t>> values_;  // by stream and offset
  std::uint64_t last_value_ = 0;
  const std::atomic<bool> never_ = false;
  copying::pacer pace_{never_};
};

}  // namespace

void growing_copy::check() {
  const std::string wrong = growing_topic(random_.next(), counts_).run(options_[opt::copy_passes]);
  if (!wrong.empty()) cluster_.fail("a growing copy: " + wrong);
}

}  // namespace cairn::sim
