#include "actors/history/pack_confirmer.hpp"

#include "storage/base/planted_bug.hpp"

namespace cairn::actors {
namespace {

std::uint64_t reported_by(const v1::HistoryRow& head, raft::node_id node) {
  const auto found = std::ranges::find(head.readers(), node.value(), &v1::HistoryRow::Reader::node);
  return found == head.readers().end() ? 0 : found->position();
}

bool hints_at_wrong_target(const status& outcome) {
  return outcome.code() == errc::not_found || outcome.code() == errc::invalid_argument;
}

}  // namespace

void pack_confirmer::set_voters(raft::node_id self, std::vector<raft::node_id> voters) {
  self_ = self;
  voters_ = std::move(voters);
}

bool pack_confirmer::advance(const v1::HistoryRow& head) {
  const std::uint64_t confirmed =
      std::max(node_.streams->confirmed_to().value(), node_.local_from());
  const bool was_repaired = std::exchange(last_repair_, head.last_repair()) != head.last_repair();
  read_to_ = was_repaired ? confirmed : std::max(read_to_, confirmed);
  checked_to_ = was_repaired ? confirmed : std::max(checked_to_, confirmed);
  const std::uint64_t written = std::max(head.last_commit(), head.catalog().job());
  if (std::exchange(last_written_, written) != written) reading_.at_ns = 0;

  bool has_more = false;
  if (reading_.is_due(node_.now_ns())) {
    const auto [pack, end] = node_.history([this](const history_table& all) {
      return std::pair(all.object_after(read_to_), all.end());
    });
    status seen = read(pack);
    if (seen) read_to_ = std::max(read_to_, pack ? pack->end() : end);
    has_more = seen && pack;
    const char* const attempted =
        seen ? "find the cluster's history" : "read a new pack, so this node keeps its records";
    if (hints_at_wrong_target(seen)) seen_catalog_ = 0;
    if (const status checked = check_target(head); seen) seen = checked;
    if (hints_at_wrong_target(seen))
      seen = error{seen.code(),
                   seen.error().detail + "; check that all nodes share this --history-target"};
    reading_.settle(node_.now_ns(), attempted, seen);
  }
  node_.found_to = std::max(read_to_, reported_by(head, self_));
  node_.streams->confirm_to(record_offset(confirmed));
  return has_more;
}

bool pack_confirmer::confirm(const v1::HistoryRow& head, bool alone, bool lacks_room) {
  const bool has_more = check_again(lacks_room);
  const std::uint64_t confirmed = node_.streams->confirmed_to().value();
  const std::uint64_t shared = alone || planted(85) ? read_to_ : read_by_majority(head, read_to_);
  CAIRN_CHECK(confirmed <= checked_to_ && checked_to_ <= read_to_,
              "position {} is confirmed, {} is checked, and {} was read", confirmed, checked_to_,
              read_to_);
  node_.streams->confirm_to(record_offset(std::clamp(shared, confirmed, checked_to_)));
  return has_more;
}

bool pack_confirmer::check_again(bool lacks_room) {
  const pack_row pack = node_.history(&history_table::object_after, checked_to_);
  if (std::exchange(suspect_, pack) != pack) {
    checking_ = {};
    damaged_ = nullptr;
  }
  waits_ = false;
  if (node_.ages.is_trusted() || !pack || pack->begin() >= read_to_) {
    checked_to_ = read_to_;
    return false;
  }
  if (pack->end() > read_to_) return false;
  waits_ = !lacks_room && !node_.ages.is_settled(*pack);
  if (waits_ || !checking_.is_due(node_.now_ns())) return false;
  const status seen = node_.read_anew(*pack);
  const bool is_here = pack->begin() >= node_.local_from();
  damaged_ = is_here && node_.shows_loss(seen, checking_) ? pack : nullptr;
  if (seen) checked_to_ = pack->end();
  return checking_.settle(node_.now_ns(), "read a pack again, so this node keeps its records",
                          seen);
}

status pack_confirmer::read(const pack_row& pack) {
  lost_ = nullptr;
  if (!pack) return {};
  const auto file = node_.packs->open(*pack);
  std::vector<storage::run> first;
  status seen = file->scan(0, 0, 1, false, first);
  node_.packs->used(file, seen);
  if (pack->begin() >= node_.local_from() && node_.shows_loss(seen, reading_)) lost_ = pack;
  return seen;
}

// A member that lags misses packs in the right place too, but finds a later catalog there.
status pack_confirmer::check_target(const v1::HistoryRow& head) {
  if (seen_catalog_ == head.catalog().job()) {
    node_.streams->set_target_is_wrong(false);
    return {};
  }
  status found = node_.bucket.open();
  if (found) {
    const auto listed = node_.bucket.objects().list(k_catalog_prefix);
    const auto is_recent = [&](const auto& one) {
      return job_of(one.first) >= head.catalog().job();
    };
    if (!listed) {
      found = listed.error();
    } else if (std::ranges::none_of(*listed, is_recent)) {
      found = error{errc::not_found,
                    node_.bucket.objects().describe(name_of(head.catalog())) + " is missing"};
    }
  }
  if (found) node_.found_catalog = seen_catalog_ = head.catalog().job();
  // An outage says nothing about the target, and neither does a refusal after it has worked.
  if (!std::exchange(has_checked_, true) || found || hints_at_wrong_target(found))
    node_.streams->set_target_is_wrong(!found && found.code() != errc::unavailable);
  return found;
}

std::uint64_t pack_confirmer::read_by_majority(const v1::HistoryRow& head,
                                               std::uint64_t own) const {
  std::vector<std::uint64_t> positions;
  positions.reserve(voters_.size());
  for (const raft::node_id voter : voters_)
    positions.push_back(voter == self_ ? own : reported_by(head, voter));
  std::ranges::sort(positions, std::greater());
  return positions.empty() ? 0 : positions[positions.size() / 2];
}

maybe_command pack_confirmer::report(const v1::HistoryRow& head) const {
  // During a copy, this node may have let go of packs that its state does not name yet.
  const std::uint64_t position = std::min(read_to_, node_.history(&history_table::end));
  const std::uint64_t reported = reported_by(head, self_);
  // After a restart, its own report tells a node that its target once had the packs.
  const std::uint64_t known = node_.ages.is_trusted() ? read_by_majority(head, reported) : 0;
  if (std::ranges::count(voters_, self_) == 0 || position <= std::max(reported, known))
    return std::nullopt;
  v1::HistoryCommand c;
  c.mutable_read()->set_node(self_.value());
  c.mutable_read()->set_position(position);
  c.mutable_read()->set_last_repair(last_repair_);
  for (const raft::node_id voter : voters_)
    c.mutable_read()->add_voters(voter.value());
  return c;
}

}  // namespace cairn::actors
