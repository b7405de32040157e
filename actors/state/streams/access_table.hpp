// The rules and tokens that the cluster keeps. It does not know what they allow: that also depends
// on each node's files. See docs/internals/adr/0101-access-in-the-cluster.md.
#pragma once

#include "actors/state/rows/room_use.hpp"
#include "actors/state/rows/row_table.hpp"
#include "proto/access.hpp"

#include <functional>

namespace cairn::actors {

/// Invariant: it is within the limits of proto/access.hpp. Pure. Owner: one thread at a time.
class access_table final : public state_table {
public:
  struct rule {
    std::uint64_t row = 0;
  };
  struct token {
    std::uint64_t row = 0;
    v1::IssuedToken saved{};
  };

  explicit access_table(table_list& tables);

  /// Rises by one with each patch that changes a rule.
  [[nodiscard]] std::uint64_t revision() const { return head().revision(); }
  [[nodiscard]] const std::map<std::string, rule>& rules() const { return rules_.all(); }
  /// By id. Expired ones stay until the next token is issued.
  [[nodiscard]] const std::map<std::string, token>& tokens() const { return tokens_.all(); }
  [[nodiscard]] const std::string& restore_mark() const { return head().restore_mark(); }
  /// Rises with each revocation, and each patch that can take a right away. Never 0.
  [[nodiscard]] std::uint64_t epoch() const { return head().restrictions() + 1; }
  /// Rises when the rules change or a token goes, but not for a new token. Counts from loading.
  [[nodiscard]] std::uint64_t changes() const { return revision() + dropped_tokens_; }

  /// `body` is a v1::AccessCommand, and the outcome's `answer` a v1::AccessAnswer. No rule or token
  /// changes if it fails: expected_offset_missed (`offset` is the revision), limit_reached,
  /// not_found, already_exists or invalid_argument. `is_used` is stream_table::is_used(), or empty
  /// if the cluster's version has no v1::AccessRestore.
  [[nodiscard]] append_outcome apply(std::string_view body, unix_ms entry_ms,
                                     std::uint64_t position,
                                     const std::function<bool()>& is_used = {});
  /// For a command that would be applied at `position`.
  [[nodiscard]] room_use use_of(std::string_view body, std::uint64_t position) const;

  [[nodiscard]] status finish_restore() override;

private:
  struct rule_format {
    using rows = std::map<std::string, rule>;
    static std::string save(const std::string& text, const rule& one);
    static bool load(std::uint64_t number, std::string_view body, std::string& text, rule& one);
    static std::uint64_t heap_bytes(const std::string& text, const rule& /*one*/) {
      return proto::heap_bytes(text);
    }
  };
  struct token_format {
    using rows = std::map<std::string, token>;
    static std::string save(const std::string& id, const token& one);
    static bool load(std::uint64_t number, std::string_view body, std::string& id, token& one);
    static std::uint64_t heap_bytes(const std::string& id, const token& one) {
      return 2 * proto::heap_bytes(id) + proto::message_bytes(one.saved) - sizeof(one.saved);
    }
  };
  /// What a patch would really change.
  struct difference {
    std::set<std::string> added;
    std::set<std::string> removed;
    std::size_t bytes_after = 0;
  };

  [[nodiscard]] const v1::AccessRow& head() const;
  [[nodiscard]] std::uint64_t streak_with(std::string_view body, std::uint64_t position) const;
  [[nodiscard]] result<difference> difference_of(const v1::PolicyPatch& wanted) const;
  [[nodiscard]] bool only_restricts(const v1::AccessCommand& c) const;
  [[nodiscard]] append_outcome patch(const v1::PolicyPatch& wanted);
  [[nodiscard]] append_outcome issue(const v1::TokenIssue& wanted, unix_ms entry_ms);
  [[nodiscard]] append_outcome add_saved(const v1::AccessRestore& wanted,
                                         const std::function<bool()>& is_used);
  /// False: there is no such token.
  bool drop_token(const std::string& id);
  [[nodiscard]] std::uint64_t next_row();

  row_table<message_format<v1::AccessRow>> head_;  // number 0, from the first command on
  row_table<rule_format> rules_;
  row_table<token_format> tokens_;
  std::size_t rules_bytes_ = 0;
  std::set<std::pair<unix_ms, std::string>> by_expiry_;  // of tokens_
  std::uint64_t dropped_tokens_ = 0;
};

}  // namespace cairn::actors
