#include "apps/cairnd/applied_access.hpp"

#include "actors/state/kafka/group_table.hpp"
#include "actors/state/kafka/transaction_table.hpp"
#include "actors/state/stream_state.hpp"
#include "actors/state/streams/log_cursor_table.hpp"
#include "actors/state/subscriptions/subscription_table.hpp"
#include "apps/node/node_actors.hpp"
#include "net/auth/access_store.hpp"
#include "proto/topics.hpp"

namespace cairn::apps {
namespace {

class applied_access final : public net::access_store {
  using table = actors::access_table;

  [[nodiscard]] auto with_table(const auto& look) const {
    return node_.streams()->with_state([&](const actors::stream_state& state, const auto&) {
      return look(state.tables().access);
    });
  }

public:
  explicit applied_access(const node_actors& node) : node_(node) {}

  [[nodiscard]] bool has_log() const override { return node_.has_log(); }

  [[nodiscard]] status check_version() const override {
    const proto::command_traits needs = proto::command{.what = proto::op::access{}}.traits();
    return node_.cluster_view()->require_version(needs.version, needs.feature);
  }

  [[nodiscard]] std::vector<std::string> members() const override {
    const auto cluster = node_.cluster_view()->get();
    std::vector<std::string> ids;
    ids.reserve(cluster->members.size());
    for (const auto& one : cluster->members)
      ids.push_back(one.node_id);
    return ids;
  }

  [[nodiscard]] std::int64_t trusted_ms() const override {
    return node_.admission()->settled_time_ms.load() + actors::k_wrong_time_ms;
  }

  [[nodiscard]] net::access_counts counts() const override {
    return with_table([](const table& all) {
      return net::access_counts{all.revision(), all.rules().size(), all.tokens().size(),
                                all.epoch()};
    });
  }

  [[nodiscard]] net::stored_rules rules() const override {
    return with_table([](const table& all) {
      net::stored_rules found{all.revision()};
      found.lines.reserve(all.rules().size());
      for (const auto& [line, row] : all.rules())
        found.lines.push_back(line);
      return found;
    });
  }

  [[nodiscard]] std::optional<v1::IssuedToken> find_token(const std::string& id) const override {
    return with_table([&id](const table& all) {
      const auto found = all.tokens().find(id);
      return found == all.tokens().end() ? std::nullopt : std::optional(found->second.saved);
    });
  }

  // In steps, so that a long list does not hold up applying.
  [[nodiscard]] std::vector<v1::IssuedToken> list_tokens(std::string_view subject,
                                                         const std::string& after,
                                                         std::size_t limit) const override {
    constexpr int k_step_tokens = 256;
    std::vector<v1::IssuedToken> found;
    std::string last = after;
    for (bool more = true; more;) {
      more = with_table([&](const table& all) {
        auto next = all.tokens().upper_bound(last);
        for (int i = 0; i < k_step_tokens; ++i, ++next) {
          if (next == all.tokens().end() || found.size() == limit) return false;
          const v1::IssuedToken& one = next->second.saved;
          if (subject.empty() || one.subject() == subject) found.push_back(one);
          last = next->first;
        }
        return true;
      });
    }
    return found;
  }

  [[nodiscard]] net::created_rows rows_created_by(
      const net::created_rows::filter& selects) const override {
    net::created_rows found;
    node_.streams()->with_state([&](const actors::stream_state& state, const auto&) {
      for (const auto& [name, one] : state.subscriptions().all()) {
        if (v1::SubscriptionRow row = one->saved(); selects(row.owner(), true))
          found.subscriptions.push_back(std::move(row));
      }
      for (const auto& [position, one] : state.transactions().open()) {
        if (const subject_id who = one->row.owner(); selects(who, false))
          found.others.push_back({"transaction", who, proto::cursor_of_group(one->row.id())});
      }
      for (const auto& [id, one] : state.groups().all()) {
        if (const subject_id who = one->row.owner(); selects(who, false))
          found.others.push_back({"group", who, proto::cursor_of_group(id)});
      }
      for (const auto& [name, one] : state.log_cursors().all()) {
        if (selects(one.owner, false)) found.others.push_back({"log_cursor", one.owner, name});
      }
    });
    return found;
  }

private:
  const node_actors& node_;
};

}  // namespace

std::shared_ptr<const net::access_store> applied_access_of(const node_actors& node) {
  return std::make_shared<applied_access>(node);
}

}  // namespace cairn::apps
