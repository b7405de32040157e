// The rows of all streams: by id, by name, and in the order of their names. It does the work of a
// row_table, but is tuned for millions of rows, of which each append changes one.
#pragma once

#include "actors/state/rows/hash_index.hpp"
#include "actors/state/rows/name_index.hpp"
#include "actors/state/rows/row_sweep.hpp"
#include "actors/state/streams/stream_row.hpp"
#include "storage/base/result.hpp"

namespace cairn::actors {

/// Invariant: the three indexes have the same streams. A pointer to a stream is valid until its
/// erase(). Pure. Owner: one thread at a time.
class stream_index {
public:
  using in_order = name_index<stream_row>;

  [[nodiscard]] std::size_t size() const { return by_id_.size(); }
  /// Null: there is none.
  [[nodiscard]] const stream_row* find(std::string_view name) const { return by_name_.find(name); }
  [[nodiscard]] const stream_row* find(std::uint64_t id) const {
    const auto* const found = by_id_.find(id);
    return found == nullptr ? nullptr : found->get();
  }
  [[nodiscard]] const in_order& ordered() const { return ordered_; }
  /// The lowest id that is at least `from`.
  [[nodiscard]] std::optional<std::uint64_t> first_from(std::uint64_t from) const {
    return by_id_.first_from(from);
  }
  [[nodiscard]] static std::size_t hash(std::string_view name);
  /// Starts to load the streams whose names have these hashes into the processor's cache.
  void prefetch(std::span<const std::size_t> hashes) const {
    for (const std::size_t one : hashes)
      by_name_.prefetch(one);
  }

  /// @pre both are new.
  stream_row& add(std::uint64_t id, std::string_view name);
  /// Marks one of its streams for the next checkpoint.
  stream_row& edit(const stream_row& s) {
    if (!std::exchange(s.changed, true)) changed_.push_back(s.id);
    return const_cast<stream_row&>(s);
  }
  void erase(const stream_row& s);
  [[nodiscard]] std::size_t changed_count() const { return changed_.size(); }

  /// An estimate for all streams. It is not replicated, so no outcome may depend on it.
  [[nodiscard]] std::uint64_t memory_bytes() const { return memory_bytes_; }
  /// Updates that estimate after the stream has grown. A checkpoint does so for all changed ones.
  void measure(const stream_row& s);

  /// As in state_table.
  void mark_all_changed();
  void take_slice(state_rows& to);
  /// The place for a row that is being loaded. No lookup finds it before finish_restore().
  stream_row& restore(std::uint64_t id, std::string_view name);
  /// corruption: two streams have the same name. @pre it had only the default stream.
  [[nodiscard]] status finish_restore();

private:
  struct by_name {
    static std::string_view of(const stream_row& s) { return s.name; }
    static std::size_t hash(std::string_view name) { return stream_index::hash(name); }
  };

  id_table<std::unique_ptr<stream_row>> by_id_;
  hash_index<stream_row, by_name> by_name_;
  in_order ordered_;
  std::vector<std::unique_ptr<stream_row>> restored_;
  std::vector<std::uint64_t> changed_;
  row_sweep<std::uint64_t> sweep_;
  std::uint64_t memory_bytes_ = 0;
};

}  // namespace cairn::actors
