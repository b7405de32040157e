// Finds a record of one partition by its Kafka timestamp.
//
// The index of producers' times names the first run that can match, and the search reads on from
// there. That is far only among records from before the index, or if the record with the highest
// time so far is gone. If it is too far, the search skips what was appended well before the time.
#pragma once

#include "net/kafka/exchange.hpp"

namespace cairn::net::kafka {

/// Owner: its exchange, which runs one at a time, because it uses exchange::then().
class time_search {
public:
  struct question {
    std::string stream;
    std::optional<unix_ms> time_ms;  ///< the first record at or after it; nothing: the highest time
    bool shows_log_time = false;
    bool only_committed = false;
    bool is_of_kafka = false;  ///< a Kafka client has created or changed the topic
  };
  /// Both numbers are -1 after an error, and if there is no such record.
  struct answer {
    error_code error{};
    std::int64_t time_ms = -1;
    std::int64_t offset = -1;
  };

  explicit time_search(exchange& owner) : x_(owner) {}

  /// `done` may start the next search. All share the limits of bytes and time.
  void start(question wanted, std::function<void(answer)> done);

private:
  /// One look at all records that may have a time of at least `time_ms`.
  struct pass {
    unix_ms time_ms = 0;
    record_offset next{};
    bool has_used_index = false;
    bool has_weighed = false;  // the cost of reading up to part_end()
    bool has_skipped = false;
    std::uint64_t step_bytes = 4 * k_kib_bytes;  // grows: the record is usually near
    answer best{};
  };

  template <class Query, class Use>
  void ask(Query query, Use use);
  [[nodiscard]] records_query page_at(read_start from, std::uint32_t records) const;
  /// The end of the records before the index, or of those after it.
  [[nodiscard]] record_offset part_end() const;
  [[nodiscard]] bool can_afford_part();
  void begin_pass(unix_ms time_ms);
  void go_on();
  void skip_to(record_offset offset);
  void skip_by_index();
  void skip_by_log_time(unix_ms lead_ms, int steps_left);
  void scan();
  void end_pass();
  void fail(const failure& what);
  void finish(answer found);

  exchange& x_;
  std::optional<steady_time> until_;
  std::uint64_t spent_bytes_ = 0;
  question wanted_;
  std::function<void(answer)> done_;
  stream_reply stream_;
  record_offset end_;
  pass pass_;
};

}  // namespace cairn::net::kafka
