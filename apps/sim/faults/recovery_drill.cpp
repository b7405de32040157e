#include "apps/sim/faults/recovery_drill.hpp"

#include "actors/state/stream_state.hpp"
#include "apps/sim/base/scheduler.hpp"
#include "apps/sim/cluster/direct_reads.hpp"
#include "proto/cluster_version.hpp"

namespace cairn::sim {
namespace {

constexpr std::uint64_t k_drill_fault_ms = 10'000;
constexpr std::uint64_t k_drill_step_ms = 60'000;

/// The node has trimmed the record, or has no such stream.
bool is_trimmed_in(const actors::log_store& store, const model_record& record) {
  return store.streams()->with_state([&record](const actors::stream_state& state, const auto&) {
    const auto* const s = state.find(record.stream);
    return s == nullptr || record.offset < state.floor_of(*s).offset;
  });
}

}  // namespace

bool recovery_drill::run_until(std::uint64_t limit_ms, advice_taken taken,
                               const std::function<bool()>& holds) {
  std::uint64_t advice_ns = 0;
  for (const std::uint64_t end_ns = now_ns_ + limit_ms * k_ns_per_ms; !holds();) {
    if (now_ns_ >= end_ns) return false;
    now_ns_ = node_.work(now_ns_);
    if (now_ns_ < advice_ns) continue;
    advice_ns = now_ns_ + k_ns_per_s;
    for (const append_item& step : follow_advice(node_.store(), taken))
      node_.write(step);
  }
  return true;
}

std::string recovery_drill::run(watched_bucket& original, const model& records,
                                const testing::bucket_faults& faults, std::uint64_t now_ns) {
  now_ns_ = now_ns;
  for (const std::string& name : original.objects().names())
    static_cast<void>(bucket_->objects().open()->put(name, *original.objects().find(name)));
  const record_offset end = node_.store().range().next;
  node_.abort_transactions();
  const auto local_from = [this] { return node_.store().streams()->tables()->local_from; };
  const std::uint64_t local_from_before = local_from();
  const std::uint64_t repair_before = head_of(node_.store()).last_repair();
  bool was_partial = false;
  const auto is_well = [&] {
    const auto shown = node_.store().admission().uploads.get();
    const v1::HistoryRow head = head_of(node_.store());
    // A pack whose local copy is removed meanwhile needs its proof only from then on.
    if ((head.accepts_gaps() || !head.refusal().empty()) && !std::exchange(was_refused_, true))
      was_partial = head.last_repair() != repair_before && local_from() == local_from_before;
    // A merge that has got wrong bytes rests for ten minutes, and a sweep until the next one.
    const bool is_calm = shown->trouble.empty() || shown->trouble.starts_with("cannot merge") ||
                         shown->trouble.starts_with("cannot remove dead records");
    return shown->writes && !shown->takes_over && is_calm && !head.may_have_holes() &&
           head.findings().missing_packs() == 0;
  };
  const advice_taken taken{
      .trims = true, .takeover = true, .accepts_gaps = true, .ends_undo = true};
  bucket_->objects().set_faults(faults);
  run_until(k_drill_fault_ms, taken, is_well);
  bucket_->objects().set_faults({});
  bucket_->objects().settle();
  if (!run_until(k_drill_step_ms, taken, is_well)) return in_vain("the takeover");
  if (was_partial) return "a takeover was refused after it had rebuilt a pack";
  const std::string wrong = check_records(records, end);
  return wrong.empty() ? check_erasure(original) : wrong;
}

// It may have records that the lost cluster had deleted, but it must have all the others.
// A proven takeover also keeps those that the lost cluster has compacted only after `end`.
std::string recovery_drill::check_records(const model& records, record_offset end) const {
  const auto found = read_log(node_.store(), end);
  if (!found) return found.error().detail;
  const actors::applied_streams& streams = *node_.store().streams();
  const bool is_proven =
      !was_refused_ && streams.summary().rules >= proto::k_cluster_version_proofs;
  const std::uint64_t proven_end = is_proven ? streams.tables()->local_from : 0;
  std::size_t known = 0;
  for (const auto& [id, s] : records.streams()) {
    bool is_due = false;  // a stream has no holes
    for (const model_record& record : s.records) {
      if (record.position >= end.value()) break;
      const auto at =
          std::ranges::lower_bound(*found, record.position, {}, &model_record::position);
      if (at != found->end() && *at == record) {
        if (const auto& fate = s.fates.of(record.offset);
            fate.aborted || fate.decided > end.value())
          return fmt::format("offset {} of {} was not committed", record.offset, record.stream);
        is_due = true;
        ++known;
        continue;
      }
      const record_fate& fate = s.fates.of(record.offset);
      if ((!is_due && record.offset < s.lowest) || fate.decided > end.value()) continue;
      // With --accept-gaps, a gap can become a hole, whose advised trim removes live records.
      if (was_refused_ && is_trimmed_in(node_.store(), record)) continue;
      if (!s.fates.is_dead(record.offset))
        return fmt::format("offset {} of {} is lost", record.offset, record.stream);
      if (record.position < proven_end && fate.dead > end.value() &&
          !is_trimmed_in(node_.store(), record)) {
        return fmt::format("a takeover at position {} has silently lost offset {} of {}, which {}",
                           end.value(), record.offset, record.stream, fate.text());
      }
    }
  }
  return known == found->size() ? "" : "the log has records that the model lacks";
}

// The discard comes late, so that `erased_to` has time to go wrong.
std::string recovery_drill::check_erasure(const watched_bucket& original) {
  const record_offset end = node_.erase_everything();
  const auto is_erased = [&] { return node_.erased_to() >= end; };
  if (!run_until(2 * lone_node::k_erase_ms, {}, is_erased) &&
      !run_until(k_drill_step_ms, {.discard = true}, is_erased))
    return in_vain("erasure");
  for (const auto& [token, pack] : original.packs()) {
    if (bucket_->objects().find(pack.name) == nullptr) continue;
    for (const shared_bytes& bytes : pack.records) {
      const auto values = decode_records(bytes.span());
      if (!values.empty() && values.front() != k_pointer_value)
        return fmt::format("all below {} counts as erased, but {} has record {}; state: {}",
                           node_.erased_to().value(), pack.name, values.front(),
                           head_of(node_.store()).ShortDebugString());
    }
  }
  return {};
}

std::string recovery_drill::in_vain(std::string_view awaited) const {
  return fmt::format("liveness: in vain it waits for {}; trouble: {}; state: {}", awaited,
                     node_.store().admission().uploads.get()->trouble,
                     head_of(node_.store()).ShortDebugString());
}

}  // namespace cairn::sim
