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
    owners_.edit_or_add(number) = who;
  }
}

std::string row_owners::format::save(const subject_id& who) {
  v1::OwnerRow row;
  row.set_subject(who);
  return row.SerializeAsString();
}

bool row_owners::format::load(std::uint64_t /*number*/, std::string_view body, subject_id& who) {
  v1::OwnerRow row;
  if (!parse_row(body, row)) return false;
  who = row.subject();
  return who != k_no_subject;
}

status row_owners::finish_restore() {
  owners_.for_each([this](std::uint64_t, subject_id who) { shares_.add(who); });
  return {};
}

}  // namespace cairn::actors
