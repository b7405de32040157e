// Chooses the streams and removals that an undo is about.
#pragma once

#include "apps/backup/undo/undo.hpp"
#include "proto/cairn/v1/undo.pb.h"

namespace cairn::backup {

/// A *topic* here is also a plain stream. Its name may have had several *generations*. Removals are
/// known by their numbers, which rise with time and are never 0. Pure.
class removal_index {
public:
  /// `jumps` are the cluster's. Only a choice with a position needs them.
  removal_index(undo_choice choice, log_jumps jumps)
      : choice_(std::move(choice)), jumps_(std::move(jumps)) {}

  /// Pass the pages of removals in order. corruption.
  status add_removals(const proto::backup_page& page);
  void add_existing(const proto::saved_stream& s);

  /// The streams to ask for. Sets the plan's `prefix`, `removed_before` and `passed_over`.
  [[nodiscard]] std::vector<removed_place> choose(undo_plan& plan) const;
  /// From now on, choose() takes an earlier removal for this topic.
  void pass_over(const std::string& topic, std::uint64_t number) { passed_[topic] = number; }
  /// @pre a chosen place has it.
  [[nodiscard]] const v1::RemovalRow& row(std::uint64_t number) const { return rows_.at(number); }
  /// True if records after those of this chosen stream are gone too.
  [[nodiscard]] bool has_lost_later(const proto::saved_stream& s) const;
  /// The matching removals that have shortened the cluster's retention.
  [[nodiscard]] const std::vector<std::uint64_t>& of_cluster() const { return of_cluster_; }
  /// The offsets at which a trim has taken all records of this stream.
  [[nodiscard]] std::set<std::uint64_t> emptied_at(std::uint64_t id) const {
    return emptied_at_.contains(id) ? emptied_at_.at(id) : std::set<std::uint64_t>();
  }

  // For these, `s` must be a chosen stream.

  /// Its lowest offset now. Nothing if it was deleted.
  [[nodiscard]] std::optional<std::uint64_t> lowest_now(const proto::saved_stream& s) const;
  /// The newest matching deletion of a used stream whose name `s` has taken. Nothing if there is
  /// none, or if `s` is the copy that has brought that stream back.
  [[nodiscard]] std::optional<std::uint64_t> deletion_before(const proto::saved_stream& s) const;
  /// The matching removals of its topic below `number`, newest first, back to its creation.
  [[nodiscard]] std::vector<std::uint64_t> removals_before(const proto::saved_stream& s,
                                                           std::uint64_t number) const;
  /// Asks for it as it was right before this removal.
  [[nodiscard]] removed_place place_of(const proto::saved_stream& s, std::uint64_t number) const;

private:
  struct member {
    std::string name;
    std::set<std::uint64_t> rows;
    std::uint64_t deleted_by = UINT64_MAX;
    std::uint64_t gone_to = 0;     // an offset
    std::uint64_t trimmed_to = 0;  // by its rows
    unix_ms created_ms = 0;        // 0: not known

    /// Its first row from `number` on; 0: none.
    [[nodiscard]] std::uint64_t row_from(std::uint64_t number) const;
  };
  using members = std::map<std::uint64_t, member>;  // by id

  /// Null: the choice is about other streams.
  member* member_for(const std::string& name, std::uint64_t id);
  [[nodiscard]] const members& topic_of(const proto::saved_stream& s) const;
  [[nodiscard]] bool matches(std::uint64_t number) const;
  /// The removals that match, each with the id of one of its streams.
  [[nodiscard]] std::map<std::uint64_t, std::uint64_t> candidates(const members& topic) const;
  /// Removes the newest request from `found`, and returns its first removal.
  std::uint64_t take_newest(std::map<std::uint64_t, std::uint64_t>& found) const;

  const undo_choice choice_;
  const log_jumps jumps_;
  std::map<std::uint64_t, v1::RemovalRow> rows_;
  std::vector<std::uint64_t> of_cluster_;  // that match
  std::map<std::string, members> topics_;
  std::map<std::string, std::uint64_t> passed_;
  std::map<std::uint64_t, std::set<std::uint64_t>> emptied_at_;
};

}  // namespace cairn::backup
