#pragma once
// Which appends the log holds already: the state behind Idempotency-Key and Cairn-Producer-*.
//
// It depends only on the stamps in the committed log (proto/append_stamp.hpp), so it is the same on
// every replica. Time comes from the entries. The table is bounded: it keeps the newest keys, by
// count and age, and the most recently used producers. An append with an evicted identity counts as
// new.
//
// session_overlay covers uncommitted entries.

#include "proto/append_stamp.hpp"
#include "storage/base/bytes.hpp"
#include "storage/base/ids.hpp"
#include "storage/base/result.hpp"
#include "storage/base/units.hpp"

#include <cstdint>
#include <deque>
#include <list>
#include <span>
#include <unordered_map>
#include <vector>

namespace cairn::actors {

/// The same on all replicas of all versions that run together, except in tests.
struct session_limits {
  std::size_t keys_max = 65'536;
  unix_ms key_age_ms_max = 86'400'000;  ///< of the log's time: its entries' timestamps
  std::size_t producers_max = 4'096;
  std::size_t receipts_max = 5;  ///< of each producer
};

/// What session_table::serialize() never exceeds.
inline constexpr std::uint64_t k_session_bytes_max = 8 * k_mib_bytes;

/// The first answer to an append, and which body it was for.
struct session_receipt {
  std::uint64_t body_hash = 0;
  record_offset offset;  ///< of its first record
  std::uint32_t count = 0;
  unix_ms timestamp_ms = 0;
  term_id term;
  log_index index;

  bool operator==(const session_receipt&) const = default;
};

/// An append with an identity, and its place in the log.
struct stamped_append {
  proto::append_identity identity;
  session_receipt receipt;

  bool operator==(const stamped_append&) const = default;
};

/// An entry's place in the log, for stamps_of().
struct entry_place {
  log_index index;
  term_id term;
  record_offset base_offset;
  unix_ms timestamp_ms = 0;
  std::uint32_t record_count = 0;
};

/// The stamped appends of a data entry, in order. An entry without stamps costs one comparison.
/// Stamps that do not match the entry are ignored, on every replica.
[[nodiscard]] std::vector<stamped_append> stamps_of(const entry_place& at, byte_span payload);

/// Owner: one thread.
class session_table {
public:
  struct producer {
    hash128 id{};
    std::uint64_t epoch = 0;
    std::uint64_t last_seq = 0;

    struct numbered {
      std::uint64_t seq = 0;
      session_receipt receipt;
      bool operator==(const numbered&) const = default;
    };
    std::vector<numbered> receipts;  ///< ascending, the last ones

    bool operator==(const producer&) const = default;
    /// Null: not remembered, or never stored.
    [[nodiscard]] const session_receipt* find(std::uint64_t seq) const;
  };

  session_table() : session_table(session_limits{}) {}
  explicit session_table(const session_limits& limits);
  session_table(session_table&&) = default;
  session_table& operator=(session_table&&) = default;

  /// All entries up to here are in the table, or forgotten.
  [[nodiscard]] log_index applied() const { return applied_; }
  /// Applies the stamps of the committed entry at `index`. Ignores entries already applied, because
  /// a saved state may be newer than the log's start. Callers may skip entries without stamps.
  void apply(log_index index, std::span<const stamped_append> appends);
  /// Every entry up to `index` has been applied, or has no stamps.
  void advance(log_index index);

  /// The receipt of a key. `log_time_ms` is the timestamp of the newest entry: a key that would be
  /// too old for an entry of that time is forgotten already. Null: unknown.
  [[nodiscard]] const session_receipt* find_key(const hash128& key, unix_ms log_time_ms) const;
  [[nodiscard]] const producer* find_producer(const hash128& id) const;

  [[nodiscard]] std::size_t key_count() const { return keys_.size(); }
  [[nodiscard]] std::size_t producer_count() const { return producers_.size(); }

  /// The whole table (docs/formats/sessions.md). Equal tables give equal bytes.
  [[nodiscard]] shared_bytes serialize() const;
  /// corruption: not what serialize() made, or beyond `limits`; the detail says what is wrong.
  [[nodiscard]] static result<session_table> parse(byte_span bytes,
                                                   const session_limits& limits = {});

private:
  struct key_entry {
    hash128 key;
    session_receipt receipt;
  };
  struct hash_of {
    std::size_t operator()(const hash128& h) const { return load_le<std::size_t>(h.data()); }
  };
  using producer_list = std::list<producer>;

  void apply_key(const stamped_append& append);
  void apply_producer(const stamped_append& append);
  void forget_older(unix_ms log_time_ms);
  void forget_first_key();
  void add_key(const key_entry& entry);

  session_limits limits_;
  log_index applied_;
  std::deque<key_entry> keys_;   // in the order of the log
  std::uint64_t forgotten_ = 0;  // keys that have left keys_ at its front
  std::unordered_map<hash128, std::uint64_t, hash_of> key_numbers_;  // counts from the first key
  producer_list producers_;                                          // most recently used last
  std::unordered_map<hash128, producer_list::iterator, hash_of> by_id_;
};

}  // namespace cairn::actors
