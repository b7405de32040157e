#include "apps/sim/workloads/tenants/quota_operator.hpp"

#include "apps/sim/cluster/direct_reads.hpp"
#include "proto/cairn/v1/quota.pb.h"

namespace cairn::sim {
namespace {

constexpr std::array k_quota_prefixes{"", "d", "default", "s/", "s/1", "s/k", "topic0~", "results"};
/// No run writes so much. Unlike a removal, it keeps the sums that the faults have left.
constexpr std::uint64_t k_lifted_bytes = std::uint64_t{1} << 40U;

}  // namespace

quota_operator::quota_operator(std::uint64_t seed, operator_surroundings around,
                               const model& records)
    : random_(seed),
      world_(std::move(around)),
      turns_(random_.next(), world_),
      model_(records),
      usage_(records) {
  turns_.repeat(world_.config.quota_ms, [this] { change(); });
  lift_after(world_.config.fault_ms);
}

void quota_operator::change() {
  std::string prefix = k_quota_prefixes.at(random_.below(k_quota_prefixes.size()));
  for (const auto& [known, bytes_max] : limits_) {  // so that clients also get on
    if (random_.coin() && usage_.of(known, 0).bytes_max >= bytes_max) prefix = known;
  }
  if (random_.one_in(4)) return send(prefix, std::nullopt);
  const std::uint64_t used = usage_.of(prefix, 0).bytes_max;
  send(prefix, random_.one_in(6) ? used / 8 : used + 1 + random_.below(used / 4 + 1000));
}

// It goes on for ever, because a change may be committed late.
void quota_operator::lift_after(std::uint64_t delay_ms) {
  world_.time.after(delay_ms * k_ns_per_ms, [this] {
    for (const auto& [prefix, bytes_max] : limits_) {
      if (bytes_max != k_lifted_bytes) send(prefix, k_lifted_bytes);
    }
    lift_after(300);
  });
}

void quota_operator::send(const std::string& prefix, std::optional<std::uint64_t> bytes_max) const {
  v1::Quota c;
  c.set_prefix(prefix);
  if (bytes_max) c.set_bytes_max(*bytes_max);
  world_.visit([body = c.SerializeAsString()](machine& m) {
    m.consumers->write({.what = proto::op::quota{body}}, [](const append_outcome&) {});
  });
}

void quota_operator::apply(const raft::entry& e) {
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

void quota_operator::saw_outcome(const append_outcome& outcome) {
  if (outcome.code != errc::quota_exceeded) return;
  ++counts_.refusals;
  const auto named = actors::parse_command<v1::Quota>(outcome.answer);
  if (named.bytes() < named.bytes_max() ||
      !past_limits_.contains({named.prefix(), named.bytes_max()}))
    world_.fail("no quota explains the refusal: " + named.ShortDebugString());
}

void quota_operator::check_refusals(const truth& log) const {
  for (const auto& [value, called] : refused_) {
    const model_record* const stored = model_.find_value(value);
    if (stored != nullptr && stored->position < called.next_position.value() &&
        called.last.index <= log.committed() && log.term_of(called.last.index) == called.last.term)
      world_.fail(fmt::format("a quota has refused the retry of the stored value {}", value));
  }
}

std::string quota_operator::compare(const machine& m) {
  const auto listed = read_at_last(*m.store, {quotas_query{}});
  if (listed.code != errc::none) return listed.detail;
  std::vector<quota_info> figures = listed.as<quotas_reply>().quotas;
  const auto is_same = [](const quota_info& got, const auto& limit) {
    return got.prefix == limit.first && got.bytes_max == limit.second;
  };
  if (!std::ranges::equal(figures, limits_, is_same)) return "has other quotas than the model";
  for (const auto& [name, id] : model_.ids()) {
    const std::string prefix = std::string(first_partition_of(name)) + k_partition_mark;
    const auto got = read_at_last(*m.store, {usage_query{prefix}});
    if (got.code != errc::none) return got.detail;
    figures.insert(figures.begin(), {prefix, 0, got.as<usage_reply>().all.bytes});
  }
  for (const quota_info& one : figures) {
    if (!one.bytes) return fmt::format("has not measured '{}'", one.prefix);
    const usage_bounds due = usage_.of(one.prefix, m.store->streams()->tables()->local_from);
    if (!due.holds(*one.bytes)) {
      return fmt::format("counts {} bytes for '{}', but the live records have {} to {}", *one.bytes,
                         one.prefix, due.bytes_min, due.bytes_max);
    }
    if (due.bytes_min == due.bytes_max && due.bytes_min > 0) ++counts_.exact_figures;
  }
  return {};
}

}  // namespace cairn::sim
