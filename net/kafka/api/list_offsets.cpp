// ListOffsets: the ends of partitions, and the first record at or after a time.
#include "net/kafka/api/names.hpp"
#include "net/kafka/api/table.hpp"
#include "net/kafka/topic_settings.hpp"
#include "proto/record_walk.hpp"

namespace cairn::net::kafka {
namespace {

constexpr std::int64_t k_latest = -1;
constexpr std::int64_t k_earliest = -2;

// Only the log's time has an index, so a search by the producers' times reads records.
/// A stream up to this size is searched from its start.
constexpr std::uint64_t k_small_stream_bytes = 4 * k_mib_bytes;
/// In others the search starts so long before the time, for producers whose clocks are ahead.
constexpr std::int64_t k_clock_lead_ms = 5'000;
/// It goes further back this often, if the record before that start shows a greater lead.
constexpr int k_steps_back_max = 4;
/// Then it answers with the offset that it has reached, which is early.
constexpr std::uint64_t k_search_bytes_max = 16 * k_mib_bytes;

struct list_offsets_request {
  struct partition {
    std::int32_t index = 0;
    std::int32_t leader_epoch = -1;
    std::int64_t time_ms = 0;
    void fields(auto& f) { f(index)(leader_epoch, since(4))(time_ms); }
  };
  std::int32_t replica = -1;
  std::int8_t isolation = 0;
  std::vector<topic_of<partition>> topics;
  void fields(auto& f) { f(replica)(isolation, since(2))(topics); }
};

struct list_offsets_reply {
  struct partition {
    std::int32_t index = 0;
    error_code error{};
    std::int64_t time_ms = -1;
    std::int64_t offset = -1;
    std::int32_t leader_epoch = -1;
    void fields(auto& f) { f(index)(error)(time_ms)(offset)(leader_epoch, since(4)); }
  };
  std::int32_t throttle_ms = 0;
  std::vector<topic_of<partition>> topics;
  void fields(auto& f) { f(throttle_ms, since(2))(topics); }
};

class list_offsets_handler final : public typed_exchange<list_offsets_request, list_offsets_reply> {
public:
  using typed_exchange::typed_exchange;

private:
  struct search {
    list_offsets_reply::partition* answer = nullptr;
    std::int64_t time_ms = 0;
    bool shows_log_time = false;
    records_query query{};
    std::uint64_t bytes = 0;
    std::int64_t lead_ms = k_clock_lead_ms;
    int steps_back = 0;
  };

  // A consumer that got an old end would read records that it has asked to skip.
  void start() override {
    catch_up(k_leader_patience, [this](const std::optional<failure>& failed) {
      reply.topics.reserve(asked.topics.size());
      for (const auto& wanted : asked.topics)
        look_up(wanted, failed.has_value());
      search_next();
    });
  }

  void look_up(const topic_of<list_offsets_request::partition>& wanted, bool is_behind) {
    error_code error = check_topic(*this, wanted.name, action::read).code;
    if (error == error_code::invalid_topic) error = error_code::unknown_topic;
    if (error == error_code::none && is_behind) error = error_code::not_leader;
    const auto topic = find_topic(*this, wanted.name);
    auto& answers = add_to(reply.topics, {wanted.name}).partitions;
    answers.reserve(wanted.partitions.size());
    for (const list_offsets_request::partition& one : wanted.partitions) {
      auto& answer = add_to(answers, {one.index, error});
      if (error != error_code::none) continue;
      if (!topic || one.index < 0 || one.index >= std::int64_t{topic->partitions}) {
        answer.error = error_code::unknown_topic;
      } else if (one.time_ms < k_earliest) {
        answer.error = error_code::unsupported_version;
      } else {
        search s{&answer,
                 one.time_ms,
                 shows_log_time(*topic),
                 {.stream = stream_of(wanted.name, one.index)}};
        if (s.time_ms < 0) {
          describe(s);
        } else if (!searches_.try_emplace(s.query.stream, s).second) {
          answer.error = error_code::invalid_request;
        }
      }
    }
  }

  // One at a time, so that a request with many partitions leaves the thread to others.
  void search_next() {
    if (searches_.empty()) return;
    describe(searches_.extract(searches_.begin()).mapped());
    then([this] { search_next(); });
  }

  void describe(const search& wanted) {
    const stream_query query{.stream = wanted.query.stream,
                             .estimate = wanted.time_ms != k_earliest};
    read(query, [this, s = wanted](auto got) mutable {
      const auto* const found = std::get_if<stream_reply>(&got);
      if (found == nullptr) return fail(s, std::get<failure>(got));
      const stream_info& stream = found->info;
      // A consumer that starts too low may be reset to the end, and miss records.
      if (s.time_ms == k_earliest && stream.estimated)
        return fail(s, {.code = errc::unavailable, .detail = "the bucket is unavailable"});
      if (s.time_ms == k_latest || s.time_ms == k_earliest) {
        const auto offset = s.time_ms == k_latest ? stream.bounds.next : stream.bounds.lowest;
        s.answer->offset = static_cast<std::int64_t>(offset.value());
        return;
      }
      s.query.stream_id = stream.stream_id;
      s.query.page = {.max_records = k_read_limit_max, .max_bytes = k_read_step_bytes};
      if (s.shows_log_time) s.query.page.start = start_at_time{s.time_ms};
      return s.shows_log_time || stream.bytes <= k_small_stream_bytes ? scan(s) : find_start(s);
    });
  }

  void find_start(const search& wanted) {
    records_query first = wanted.query;
    first.page = {.start = start_at_time{wanted.time_ms - wanted.lead_ms}, .max_records = 1};
    read(first, [this, s = wanted](auto got) mutable {
      const auto* const page = std::get_if<records_reply>(&got);
      if (page == nullptr) return fail(s, std::get<failure>(got));
      s.query.page.start = page->start;
      if (page->start <= page->bounds.lowest || s.steps_back++ == k_steps_back_max) return scan(s);
      look_before(s, record_offset(page->start.value() - 1));
    });
  }

  void look_before(const search& wanted, record_offset offset) {
    records_query before = wanted.query;
    before.page = {.start = offset, .max_records = 1};
    read(before, [this, offset, s = wanted](auto got) mutable {
      const auto* const page = std::get_if<records_reply>(&got);
      if (page == nullptr) return fail(s, std::get<failure>(got));
      if (page->frames.empty()) return scan(s);
      proto::record_walk walk(page->frames, offset);
      proto::record_view record;
      if (!walk.next(record)) return fail(s, {errc::corruption});
      const record_frame& frame = walk.frame();
      const std::int64_t time_ms = time_of(record, frame.timestamp_ms, false);
      if (time_ms < s.time_ms) return scan(s);
      s.lead_ms = std::min(time_ms - frame.timestamp_ms, unix_ms{k_setting_max}) + k_clock_lead_ms;
      find_start(s);
    });
  }

  void scan(const search& wanted) {
    read(wanted.query, [this, s = wanted](auto got) mutable {
      const auto* const page = std::get_if<records_reply>(&got);
      if (page == nullptr) return fail(s, std::get<failure>(got));
      record_offset next = page->start;
      for (const record_frame& frame : page->frames) {
        proto::record_walk walk(frame, next);
        for (proto::record_view record; walk.next(record);) {
          const std::int64_t time_ms = time_of(record, frame.timestamp_ms, s.shows_log_time);
          if (time_ms < s.time_ms && s.bytes < k_search_bytes_max) continue;
          s.answer->time_ms = time_ms;
          s.answer->offset = static_cast<std::int64_t>(walk.offset().value());
          return;
        }
        if (!walk.ok()) return fail(s, {errc::corruption});
        next = walk.next_offset();
        s.bytes += frame.payload.size();
      }
      s.query.page.start = next;
      if (!page->frames.empty() && next < page->bounds.next) scan(s);
    });
  }

  static void fail(const search& s, const failure& what) {
    // Records were trimmed during the search. The client asks again.
    const bool has_moved = of_read(what) == error_code::offset_out_of_range;
    s.answer->error = has_moved ? error_code::not_leader : of_read(what);
  }

  std::map<std::string, search> searches_;  // by stream; not begun yet
};

}  // namespace

std::unique_ptr<exchange> make_list_offsets(session& owner) {
  return std::make_unique<list_offsets_handler>(owner);
}

}  // namespace cairn::net::kafka
