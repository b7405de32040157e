// Recognises appends that are already in the log: the state behind Idempotency-Key and
// Cairn-Producer-*. The rules are in docs/reference/appends.md.
#pragma once

#include "actors/state/producers/producer_fences.hpp"
#include "actors/state/rows/row_owners.hpp"
#include "actors/state/rows/state_rows.hpp"
#include "actors/state/rows/state_table.hpp"
#include "proto/command.hpp"

#include <boost/container/deque.hpp>
#include <list>
#include <map>
#include <set>

namespace cairn::actors {

/// The same on all replicas. Only tests use other values.
struct identity_limits {
  unix_ms guaranteed_ms = 600'000;    ///< every identity is kept at least this long
  std::size_t keys_max = 13'000'000;  ///< more than 20,000 a second for that time
  std::size_t producers_max = 1'000'000;
  std::size_t kept_longer = 65'536;  ///< this many newest keys and producers are kept longer
  unix_ms key_age_ms_max = 86'400'000;
  std::size_t fences_max = 2'000'000;  ///< producers that are kept without their receipts
};

/// Pure. Owner: one thread at a time.
class identity_table final : public state_table {
public:
  identity_table(table_list& tables, const identity_limits& limits)
      : state_table(tables, {row_kind::identities},
                    {row_kind::keys, row_kind::producer, row_subkind::key_owners}),
        limits_(limits),
        fences_(tables, limits.fences_max),
        producer_owners_(tables, row_subkind::producer_owner, state_part::producers, "producers") {}

  /// The outcome of a write with a known identity; nothing if the write is new. `stream_id` is the
  /// lowest id of its streams; 0: none exists.
  [[nodiscard]] std::optional<append_outcome> judge(std::span<const proto::command> write,
                                                    std::uint64_t stream_id) const;
  /// The same for a Kafka producer, whose stream exists. `stream_is_new`: it never had a record.
  /// `break_end`: see break_table::last_end().
  [[nodiscard]] std::optional<append_outcome> judge_batch(std::span<const proto::command> write,
                                                          std::uint64_t stream_id,
                                                          bool stream_is_new,
                                                          std::uint64_t break_end) const;
  /// Keeps the outcome of a new write that was stored, or has missed its condition. `stream_id` is
  /// the highest id of its streams; 0: the first does not exist.
  void remember(std::span<const proto::command> write, std::uint64_t stream_id,
                const append_outcome& outcome);
  /// Forgets a bounded number of identities that have expired at log time `now_ms`. The time up to
  /// `leapt_to_ms` may not have passed, so the newest keys get their guaranteed time after it.
  void forget_old(unix_ms now_ms, unix_ms leapt_to_ms = 0);
  /// Forgets the oldest, until at most so many are left. See first_release_rules.hpp.
  void forget_beyond(std::size_t keys, std::size_t producers);
  /// Call it whenever stream_table::rules() rises.
  void use_rules(std::uint64_t cluster_version);

  /// The last stored write of this command's producer; nothing if there is none.
  [[nodiscard]] std::optional<proto::append_identity> last_of_producer(
      const proto::command& first, std::uint64_t stream_id) const;
  /// True if this command's key was used, even in a stream that has been deleted since.
  [[nodiscard]] bool knows_key(const proto::command& first) const;

  /// What the first write with a key has done in its first stream.
  struct key_use {
    bool stored = false;  ///< false: it missed a condition, and the rest is 0
    std::uint64_t offset = 0;
    std::uint64_t position = 0;
    std::uint64_t newest_stream_id = 0;  ///< of all its streams
  };
  /// Names a key together with its stream. @pre the command has a key.
  [[nodiscard]] static hash128 name_of_key(const proto::command& first);
  /// Nothing: the key is unused, or forgotten.
  [[nodiscard]] std::optional<key_use> use_of_key(const hash128& name) const;

  [[nodiscard]] std::size_t key_count() const { return keys_.size(); }
  [[nodiscard]] std::size_t producer_count() const { return producers_.size(); }
  [[nodiscard]] std::uint64_t keys_of(subject_id who) const { return key_shares_.held_by(who); }
  [[nodiscard]] std::uint64_t producers_of(subject_id who) const {
    return producer_owners_.shares().held_by(who);
  }
  /// How many more receipts there would be after remember(). @pre the write has an identity.
  [[nodiscard]] std::size_t receipts_added_by(std::span<const proto::command> write) const;
  /// True if forget_old() would forget something that is kept only for `guaranteed_ms`.
  [[nodiscard]] bool has_expired(unix_ms now_ms) const;

  void count_memory(state_bytes& to) const override {
    to[state_part::keys] += key_count() * cost::k_receipt;
    to[state_part::producers] +=
        producer_count() * cost::k_producer + producer_receipts_ * cost::k_receipt;
  }
  void put_head(state_rows& to) const override;
  void mark_all_changed() override;
  void take_slice(state_rows& to) override;
  bool restore(row_type type, std::uint64_t number, std::string_view body) override;
  status finish_restore() override;

private:
  /// A write to several streams has one receipt per stream. The first has the highest of their
  /// ids. From k_cluster_version_undo, the others have the `term` 0, their own `stream_id`, and the
  /// first stream's id as `position`.
  struct receipt {
    hash128 name{};
    std::uint64_t body_hash = 0;
    std::uint64_t stream_id = 0;
    std::uint64_t offset = 0;
    std::uint64_t position = 0;  // for a missed condition: the index of the failed part
    unix_ms timestamp_ms = 0;
    std::uint64_t term = 0;  // 0: the write missed a condition
    std::uint64_t index = 0;
    subject_id subject = k_no_subject;  // only of keys
  };
  struct by_name {
    static const hash128& of(const receipt& r) { return r.name; }
    static std::size_t hash(const hash128& name) { return load_le<std::size_t>(name.data()); }
  };
  /// With the small blocks of std::deque, growing the list of blocks would copy megabytes.
  using key_queue =
      boost::container::deque<receipt, void,
                              boost::container::deque_options_t<boost::container::block_size<256>>>;
  struct producer {
    std::uint64_t row = 0;
    hash128 name{};
    std::uint64_t epoch = 0;
    std::uint64_t last_seq = 0;
    std::vector<std::vector<receipt>> writes{};  // the last few, up to last_seq

    [[nodiscard]] const receipt& last() const { return writes.back().front(); }
    [[nodiscard]] producer_fence fence() const { return {name, last().stream_id, epoch, last_seq}; }
    /// The receipts of all streams but the first of each write.
    [[nodiscard]] std::uint64_t extra_receipts() const;
  };
  /// What is known of a producer.
  struct producer_facts {
    producer_fence fence;
    const producer* recent = nullptr;  // null: it has no receipts
  };

  [[nodiscard]] std::optional<append_outcome> judge_key(std::span<const proto::command> write,
                                                        std::uint64_t stream_id) const;
  [[nodiscard]] std::optional<append_outcome> judge_producer(std::span<const proto::command> write,
                                                             std::uint64_t stream_id) const;
  [[nodiscard]] std::optional<append_outcome> admit_producer(std::span<const proto::command> write,
                                                             bool is_recent) const;
  [[nodiscard]] std::optional<producer_facts> find_producer(const proto::command& first) const;
  /// A write that can store nothing is safe to repeat.
  [[nodiscard]] bool takes_no_key(std::span<const proto::command> write) const;
  [[nodiscard]] static append_outcome replay(const receipt& r, const proto::command& first);
  static void replay_other(const receipt& other, append_outcome& to);
  [[nodiscard]] static append_outcome gap(std::uint64_t next_seq);
  [[nodiscard]] static append_outcome too_old(std::uint64_t next_seq);
  [[nodiscard]] static append_outcome fenced();
  void index_key(const receipt& r);
  void forget_oldest_key();
  void forget_oldest_producer();
  /// Call count_out() before a producer's writes or owner change, and count_in() afterwards.
  void count_in(producer& p);
  void count_out(const producer& p);
  void forget_old_producers(unix_ms now_ms);
  void forget_extra_receipts(unix_ms now_ms);
  void take_keys(state_rows& to);
  void restore_numbers(row_kind kind, std::uint64_t number, varint_reader& value);
  static void put(std::string& to, const receipt& r);
  [[nodiscard]] static receipt take(varint_reader& from);

  const identity_limits limits_;
  key_queue keys_;               // oldest first
  std::uint64_t first_key_ = 0;  // number of keys_[0]
  hash_index<const receipt, by_name> key_index_;
  std::list<producer> producers_;  // most recently used last
  std::map<hash128, std::list<producer>::iterator> producers_by_name_;
  std::uint64_t last_producer_ = 0;
  std::uint64_t producer_receipts_ = 0;
  std::uint64_t extra_receipts_ = 0;
  // Producers with many extra receipts, by the position of their last write and their row.
  std::map<std::pair<std::uint64_t, std::uint64_t>, producer*> wide_producers_;
  producer_fences fences_;  // a producer that has returned hides its fence

  shared_limit key_shares_{"idempotency keys"};
  shared_limit extra_receipt_shares_{"receipts of producers that append to several streams"};
  row_owners producer_owners_;
  bool safeguards_ = false;  // the rules of k_cluster_version_safeguards apply
  bool keeps_ids_ = false;   // and those of k_cluster_version_undo

  // As of the last take_slice().
  std::uint64_t saved_first_key_ = 0;
  std::uint64_t saved_end_key_ = 0;
  std::uint64_t saved_owner_rows_end_ = 0;  // no row of key owners has this number or a higher one
  std::map<std::uint64_t, const producer*> changed_producers_;  // by row; null: forgotten
  row_sweep<hash128> producer_sweep_;
};

}  // namespace cairn::actors
