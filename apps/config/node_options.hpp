#pragma once
// The table of settings.

#include "apps/config/node_config.hpp"

#include <functional>
#include <string>
#include <vector>

namespace cairn::apps {

struct node_option {
  std::string name;      ///< the flag without dashes: `node-id`, also CAIRN_NODE_ID and node_id
  std::string value;     ///< placeholder for the value in --help; empty for a switch
  std::string fallback;  ///< the default, as text
  std::string help;
  /// Parses and stores the value; invalid_argument says what is wrong with it.
  std::function<status(node_config&, const std::string& text)> set;
  std::string heading{};  ///< in --help; node_options() sets it

  [[nodiscard]] std::string flag() const { return "--" + name; }
  [[nodiscard]] std::string variable() const;  ///< CAIRN_NODE_ID
  [[nodiscard]] std::string key() const;       ///< node_id
  /// Takes values separated by commas; the flag may be repeated, and the TOML key may be an array.
  [[nodiscard]] bool is_list() const { return value.ends_with("[,...]"); }
};

[[nodiscard]] const std::vector<node_option>& node_options();

}  // namespace cairn::apps
