// DescribeLogDirs: one made-up directory, with the bytes of each partition.
#include "net/kafka/api/names.hpp"
#include "net/kafka/api/table.hpp"

#include <numeric>
#include <set>

namespace cairn::net::kafka {
namespace {

struct log_dirs_request {
  std::optional<std::vector<topic_of<std::int32_t>>> topics;  // null: all
  void fields(auto& f) { f(topics); }
};

struct log_dirs_reply {
  struct partition {
    std::int32_t index = 0;
    std::int64_t bytes = 0;
    std::int64_t lag = 0;
    bool is_future = false;
    void fields(auto& f) { f(index)(bytes)(lag)(is_future); }
  };
  struct directory {
    error_code error{};
    std::string path = "/cairn";
    std::vector<topic_of<partition>> topics;
    std::int64_t unknown_bytes = -1;  // of the volume: all, and free
    void fields(auto& f) {
      f(error)(path)(topics)(unknown_bytes, since(4))(unknown_bytes, since(4));
    }
  };
  std::int32_t throttle_ms = 0;
  error_code error{};
  directory only;
  void fields(auto& f) {
    std::span<directory> all(&only, 1);
    f(throttle_ms)(error, since(3))(all);
  }
};

/// Leaves out what does not exist, and what the subject may not read.
class log_dirs_handler final : public typed_exchange<log_dirs_request, log_dirs_reply> {
public:
  using typed_exchange::typed_exchange;

private:
  // It describes this node, so it also answers without a leader.
  void start() override {
    catch_up(k_leader_patience, [this](const auto&) {
      asked.topics ? add_named(*asked.topics) : add_all();
      then([this] { in_turns(0, places_.size(), [this](std::size_t i) { measure(i); }); });
    });
  }

  void add_named(const std::vector<topic_of<std::int32_t>>& topics) {
    for (const auto& wanted : topics) {
      const auto topic = find_topic(*this, wanted.name);
      if (!topic || !who.may(action::read, topic->stream)) continue;
      const std::set<std::int32_t> numbers(wanted.partitions.begin(), wanted.partitions.end());
      add(wanted.name, {numbers.lower_bound(0),
                        numbers.lower_bound(static_cast<std::int32_t>(topic->partitions))});
    }
  }

  void add_all() {
    read(topics_query{visible_to(*this), memory()}, [this](const outcome<topics_reply>& got) {
      const auto* const found = std::get_if<topics_reply>(&got);
      if (found == nullptr) return mark_incomplete();
      for (const topic_info& topic : found->topics) {
        std::vector<std::int32_t> numbers(topic.partitions);
        std::iota(numbers.begin(), numbers.end(), 0);
        add(proto::topic_of_stream(topic.stream), numbers);
      }
    });
  }

  void add(std::string_view topic, const std::vector<std::int32_t>& numbers) {
    constexpr std::size_t k_partition_bytes = 128;
    if (numbers.empty()) return;
    if (!memory()->grow(topic.size() + numbers.size() * k_partition_bytes))
      return mark_incomplete();
    auto& topics = reply.only.topics;
    topics.push_back({std::string(topic)});
    for (const std::int32_t number : numbers) {
      places_.emplace_back(topics.size() - 1, topics.back().partitions.size());
      topics.back().partitions.push_back({number});
    }
  }

  void measure(std::size_t place) {
    auto& topic = reply.only.topics[places_[place].first];
    auto& answer = topic.partitions[places_[place].second];
    read(stream_query{.stream = stream_of(topic.name, answer.index), .estimate = true},
         [this, &answer](const outcome<stream_reply>& got) {
           if (const auto* const found = std::get_if<stream_reply>(&got)) {
             answer.bytes = static_cast<std::int64_t>(found->info.bytes);
           } else if (std::get<failure>(got).code != errc::not_found) {
             mark_incomplete();
           }
         });
  }

  // Tools would report storage_error as a failed disk.
  void mark_incomplete() { reply.only.error = error_code::timed_out; }

  std::vector<std::pair<std::size_t, std::size_t>> places_;  // in the reply: topic and partition
};

}  // namespace

std::unique_ptr<exchange> make_describe_log_dirs(session& owner) {
  return std::make_unique<log_dirs_handler>(owner);
}

}  // namespace cairn::net::kafka
