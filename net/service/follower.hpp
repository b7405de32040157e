#pragma once
// Reads a stream, or the whole log, page by page. Between two pages it holds only its place, so a
// reader that stalls costs no records in memory.

#include "net/service/filter_scan.hpp"
#include "net/service/request.hpp"

#include <algorithm>
#include <utility>

namespace cairn::net {

/// Invariant: after the first page, every read names the stream's id. So a reader never continues
/// in another stream of the same name; it fails with stream_deleted. Owner: the request's thread.
/// It must not move while a page is pending.
class follower {
public:
  /// `owner` outlives it. @pre `first` asks for records.
  follower(request& owner, read_request first) : owner_(&owner), question_(std::move(first)) {
    CAIRN_CHECK(question_.page() != nullptr, "only records can be followed");
    if (const auto* offset = std::get_if<record_offset>(&question_.page()->start)) next_ = *offset;
  }
  /// With a filter, pages have only its matches, and may be empty before the end: see filter_scan.
  follower(request& owner, read_request first, filter_ptr filter, scan_reach reach);

  /// Reads the page at next(), or the first one. The limits are hints, as in read_page. `done`
  /// gets the outcome, and then calls advance() for the records that it has used.
  template <class Done>
  void ask(std::uint64_t max_records, std::uint64_t max_bytes, std::chrono::milliseconds wait,
           Done done) {
    const auto records = static_cast<std::uint32_t>(std::min(max_records, k_read_limit_max));
    if (std::holds_alternative<start_at_last>(start()))
      return ask_last({start(), records, max_bytes, wait}, std::move(done));
    if (!scan_) return ask_node(max_records, max_bytes, wait, std::move(done));
    ask_matches({{}, records, max_bytes, wait}, std::move(done));
  }

  void advance(record_offset to) { question_.page()->start = next_ = to; }

  /// Where it goes on: an offset, or a position in the whole log. A page with frames moves it to
  /// its first record.
  [[nodiscard]] record_offset next() const { return next_; }
  /// After the first page: next(), or a start time that no record has reached yet.
  [[nodiscard]] const read_start& start() { return question_.page()->start; }
  /// The end of the committed records, as of the latest page. Never below next().
  [[nodiscard]] record_offset end() const { return std::max(end_, next_); }
  /// end(), or where a filtered reader has used up its budget.
  [[nodiscard]] record_offset page_end() const {
    return scan_ ? std::min(end(), scan_->spent_at()) : end();
  }
  [[nodiscard]] bool is_filtered() const { return scan_ != nullptr; }
  /// For a page: that no examined record had a field of the filter, or that start_at_last has
  /// given up early. Printable ASCII; empty: there is nothing to tell.
  [[nodiscard]] std::string warning() const;
  /// Likewise for a reader without an end. It gets each of the two once.
  [[nodiscard]] std::string take_warning();
  /// The reader has a filter, and has seen each of its fields.
  [[nodiscard]] bool has_found_fields() const { return scan_ && scan_->survey().has_found_all(); }
  /// The `end_position` of a page of the log. Readers page until they reach it, so it is end().
  /// But an empty page from `latest` is how clients learn the end of the log, for example to prove
  /// an erasure. That one does not stop at an open transaction.
  [[nodiscard]] record_offset end_position() const { return std::max(end(), log_end_); }
  /// 0: no page has come yet, the stream does not exist, or this is the whole log.
  [[nodiscard]] std::uint64_t stream_id() const { return stream_id_; }
  /// Compaction or the filter may remove the record at next(): another reader's copy will not do.
  [[nodiscard]] bool may_be_removed() const { return is_filtered() || next_ < compact_to_; }
  /// The offset of the pending or failed read, unless that starts at a time, a cursor or an end.
  [[nodiscard]] std::optional<record_offset> asked_at() {
    const auto* const offset = std::get_if<record_offset>(&question_.page()->start);
    return offset == nullptr ? std::nullopt : std::optional(*offset);
  }
  /// Set if the cluster's retention has overtaken this reader of the log since the last call: the
  /// first position. The reader goes on, so the protocol must tell its client.
  [[nodiscard]] std::optional<record_offset> take_expired() { return std::exchange(expired_, {}); }
  /// The latest page was empty, and this node has long had no leader. Others may have more. A
  /// linearizable reader then fails with unavailable.
  [[nodiscard]] bool is_cut_off() const {
    return leaderless_for_ >= owner_->service().limits.cut_off;
  }

private:
  using page_handler = std::function<void(const outcome<records_reply>&)>;
  struct open_page;

  void ask_last(read_page wanted, page_handler done, tail_reply so_far = {});
  void ask_matches(read_page wanted, page_handler done);
  void scan_step(std::chrono::milliseconds wait, const std::shared_ptr<open_page>& page);
  void hand_over(const open_page& page);

  template <class Done>
  void ask_node(std::uint64_t max_records, std::uint64_t max_bytes, std::chrono::milliseconds wait,
                Done done) {
    read_page& page = *question_.page();
    page.max_records = static_cast<std::uint32_t>(std::min(max_records, k_read_limit_max));
    page.max_bytes = std::max<std::uint64_t>(max_bytes, 1);
    page.wait = wait;
    // Looks again at the moment at which the node counts as cut off.
    const auto left = owner_->service().limits.cut_off - leaderless_for_;
    if (leaderless_for_.count() > 0 && !is_cut_off()) page.wait = std::min(wait, left);
    owner_->read_as<records_reply>(question_, [this, done](outcome<records_reply>&& got) {
      if (const auto* reply = std::get_if<records_reply>(&got)) take(*reply);
      if (!must_be_current_ || !is_cut_off()) return void(done(std::move(got)));
      done(
          failure{errc::unavailable,
                  "this node has no leader, so it may lack newer records; read from another node"});
    });
  }

  void take(const records_reply& reply) {
    question_.linearizable = false;
    leaderless_for_ = {};
    if (reply.frames.empty()) leaderless_for_ = owner_->service().node.leaderless_for();
    stream_id_ = reply.stream_id;
    end_ = reply.stable;
    compact_to_ = reply.compact_to;
    if (auto* const query = std::get_if<records_query>(&question_.what)) {
      query->stream_id = reply.stream_id;
      query->needs_record = query->waits_for_stream = false;
      next_ = reply.first_offset();
    } else {
      // Spared topics have records before the first position. Paging through them loses nothing.
      if (asked_at() && std::max(reply.start, first_position_) < reply.first_position)
        expired_ = reply.first_position;
      first_position_ = reply.first_position;
      const bool asks_end = reply.frames.empty() && start() == read_start(start_before_end{});
      log_end_ = asks_end ? reply.bounds.next : record_offset{};
      next_ = reply.frames.empty() ? reply.searched_to : reply.frames[0].position;
    }
    // Keep a start time in the future until a record reaches it. A search of the log that ends
    // early has seen such records, though of other streams.
    if (!reply.frames.empty() || next_ < end_ || !std::holds_alternative<start_at_time>(start()))
      advance(next_);
  }

  request* owner_;
  read_request question_;
  std::shared_ptr<filter_scan> scan_;  // null: no filter. Only one copy of a follower is used
  bool must_be_current_ = question_.linearizable;
  std::chrono::milliseconds leaderless_for_{0};
  record_offset next_;
  record_offset end_;
  record_offset log_end_;                 // 0 unless the latest page has asked for it
  record_offset compact_to_{UINT64_MAX};  // unknown before the first page
  std::uint64_t stream_id_ = 0;
  record_offset first_position_;  // as of the latest page
  std::optional<record_offset> expired_;
  std::string start_warning_;
  bool has_warned_ = false;
};

}  // namespace cairn::net
