#pragma once
// One call for each route that several commands use, unless net::log_client has one.

#include "apps/session/json_fields.hpp"
#include "net/client/log_client.hpp"
#include "storage/base/cluster_settings.hpp"

namespace cairn::cli {

// In all answers, `json` is the body as the node sent it.

struct json_answer {
  std::string json;
  boost::json::object fields;
};

/// A text is "-" if the node does not know it yet, or is too old to report it.
struct listed_member {
  std::string id, state, role, http, peer, zone, release;
  std::optional<std::uint64_t> max_cluster_version;
  std::vector<std::string> kafka;
  bool is_standby = false;
};

struct members_answer {
  std::string json;
  std::string node;  ///< the one that has answered
  /// 1 from the first release, which does not report it. Nothing: the node has not joined yet.
  std::optional<std::uint64_t> cluster_version;
  std::vector<listed_member> members{};
};

struct listed_quota {
  std::string prefix;
  std::uint64_t bytes_max = 0;
  std::optional<std::uint64_t> bytes;  ///< nothing: not measured yet
};

struct quotas_answer {
  std::string json;
  std::vector<listed_quota> quotas{};
};

struct settings_answer {
  std::string json;
  /// A flag that is not announced yet is 0 here, as it counts on the nodes.
  settings_report report{};
  std::map<std::string_view, std::uint64_t> values{};  ///< an older node lacks the newer settings
  std::vector<std::pair<std::string, std::string>> conflicts{};  ///< each with its advice
};

struct rules_answer {
  std::string json;
  std::uint64_t revision = 0;
  std::vector<std::string> rules;  ///< sorted
};

struct listed_disk {
  std::string node;
  std::uint64_t bytes = 0;
  std::uint64_t free_bytes = 0;
  std::uint64_t state_bytes = 0;      ///< in its memory
  std::uint64_t state_bytes_max = 0;  ///< 0: it is not known
};

/// Errors are those of the sender, or corruption for an answer that lacks a field which all
/// releases send. Changes return the body unchecked, so that one that has happened never fails.
class cluster_api {
public:
  /// Takes the method, the escaped target and the body. Returns the body of a successful response.
  using sender =
      std::function<result<std::string>(std::string_view, const std::string&, std::string_view)>;
  /// Returns false to stop.
  using row_handler = std::function<bool(const boost::json::object&)>;

  explicit cluster_api(sender through) : send_(std::move(through)) {}
  /// `client` must outlive this.
  explicit cluster_api(net::log_client& client)
      : send_(std::bind_front(&net::log_client::change, &client)) {}

  result<std::string> send(std::string_view method, const std::string& target,
                           std::string_view body = {}) const {
    return send_(method, target, body);
  }
  result<json_answer> get(const std::string& target) const;
  /// Passes on the objects in the array `list` of all pages. @pre `target` has a query
  status for_each(const std::string& target, std::string_view list, const row_handler& take) const;

  result<members_answer> members() const;
  result<quotas_answer> quotas() const;
  result<std::string> set_quota(const std::string& prefix,
                                std::optional<std::uint64_t> bytes_max) const;
  result<settings_answer> settings() const;
  /// Nothing: the call has failed, or the node is too old to have this setting.
  [[nodiscard]] std::optional<std::uint64_t> setting(std::string_view name) const;
  /// Without a value, the nodes' flags decide again.
  result<std::string> set_setting(const std::string& name,
                                  std::optional<std::uint64_t> value) const;
  result<rules_answer> rules() const;
  result<std::string> change_rules(const boost::json::object& patch) const;
  /// The newest first. Always linearizable, so give the sender no read_mode.
  status removals(const std::string& prefix, const row_handler& take) const;
  /// Here and below, `more` has further parameters, each after a '&'.
  status groups(const row_handler& take, const std::string& more = {}) const {
    return for_each(k_groups + more, "groups", take);
  }
  status transactions(const row_handler& take, const std::string& more) const {
    return for_each("/v1/transactions?limit=1000" + more, "transactions", take);
  }
  result<json_answer> first_transactions() const { return get("/v1/transactions"); }
  /// Only the first page, without members and offsets.
  result<json_answer> group_names() const { return get(k_groups + std::string("&details=false")); }
  result<json_answer> node(const std::string& id) const { return get("/v1/node?node=" + id); }
  /// Leaves out the members that do not answer.
  result<std::vector<listed_disk>> disks() const;
  result<json_answer> log() const { return get("/v1/log"); }
  /// log() without the segments, unless the node is too old to leave them out.
  result<json_answer> log_totals() const;
  /// A page for proto::decode_page().
  result<std::string> saved_streams(std::uint64_t from, const std::string& more = {}) const {
    return send("GET", "/v1/backup/streams?from=" + std::to_string(from) + more);
  }
  result<std::string> metrics(const std::string& of_node = {}) const {
    return send("GET", of_node.empty() ? "/metrics" : "/metrics?node=" + of_node);
  }
  result<std::string> readiness(bool in_sync = false) const {
    return send("GET", in_sync ? "/readyz?check=in-sync" : "/readyz");
  }

private:
  static constexpr const char* k_groups = "/v1/groups?limit=1000";
  sender send_;
};

// For the bodies that changes return. They fail like the calls above.
result<json_answer> json_answer_in(const result<std::string>& body);
result<listed_quota> quota_in(const boost::json::object& row);
result<settings_answer> settings_answer_in(const result<std::string>& body);

}  // namespace cairn::cli
