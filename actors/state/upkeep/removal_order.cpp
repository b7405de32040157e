#include "actors/state/upkeep/removal_order.hpp"

#include <deque>

namespace cairn::actors {
namespace {

/// Invariant: `taken_` has the numbers of `chosen_`.
class removal_chooser {
public:
  removal_chooser(const removal_table& kept, std::uint64_t bucket_end, std::uint64_t wanted_bytes)
      : kept_(kept), bucket_end_(bucket_end), wanted_bytes_(wanted_bytes) {}

  void take_routine() {
    std::uint64_t last_entry = 0;
    for (const std::uint64_t number : kept_.routine()) {
      const v1::RemovalRow& trim = row(number);
      if (has_enough() && trim.index() != last_entry) break;
      const std::uint64_t id = trim.streams(0).id();
      // Files hold a stream from its oldest row, so the end of a later one frees nothing.
      const auto before = kept_.row_before(id, number);
      if ((before && !taken_.contains(*before)) || !has_records_on_disk(id)) continue;
      take(number);
      last_entry = trim.index();
    }
  }

  void take_by_subject() {
    struct share {
      std::uint64_t bytes = 0;
      std::deque<std::uint64_t> rows;
    };
    std::map<std::string_view, share> shares;
    for (const auto& [entry, number] : kept_.ordinary()) {
      if (taken_.contains(number)) continue;
      if (!row(number).streams().empty()) by_name_[name_of(number)].insert(number);
      if (const std::uint64_t bytes = bytes_of(number); bytes != 0) {
        share& own = shares[row(number).subject()];
        own.bytes += bytes;
        own.rows.push_back(number);
      }
    }
    std::set<std::pair<std::uint64_t, std::string_view>> by_bytes;
    for (const auto& [subject, own] : shares)
      by_bytes.emplace(own.bytes, subject);
    while (!has_enough() && !by_bytes.empty()) {
      const std::string_view subject = by_bytes.extract(std::prev(by_bytes.end())).value().second;
      share& own = shares.at(subject);
      take_with_older(own.rows.front());
      own.bytes -= bytes_of(own.rows.front());
      own.rows.pop_front();
      if (!own.rows.empty()) by_bytes.emplace(own.bytes, subject);
    }
  }

  /// Any row of a stream that exists also keeps what its retention has taken since.
  void take_those_that_pin() {
    const auto pins = [this](const v1::KeptStream& s) {
      return kept_.deleted(s.id()) == nullptr && has_records_on_disk(s.id());
    };
    for (const auto& [entry, number] : kept_.ordinary()) {
      if (!has_enough() && std::ranges::any_of(row(number).streams(), pins))
        take_with_older(number);
    }
  }

  [[nodiscard]] bool has_enough() const { return chosen_.bytes >= wanted_bytes_; }
  [[nodiscard]] removal_choice result() && { return std::move(chosen_); }

private:
  [[nodiscard]] const v1::RemovalRow& row(std::uint64_t number) const {
    return *kept_.all().at(number);
  }
  [[nodiscard]] std::string_view name_of(std::uint64_t number) const {
    return first_partition_of(row(number).streams(0).name());
  }
  [[nodiscard]] bool has_records_on_disk(std::uint64_t stream_id) const {
    return kept_.last_position_of(stream_id) >= bucket_end_;
  }

  [[nodiscard]] std::uint64_t bytes_of(std::uint64_t number) const {
    // It is no removal, and ends with the earlier rows of its streams.
    if (row(number).kind() == v1::RemovalRow::GONE) return 0;
    // What a shorter retention of the cluster keeps is not known.
    if (row(number).streams().empty()) return wanted_bytes_;
    std::uint64_t bytes = 0;
    for (const v1::KeptStream& s : row(number).streams())
      bytes += s.last_position() >= bucket_end_ ? bytes_removed_from(s) : 0;
    return bytes;
  }

  void take(std::uint64_t number) {
    if (!taken_.insert(number).second) return;
    chosen_.numbers.push_back(number);
    chosen_.bytes += bytes_of(number);
  }

  // An undo takes the newest removal of a name, so an older one must not outlive it. And the rows
  // of a topic's partitions are one removal if they share an entry.
  void take_with_older(std::uint64_t number) {
    if (row(number).streams().empty()) return take(number);
    // Empty if all its rows were routine, because an undo holds its newest trim.
    std::set<std::uint64_t>& rows = by_name_[name_of(number)];
    while (!rows.empty() && row(*rows.begin()).index() <= row(number).index())
      take(rows.extract(rows.begin()).value());
  }

  const removal_table& kept_;
  const std::uint64_t bucket_end_;
  const std::uint64_t wanted_bytes_;
  removal_choice chosen_;
  std::set<std::uint64_t> taken_;
  std::map<std::string_view, std::set<std::uint64_t>> by_name_;  // ordinary rows that are left
};

}  // namespace

removal_choice choose_removals(const removal_table& kept, std::uint64_t bucket_end,
                               std::uint64_t bytes, bool only_routine) {
  removal_chooser chooser(kept, bucket_end, bytes);
  chooser.take_routine();
  if (!only_routine && !chooser.has_enough()) {
    chooser.take_by_subject();
    chooser.take_those_that_pin();
  }
  return std::move(chooser).result();
}

}  // namespace cairn::actors
