// ListOffsets: the ends of partitions, and records by their time.
#include "net/kafka/api/names.hpp"
#include "net/kafka/api/table.hpp"
#include "net/kafka/api/time_search.hpp"
#include "net/kafka/topic_settings.hpp"

namespace cairn::net::kafka {
namespace {

constexpr std::int64_t k_latest = -1;
constexpr std::int64_t k_earliest = -2;
constexpr std::int64_t k_highest_time = -3;
constexpr int k_first_version_with_highest_time = 7;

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
    time_search::question wanted;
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
      } else if (one.time_ms == k_latest || one.time_ms == k_earliest) {
        find_end(stream_of(wanted.name, one.index), one.time_ms == k_latest, answer);
      } else if (one.time_ms < 0 &&
                 (one.time_ms != k_highest_time || version < k_first_version_with_highest_time)) {
        answer.error = error_code::unsupported_version;
      } else {
        const search s{&answer,
                       {.stream = stream_of(wanted.name, one.index),
                        .time_ms = one.time_ms < 0 ? std::nullopt : std::optional(one.time_ms),
                        .shows_log_time = shows_log_time(*topic),
                        .only_committed = asked.isolation != 0,
                        .is_of_kafka = topic->row != nullptr}};
        if (!searches_.try_emplace(s.wanted.stream, s).second)
          answer.error = error_code::invalid_request;
      }
    }
  }

  void find_end(const std::string& stream, bool is_latest, list_offsets_reply::partition& answer) {
    if (is_unfinished(*this, stream)) {
      answer.error = error_code::not_leader;
      return;
    }
    const stream_query query{.stream = stream, .estimate = is_latest, .lasting = true};
    read(query, [this, is_latest, &answer](const outcome<stream_reply>& got) {
      const auto* const found = std::get_if<stream_reply>(&got);
      if (found == nullptr) {
        answer.error = of_read(std::get<failure>(got));
      } else if (!is_latest && found->info.estimated) {
        // A consumer that starts too low may be reset to the end, and miss records.
        answer.error = error_code::not_leader;
      } else {
        const auto [lowest, next] = found->info.bounds;
        const auto end = asked.isolation != 0 ? std::max(lowest, found->info.stable_offset) : next;
        answer.offset = static_cast<std::int64_t>((is_latest ? end : lowest).value());
      }
    });
  }

  void search_next() {
    if (searches_.empty()) return;
    const search next = std::move(searches_.extract(searches_.begin()).mapped());
    by_time_.start(next.wanted, [this, to = next.answer](time_search::answer found) {
      *to = {to->index, found.error, found.time_ms, found.offset};
      search_next();
    });
  }

  time_search by_time_{*this};
  std::map<std::string, search> searches_;  // by stream; not begun yet
};

}  // namespace

std::unique_ptr<exchange> make_list_offsets(session& owner) {
  return std::make_unique<list_offsets_handler>(owner);
}

}  // namespace cairn::net::kafka
