#include "apps/sim/workloads/tenants/quota_operator.hpp"

#include "apps/sim/cluster/direct_reads.hpp"
#include "apps/sim/workloads/streams/stream_clients.hpp"
#include "proto/cairn/v1/quota.pb.h"

namespace cairn::sim {
namespace {

constexpr std::array k_quota_prefixes{"", "d", "default", "s/", "s/1", "s/k", "topic0~", "results"};
/// No run writes so much. Unlike a removal, it keeps the sums that the faults have left.
constexpr std::uint64_t k_lifted_bytes = std::uint64_t{1} << 40U;
constexpr std::uint64_t k_measured_ns = 10 * k_ns_per_s;

}  // namespace

void quota_operator::draw(swarm& s, dice& d) {
  s.set(opt::quota_ms, d.sometimes(3, 300, 1500));
}

void quota_operator::start() {
  if (!has(opt::quota_ms)) return;
  every(opt::quota_ms, [this] { change(); });
  lift_after(options_[opt::fault_ms]);
}

void quota_operator::change() {
  std::string prefix = k_quota_prefixes.at(random_.below(k_quota_prefixes.size()));
  for (const auto& [known, bytes_max] : limits_) {  // so that clients also get on
    if (random_.coin() && usage_.of(known, 0).bytes_max >= bytes_max) prefix = known;
  }
  if (random_.one_in(4)) return set(prefix, std::nullopt);
  const std::uint64_t used = usage_.of(prefix, 0).bytes_max;
  set(prefix, random_.one_in(6) ? used / 8 : used + 1 + random_.below(used / 4 + 1000));
}

// It goes on for ever, because a change may be committed late.
void quota_operator::lift_after(std::uint64_t delay_ms) {
  cluster_.after(delay_ms * k_ns_per_ms, [this] {
    for (const auto& [prefix, bytes_max] : limits_) {
      if (bytes_max != k_lifted_bytes) set(prefix, k_lifted_bytes);
    }
    lift_after(300);
  });
}

void quota_operator::set(const std::string& prefix, std::optional<std::uint64_t> bytes_max) {
  v1::Quota c;
  c.set_prefix(prefix);
  if (bytes_max) c.set_bytes_max(*bytes_max);
  visit([body = c.SerializeAsString()](node& n) {
    n.consumers->write({.what = proto::op::quota{body}}, [](const append_outcome&) {});
  });
}

void quota_operator::after_commit(const raft::entry& e) {
  if (!has(opt::quota_ms)) return;
  usage_.apply(e);
  std::vector<proto::command> write;
  for (byte_span rest = e.payload.span(); e.record_count > 0 && proto::next_write(rest, write);) {
    const auto* const sent = write[0].as<proto::op::quota>();
    if (sent == nullptr || !model_.has_access_rules()) continue;
    const auto c = actors::parse_command<v1::Quota>(sent->body);
    limits_.erase(c.prefix());
    if (!c.has_bytes_max()) continue;
    limits_.emplace(c.prefix(), c.bytes_max());
    past_limits_.emplace(c.prefix(), c.bytes_max());
  }
}

void quota_operator::answered(node& /*n*/, actors::client_token /*client*/,
                              const append_outcome& outcome) {
  if (outcome.code != errc::quota_exceeded) return;
  counts_.add("quotas", "refusals");
  const auto named = actors::parse_command<v1::Quota>(outcome.answer);
  if (named.bytes() < named.bytes_max() ||
      !past_limits_.contains({named.prefix(), named.bytes_max()}))
    cluster_.fail("no quota explains the refusal: " + named.ShortDebugString());
}

// A damaged table cannot be measured. A member measures again only seconds after the repair, so
// the members must not wait for each other.
void quota_operator::settle() {
  if (!has(opt::quota_ms)) return;
  const std::uint64_t end_ns = cluster_.now_ns() + k_measured_ns;
  cluster_.run_until("waits for measurements", [&] {
    if (!cluster_.is_at_rest()) return false;
    bool all_agree = true;
    for (const node* const member : cluster_.members_of(*cluster_.leader())) {
      const std::string wrong = member->flipped ? "" : compare(*member);
      if (wrong.empty()) continue;
      if (cluster_.now_ns() > end_ns) member->fail(wrong);
      member->mend_tables();
      all_agree = false;
    }
    return all_agree;
  });
}

void quota_operator::check() {
  const truth& log = cluster_.log;
  for (const auto& [value, last, next_position] : earlier<stream_clients>().quota_refusals()) {
    const model_record* const stored = model_.find_value(value);
    if (stored != nullptr && stored->position < next_position.value() &&
        last.index <= log.committed() && log.term_of(last.index) == last.term)
      cluster_.fail(fmt::format("a quota has refused the retry of the stored value {}", value));
  }
}

std::string quota_operator::compare(const node& n) {
  const auto listed = read_at_last(*n.store, {quotas_query{}});
  if (listed.code != errc::none) return listed.detail;
  std::vector<quota_info> figures = listed.as<quotas_reply>().quotas;
  const auto is_same = [](const quota_info& got, const auto& limit) {
    return got.prefix == limit.first && got.bytes_max == limit.second;
  };
  if (!std::ranges::equal(figures, limits_, is_same)) return "has other quotas than the model";
  for (const auto& [name, id] : model_.ids()) {
    const std::string prefix = std::string(first_partition_of(name)) + k_partition_mark;
    const auto got = read_at_last(*n.store, {usage_query{prefix}});
    if (got.code != errc::none) return got.detail;
    figures.insert(figures.begin(), {prefix, 0, got.as<usage_reply>().all.bytes});
  }
  for (const quota_info& one : figures) {
    if (!one.bytes) return fmt::format("has not measured '{}'", one.prefix);
    const usage_bounds due = usage_.of(one.prefix, n.store->streams()->tables()->local_from);
    if (!due.holds(*one.bytes)) {
      return fmt::format("counts {} bytes for '{}', but the live records have {} to {}", *one.bytes,
                         one.prefix, due.bytes_min, due.bytes_max);
    }
    if (due.bytes_min == due.bytes_max && due.bytes_min > 0) counts_.add("quotas", "exact figures");
  }
  return {};
}

}  // namespace cairn::sim
