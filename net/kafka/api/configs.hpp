// The settings of a topic as responses show them, and the command that changes a topic.
#pragma once

#include "net/kafka/api/names.hpp"
#include "net/kafka/topic_settings.hpp"

namespace cairn::net::kafka {

struct shown_setting {
  static constexpr std::int8_t k_of_topic = 1;
  static constexpr std::int8_t k_of_broker = 4;
  static constexpr std::int8_t k_usual = 5;

  std::string name;
  nullable_string value;
  std::int8_t source = k_usual;
  known_setting::type type = known_setting::type::number;
  bool is_read_only = false;
  bool is_secret = false;
};

/// All known settings, with the usual values of those that `own` lacks.
[[nodiscard]] std::vector<shown_setting> show_settings(const exchange& x, const std::string& stream,
                                                       const topic_settings& own);

/// Gives a topic these settings and, unless it is 0, this number of partitions. Refused if the
/// topic has changed meanwhile. `result` outlives the call.
void change_topic(exchange& x, const topic_info& topic, const topic_settings& settings,
                  std::uint32_t partitions, std::int32_t timeout_ms, refusal& result);

/// The result of a request that is about several things, and cannot be carried out without the
/// leader's word.
[[nodiscard]] inline refusal unless_caught_up(const std::optional<failure>& failed) {
  return failed ? refusal{error_code::not_controller, failed->detail} : refusal{};
}

}  // namespace cairn::net::kafka
