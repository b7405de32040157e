#pragma once
// Identities of uncommitted appends, and the check of a new append against them and the committed
// state. Pure, like session_table.

#include "actors/state/session_table.hpp"

#include <cstdint>
#include <deque>
#include <optional>
#include <unordered_map>
#include <vector>

namespace cairn::actors {

/// Mirrors the end of the log: callers that append or truncate must update this too. Owner: one
/// thread.
class session_overlay {
public:
  struct entry {
    log_index index;
    std::vector<stamped_append> appends;  ///< not empty
    bool operator==(const entry&) const = default;
  };

  /// @pre `index` is beyond those before it. Entries without stamps need not be told.
  void append(log_index index, std::vector<stamped_append> appends);
  /// The entries from `first_removed` on have gone.
  void truncate_from(log_index first_removed);
  void clear();
  /// Everything up to `commit` is committed: moves it into `table`.
  /// @returns whether there was anything.
  bool settle(log_index commit, session_table& table);

  /// An append of this key is in flight.
  [[nodiscard]] bool has_key(const hash128& key) const { return keys_.contains(key); }
  struct place {
    std::uint64_t epoch = 0;
    std::uint64_t seq = 0;
    auto operator<=>(const place&) const = default;
  };
  /// This producer's last append in flight, if any.
  [[nodiscard]] std::optional<place> last_of(const hash128& producer) const;
  [[nodiscard]] bool has(const hash128& producer, const place& at) const;

  [[nodiscard]] const std::deque<entry>& entries() const { return entries_; }
  [[nodiscard]] bool empty() const { return entries_.empty(); }

private:
  struct hash_of {
    std::size_t operator()(const hash128& h) const { return load_le<std::size_t>(h.data()); }
  };

  void forget(const stamped_append& append, bool first);

  std::deque<entry> entries_;
  std::unordered_map<hash128, std::uint32_t, hash_of> keys_;  // with how many times it is there
  std::unordered_map<hash128, std::deque<place>, hash_of> producers_;  // in the order of the log
};

enum class session_verdict : std::uint8_t {
  append,  ///< it is the next one: store it
  replay,  ///< it is stored already: answer with the first receipt
  /// A duplicate, or an append that affects the verdict, is in flight. Check again once it is
  /// committed or truncated.
  wait,
  key_reused,        ///< another body is stored under this key or number
  sequence_gap,      ///< an append before this one is missing
  producer_fenced,   ///< a newer epoch has begun
  sequence_too_old,  ///< it is stored, or was, but its receipt is forgotten
};

struct session_judgement {
  session_verdict verdict = session_verdict::append;
  const session_receipt* receipt = nullptr;  ///< of replay; the table's
  std::uint64_t expected_seq = 0;            ///< of sequence_gap, sequence_too_old
  bool same_in_flight = false;               ///< for wait: a duplicate of this append is in flight
};

/// Decides what to do with a stamped append that follows everything in `pending`. `log_time_ms` is
/// the newest entry's timestamp. Pending entries may be truncated, so on their own they yield only
/// append, wait or sequence_gap.
[[nodiscard]] session_judgement judge(const session_table& committed,
                                      const session_overlay& pending,
                                      const proto::append_stamp& stamp, unix_ms log_time_ms);

}  // namespace cairn::actors
