// Fetch: one wait for all partitions, then reads of those that have records, as many at once as are
// likely to fit. Those in the bucket come last, and the others wait only briefly for them.
#include "net/kafka/api/names.hpp"
#include "net/kafka/api/table.hpp"
#include "net/kafka/topic_settings.hpp"
#include "proto/record_walk.hpp"
#include "storage/base/log_line.hpp"

#include <list>

namespace cairn::net::kafka {
namespace {

/// Of a response, unless its first record is larger. The second holds while memory is short.
constexpr std::size_t k_fetch_bytes_max = 4 * k_mib_bytes;
constexpr std::size_t k_tight_fetch_bytes_max = 64 * k_kib_bytes;
/// What one request reads at most, including records that do not fit.
constexpr std::size_t k_fetch_work_bytes_max = 64 * k_mib_bytes;
/// A miss is a read whose first record does not fit. Once misses have cost this much, a request
/// stops looking for partitions with smaller records.
constexpr std::size_t k_missed_bytes_max = 256 * k_kib_bytes;
/// Any read costs about as much as one of this size.
constexpr std::size_t k_least_read_bytes = 4 * k_kib_bytes;
/// No topic or partition takes more in a response, apart from its name or records.
constexpr std::size_t k_fetch_row_bytes = 48;
constexpr std::size_t k_reads_at_once = 128;
constexpr std::chrono::milliseconds k_bucket_patience{200};
constexpr std::chrono::milliseconds k_unfinished_patience{500};
constexpr int k_first_version_with_ids = 13;
constexpr int k_first_version_with_zstd = 10;

struct fetch_request {
  struct partition {
    std::int32_t index = 0;
    std::int32_t leader_epoch = -1;
    std::int64_t offset = 0;
    std::int32_t last_epoch = -1;
    std::int64_t lowest_offset = -1;
    std::int32_t max_bytes = 0;
    void fields(auto& f) {
      f(index)(leader_epoch, since(9))(offset)(last_epoch, since(12))(lowest_offset, since(5));
      f(max_bytes);
    }
  };
  template <class Partition>
  struct topic {
    std::string name;
    uuid id{};
    std::vector<Partition> partitions{};
    void fields(auto& f) { f(name, until(12))(id, since(13))(partitions); }
  };
  std::int32_t replica = -1;
  std::int32_t max_wait_ms = 0;
  std::int32_t min_bytes = 0;
  std::int32_t max_bytes = 0;
  bool only_committed = false;
  std::int32_t session_id = 0;
  std::int32_t session_epoch = -1;
  std::vector<topic<partition>> topics;
  std::vector<topic<std::int32_t>> forgotten;
  std::string rack;
  void fields(auto& f) {
    f(replica)(max_wait_ms)(min_bytes)(max_bytes)(only_committed);
    f(session_id, since(7))(session_epoch, since(7))(topics)(forgotten, since(7))(rack, since(11));
  }
};

struct fetch_reply {
  struct partition {
    std::int32_t index = 0;
    error_code error{};
    std::int64_t next_offset = -1;  // the high watermark
    std::int64_t stable_offset = -1;
    std::int64_t lowest_offset = -1;
    std::vector<std::int64_t> aborted{};  // always empty: nobody gets aborted records
    std::int32_t preferred_replica = -1;
    blob records{};
    void fields(auto& f) {
      f(index)(error)(next_offset)(stable_offset)(lowest_offset, since(5))(aborted);
      f(preferred_replica, since(11))(records);
    }
  };
  std::int32_t throttle_ms = 0;
  error_code error{};
  std::int32_t session_id = 0;  // none, so clients always name all partitions
  std::vector<fetch_request::topic<partition>> topics;
  void fields(auto& f) { f(throttle_ms)(error, since(7))(session_id, since(7))(topics); }
};

std::size_t size_of(std::int32_t given) {
  return static_cast<std::size_t>(std::max(given, 0));
}

/// Invariant: from the offset that was asked for, the answer of a partition leaves out only gaps.
class fetch_handler final : public typed_exchange<fetch_request, fetch_reply> {
public:
  using typed_exchange::typed_exchange;

private:
  struct source {
    fetch_reply::partition* answer = nullptr;
    stream_place place;  // its offset is that of the next record to add
    std::size_t bytes_max = 0;
    bool shows_log_time = false;
    codec format = codec::none;
    bool is_in_bucket = false;       // as its last read has shown
    std::uint64_t record_bytes = 0;  // the mean of its stream
  };

  struct read_mode {
    bool may_exceed = false;  // it reads the first record even if that is larger than the room
    bool linearizable = false;
  };

  [[nodiscard]] std::uint64_t reply_bytes() const override {
    return bytes_ == 0 ? 0 : bytes_ + rows_bytes_;
  }

  void start() override {
    if (asked.session_id != 0 && asked.session_epoch > 0) {
      reply.error = error_code::unknown_fetch_session;
      return;
    }
    until_ = service().now + std::chrono::milliseconds(std::min<std::uint64_t>(
                                 size_of(asked.max_wait_ms), k_read_wait_ms_max));
    // It rounds its wait down, and reconnects if an empty answer before the end comes too early.
    if (asked.max_wait_ms > 0 && is_from_kafka_go()) until_ += std::chrono::milliseconds(5);
    bytes_max_ = std::min(size_of(asked.max_bytes), k_fetch_bytes_max);
    shrink_if_tight();
    std::size_t partitions = 0;
    for (const auto& wanted : asked.topics) {
      partitions += wanted.partitions.size();
      rows_bytes_ += wanted.name.size() + (1 + wanted.partitions.size()) * k_fetch_row_bytes;
    }
    sources_.reserve(partitions);
    if (find_sources(error_code::none)) return look();
    catch_up(k_leader_patience, [this](const std::optional<failure>& failed) {
      static_cast<void>(find_sources(failed ? error_code::not_leader : error_code::unknown_topic));
      look();
    });
  }

  void shrink_if_tight() {
    if (client.port.loop.unsent().is_tight())
      bytes_max_ = std::min(bytes_max_, k_tight_fetch_bytes_max);
  }

  /// `if_missing`: the error of partitions that this node does not know. False: there are some.
  [[nodiscard]] bool find_sources(error_code if_missing) {
    const bool by_id = version >= k_first_version_with_ids;
    bool knows_all = true;
    checked_ = who.revision();
    is_due_ = false;
    sources_.clear();
    reply.topics.clear();
    reply.topics.reserve(asked.topics.size());
    for (const auto& wanted : asked.topics) {
      const auto topic = by_id ? find_topic(*this, wanted.id) : find_topic(*this, wanted.name);
      const std::string name =
          by_id && topic ? std::string(proto::topic_of_stream(topic->stream)) : wanted.name;
      error_code error =
          by_id && !topic ? error_code::none : check_topic(*this, name, action::read).code;
      if (error == error_code::invalid_topic) error = error_code::unknown_topic;
      const bool lacks_id = by_id && !topic && if_missing == error_code::unknown_topic;
      const bool has_log_time = topic && shows_log_time(*topic);
      auto& answers = add_to(reply.topics, {wanted.name, wanted.id}).partitions;
      answers.reserve(wanted.partitions.size());
      for (const fetch_request::partition& one : wanted.partitions) {
        auto& answer = add_to(answers, {one.index, error});
        const bool exists = topic && one.index >= 0 && size_of(one.index) < topic->partitions;
        if (error == error_code::none && !exists) {
          knows_all = false;
          answer.error = lacks_id ? error_code::unknown_topic_id : if_missing;
        } else if (error == error_code::none) {
          add_source(stream_of(name, one.index), *topic, one, has_log_time, answer);
          continue;
        }
        is_due_ = is_due_ || answer.error != error_code::none;
      }
    }
    return knows_all;
  }

  void add_source(std::string stream, const topic_info& topic, const fetch_request::partition& one,
                  bool has_log_time, fetch_reply::partition& answer) {
    const auto later = one.index > 0 ? node().topic_of(stream) : std::nullopt;
    const topic_info& partition = later ? *later : topic;
    if (partition.is_unfinished) {  // see is_unfinished()
      // The request still waits, or some clients would ask without a pause for the whole copy.
      answer.error = error_code::not_leader;
      has_unfinished_ = true;
    } else if (one.offset < 0) {
      answer.error = error_code::offset_out_of_range;
      is_due_ = true;
    } else {
      // With the stream's id, its deletion ends the wait, and its successor is not read.
      stream_place place{std::move(stream), record_offset(static_cast<std::uint64_t>(one.offset)),
                         partition.id};
      sources_.push_back(
          {&answer, std::move(place), size_of(one.max_bytes), has_log_time, codec_of(topic)});
    }
  }

  [[nodiscard]] codec codec_of(const topic_info& topic) const {
    const codec wanted = fetch_codec(topic);
    return wanted == codec::zstd && version < k_first_version_with_zstd ? codec::none : wanted;
  }

  /// Drops the sources that the subject may no longer read, with their records. That moves the
  /// others, so no read of records may be pending.
  [[nodiscard]] std::optional<failure> recheck() override {
    std::optional<failure> lost;
    if (const auto now = who.revision(); std::exchange(checked_, now) == now) return lost;
    std::erase_if(sources_, [&](const source& one) {
      const auto refused = who.require(action::read, one.place.stream);
      if (!refused) return false;
      // A client whose token has ended should come back with a new one, and not give up.
      *one.answer = {one.answer->index,
                     refused->denied ? error_code::topic_forbidden : error_code::not_leader};
      if (!lost) lost = refused;
      is_due_ = true;
      return true;
    });
    return lost;
  }

  void look() {
    auto left = std::chrono::ceil<std::chrono::milliseconds>(until_ - service().now);
    if (has_unfinished_) left = std::min(left, k_unfinished_patience);
    const bool waits = !is_due_ && asked.min_bytes > 0 && left.count() > 0;
    if (sources_.empty() && has_unfinished_ && waits)
      return read(pause_query{left}, [](const outcome<empty_reply>&) {});
    if (sources_.empty()) return;
    set_query query{.uncommitted = !asked.only_committed};
    query.places.reserve(sources_.size());
    for (const source& one : sources_)
      query.places.push_back(one.place);
    if (waits) query.wait = left;
    read(std::move(query), [this, waits](outcome<set_reply> got) {
      auto* const seen = std::get_if<set_reply>(&got);
      if (seen == nullptr) return std::get<failure>(got).denied ? look() : fail_empty_sources();
      for (std::size_t i = 0; i < sources_.size(); ++i) {
        take_bounds(sources_[i], seen->ends.at(i), seen->stable.at(i));
        sources_[i].record_bytes = seen->record_bytes.at(i);
      }
      ready_ = std::move(seen->ready);
      is_due_ = is_due_ || !waits || ready_.empty();
      // Otherwise the first partitions could take all the room, in every response.
      const std::size_t first = ready_.empty() ? 0 : client.fetches++ % ready_.size();
      std::ranges::rotate(ready_, ready_.begin() + static_cast<std::ptrdiff_t>(first));
      std::ranges::reverse(ready_);
      then([this] { read_ready(); });
    });
  }

  void read_ready() {
    if (is_full_) ready_.clear();
    if (ready_.empty() && !is_full_ && !in_bucket_.empty()) return read_bucket();
    if (ready_.empty()) return is_due_ || bytes_ >= size_of(asked.min_bytes) ? finish() : look();
    std::uint64_t planned = bytes_;
    for (std::size_t i = 0; i < k_reads_at_once && !ready_.empty(); ++i) {
      source& next = sources_[ready_.back()];
      planned += likely_bytes(next);
      if (i > 0 && planned > bytes_max_) break;
      ready_.pop_back();
      next.is_in_bucket = false;
      read_from(next, {.may_exceed = i == 0 && bytes_ == 0});
    }
    then([this] { read_ready(); });
  }

  void read_bucket() {
    for (downloads_ = 0; downloads_ < k_reads_at_once && !in_bucket_.empty();
         in_bucket_.pop_front()) {
      ++downloads_;
      read_from(*in_bucket_.front(), {.may_exceed = true});
    }
    watch_downloads();
    then([this] { read_ready(); });
  }

  // A download that is dropped still fills the cache, so a later request gets its records.
  void watch_downloads() {
    read(pause_query{k_bucket_patience}, [this](const outcome<empty_reply>&) {
      for (std::size_t i = 0; i < sources_.size() && bytes_ == 0; ++i) {
        const source& one = sources_[i];
        if (!one.is_in_bucket && one.answer->error == error_code::none &&
            node().next_offset(one.place.stream) > one.place.offset)
          ready_.push_back(i);
      }
      if (bytes_ == 0 && ready_.empty()) return watch_downloads();
      is_due_ = true;
      in_bucket_.clear();
      cancel_calls();
    });
  }

  [[nodiscard]] std::size_t room_of(const source& from) const {
    const std::size_t own = from.answer->records.bytes.size();
    return std::min(from.bytes_max - std::min(from.bytes_max, own),
                    bytes_max_ - std::min(bytes_max_, bytes_));
  }

  /// Only decides how many reads run at once, so it may be wrong.
  [[nodiscard]] static std::uint64_t likely_bytes(const source& from) {
    const auto end =
        static_cast<std::uint64_t>(std::max<std::int64_t>(from.answer->next_offset, 0));
    const std::uint64_t records = end - std::min(end, from.place.offset.value());
    return std::max(from.record_bytes,
                    std::min<std::uint64_t>(records * from.record_bytes, from.bytes_max));
  }

  void read_from(source& from, read_mode mode) {
    records_query query{.stream = from.place.stream,
                        .stream_id = from.place.stream_id,
                        .page = {.start = from.place.offset,
                                 .max_records = k_read_limit_max * 10,
                                 .max_bytes = std::max<std::size_t>(room_of(from), 1)},
                        .uncommitted = !asked.only_committed};
    if (!mode.may_exceed) query.record_bytes_max = std::max(room_of(from), k_least_read_bytes);
    read_as<records_reply>(
        {.what = std::move(query),
         .linearizable = mode.linearizable,
         .skips_bucket = !from.is_in_bucket},
        [this, &from, mode](const outcome<records_reply>& got) {
          const auto* const failed = std::get_if<failure>(&got);
          const errc code = failed == nullptr ? errc::none : failed->code;
          // The consumer will jump, so be sure that this is not an older stream of the same name.
          if (code == errc::offset_trimmed && !mode.linearizable)
            return read_from(from, {.may_exceed = mode.may_exceed, .linearizable = true});
          if (code == errc::too_large && !mode.may_exceed) return leave_out(from);
          if (code == errc::would_block && !std::exchange(from.is_in_bucket, true))
            return in_bucket_.push_back(&from);
          if (from.is_in_bucket && --downloads_ == 0) cancel_calls();  // the pause
          return failed == nullptr ? add_records(from, std::get<records_reply>(got))
                                   : fail(from, *failed);
        });
  }

  void read_again(const source& from) {
    ready_.push_back(static_cast<std::size_t>(&from - sources_.data()));
  }

  /// Its next record is too large, unless it becomes the first of the response.
  void leave_out(const source& from) {
    if (bytes_ == 0) return read_again(from);
    is_due_ = true;
    missed_bytes_ += k_least_read_bytes;
    stop_if_full();
  }

  void add_records(source& from, const records_reply& page) {
    shrink_if_tight();  // one append can wake thousands of requests
    std::string& to = from.answer->records.bytes;
    const std::size_t before = to.size();
    const std::size_t room = room_of(from);
    take_bounds(from, page.bounds, page.stable);
    std::size_t stored_bytes = 0;
    for (const record_frame& frame : page.frames)
      stored_bytes +=
          frame.payload.size() + std::min<std::size_t>(frame.record_count, frame.payload.size());
    to.reserve(before + std::min(room, stored_bytes + 64));
    const bool is_in_gap =
        write_batches(from, page, before + room) && pass_gap(from, page, before + room);
    const bool has_memory = memory()->grow(to.size() - before);
    if (!has_memory) to.resize(before);
    if (to.size() < to.capacity() / 2) to.shrink_to_fit();
    bytes_ += to.size() - before;
    work_bytes_ += stored_bytes;
    client.count_output();
    if (is_in_gap) return read_again(from);
    is_due_ = is_due_ || from.place.offset < end_of(page);
    if (to.size() == before && stored_bytes > 0)
      missed_bytes_ += std::max(stored_bytes, k_least_read_bytes);
    is_full_ = is_full_ || !has_memory;
    stop_if_full();
  }

  // The reads that are still pending would find little or no room.
  void stop_if_full() {
    is_full_ = is_full_ || (bytes_ > 0 && (bytes_ >= bytes_max_ - bytes_max_ / 8 ||
                                           work_bytes_ > k_fetch_work_bytes_max ||
                                           missed_bytes_ > k_missed_bytes_max));
    if (is_full_) cancel_calls();
    is_due_ = is_due_ || is_full_;
  }

  [[nodiscard]] record_offset end_of(const records_reply& page) const {
    return asked.only_committed ? page.stable : page.bounds.next;
  }

  // A consumer must get on, even if a record is over its limits.
  [[nodiscard]] std::size_t limit_of(const std::string& to, std::size_t size_max) const {
    return bytes_ == 0 && to.empty() ? SIZE_MAX : size_max;
  }

  /// True: it has written all records of the page.
  bool write_batches(source& from, const records_reply& page, std::size_t size_max) {
    std::string& to = from.answer->records.bytes;
    record_offset& next = from.place.offset;
    batch_writer batches(to, from.shows_log_time);
    proto::record_walk walk(page.frames, next);
    bool fits = true;
    for (proto::record_view record; walk.next(record); next = walk.next_offset()) {
      fits = batches.add(record, walk.offset(), walk.frame().timestamp_ms, limit_of(to, size_max));
      if (!fits) break;
    }
    batches.finish();
    if (!walk.ok()) fail(from, {errc::corruption, walk.failure().detail});
    return fits && walk.ok();
  }

  /// Handles a gap at the end of the page. Every client passes one that a record follows, so a
  /// batch is made up only at the end of the partition. True: the search for a record must go on.
  bool pass_gap(source& from, const records_reply& page, std::size_t size_max) {
    std::string& to = from.answer->records.bytes;
    record_offset& next = from.place.offset;
    if (next >= page.searched_to) return false;
    const bool is_last = page.searched_to >= end_of(page);
    if (is_last && !is_from_kafka_go()) {
      // This is how kafka-python 2.0 asks, which knows no control batches.
      const gap_form form =
          version == 4 && !asked.only_committed ? gap_form::empty_batch : gap_form::control_batch;
      is_due_ = true;  // so that no record follows it
      if (!batch_writer(to, false).add_gap(next, page.searched_to, form, limit_of(to, size_max)))
        return false;
    }
    next = page.searched_to;
    return !is_last && to.empty();
  }

  /// Its Reader shows a marker as a record, and goes back to offset 1 after an empty batch.
  /// Programs can change its id, but not the form of its requests.
  [[nodiscard]] bool is_from_kafka_go() const {
    if (client_id.ends_with("(github.com/segmentio/kafka-go)")) return true;
    if (version != 10 || asked.topics.size() != 1 || asked.topics[0].partitions.size() != 1)
      return false;
    const fetch_request::partition& only = asked.topics[0].partitions[0];
    return only.max_bytes == asked.max_bytes && only.lowest_offset == 0 && only.leader_epoch < 0;
  }

  static void take_bounds(const source& from, const log_range& bounds, record_offset stable) {
    fetch_reply::partition& answer = *from.answer;
    answer.next_offset =
        static_cast<std::int64_t>(std::max(bounds.next, from.place.offset).value());
    answer.stable_offset =
        stable < bounds.next ? static_cast<std::int64_t>(stable.value()) : answer.next_offset;
    answer.lowest_offset =
        std::max(answer.lowest_offset, static_cast<std::int64_t>(bounds.lowest.value()));
  }

  // The records that it has are good. The client meets the error with its next request.
  void fail(const source& from, const failure& what) {
    is_due_ = true;
    if (!from.answer->records.bytes.empty()) return;
    // The stream 'default' keeps its id when its restore begins.
    const bool must_wait = is_unfinished(*this, from.place.stream);
    *from.answer = {from.answer->index, must_wait ? error_code::not_leader : of_read(what)};
    if (from.answer->error != error_code::storage_error) return;
    log_warning(log_component::gateway)
        .sparsely()
        .field("stream", from.place.stream)
        .say("cannot serve a Kafka fetch: {}", what.detail);
  }

  void fail_empty_sources() {
    for (const source& one : sources_) {
      if (one.answer->error == error_code::none) fail(one, {errc::unavailable});
    }
  }

  void finish() {
    // Without memory the answer is empty, and the client would ask again at once.
    if (bytes_ == 0 && is_full_) later([] {});
    static_cast<void>(recheck());  // reads of the bucket may have taken long
    // Only now, so that all limits count plain bytes, which are the work and the memory.
    for (const source& one : sources_) {
      std::string& batches = one.answer->records.bytes;
      if (one.format != codec::none) batches = compress_batches(one.format, batches);
    }
    // Without a leader nothing new arrives here, and consumers would wait for ever.
    if (bytes_ == 0 && (node().brokers().leader == 0 || !service().config.excluded->get()->empty()))
      fail_empty_sources();
  }

  std::vector<source> sources_;
  std::vector<std::size_t> ready_;  // of sources_; the last is read next
  std::list<source*> in_bucket_;    // not asked for yet
  std::size_t downloads_ = 0;
  steady_time until_{};
  std::uint64_t checked_ = 0;  // caller::revision() before the sources were last checked
  std::size_t bytes_max_ = 0;
  std::size_t bytes_ = 0;
  std::size_t rows_bytes_ = 0;  // the rest of the response, at most
  std::size_t work_bytes_ = 0;
  std::size_t missed_bytes_ = 0;
  bool has_unfinished_ = false;
  bool is_due_ = false;   // it waits no more
  bool is_full_ = false;  // it reads no more
};

}  // namespace

std::unique_ptr<exchange> make_fetch(session& owner) {
  return std::make_unique<fetch_handler>(owner);
}

}  // namespace cairn::net::kafka
