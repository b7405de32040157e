#include "actors/state/rows/row_owners.hpp"

#include "proto/cairn/v1/state.pb.h"

namespace cairn::actors {

std::optional<append_outcome> over_share(const shared_limit& shares, subject_id who,
                                         std::uint64_t more, std::uint64_t used,
                                         std::uint64_t limit) {
  auto why = shares.refusal(who, more, used, limit);
  if (!why) return std::nullopt;
  return append_outcome{.code = errc::overloaded, .detail = *std::move(why)};
}

subject_id row_owners::of(std::uint64_t number) const {
  const subject_id* const found = owners_.find(number);
  return found == nullptr ? k_no_subject : *found;
}

void row_owners::set(std::uint64_t number, subject_id who) {
  const subject_id before = of(number);
  // A higher number does not fit the key of a row, so its owner would be lost in a checkpoint.
  if (who == before || number >> (64 - k_row_kind_bits - k_row_subkind_bits) != 0) return;
  shares_.remove(before);
  shares_.add(who);
  if (who == k_no_subject) {
    owners_.erase(number);
  } else {
    owners_[number] = who;
  }
  changed_.insert(number);
}

void row_owners::mark_all_changed() {
  changed_.clear();
  sweep_.start();
}

void row_owners::take_slice(state_rows& to) {
  v1::OwnerRow row;
  const auto put = [&](std::uint64_t number) {
    row.set_subject(of(number));
    if (row.subject() == k_no_subject) {
      to.add(subkind_, number, std::nullopt);
    } else {
      to.add(subkind_, number, row.SerializeAsString());
    }
  };
  take_changed(changed_, to, put);
  sweep_.take(owners_, to, put);
}

bool row_owners::restore(row_subkind subkind, std::uint64_t number, const std::string& body,
                         varint_reader& from) {
  if (subkind != subkind_) return false;
  v1::OwnerRow row;
  if (!row.ParseFromString(body) || row.subject() == k_no_subject || owners_.contains(number)) {
    from.fail();
  } else {
    owners_[number] = row.subject();
    shares_.add(row.subject());
  }
  return true;
}

}  // namespace cairn::actors
