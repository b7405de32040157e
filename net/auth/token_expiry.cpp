#include "net/auth/token_expiry.hpp"

#include <algorithm>
#include <map>
#include <optional>

namespace cairn::net {
namespace {

std::int64_t warning_ms_of(const v1::IssuedToken& token) {
  constexpr std::int64_t k_day_ms = 86'400'000;
  const std::int64_t lifetime_ms = token.expires_ms() - token.created_ms();
  return lifetime_ms <= k_day_ms ? 0 : std::min(14 * k_day_ms, lifetime_ms / 4);
}

/// Lower is more urgent. A short-lived token must not hide one that will get a warning.
std::pair<bool, std::int64_t> urgency_of(const token_expiry& one) {
  return {one.warning_ms == 0, one.expires_ms - one.warning_ms};
}

/// The tokens of one subject.
class token_succession {
public:
  /// @pre No earlier call had an older token. `token` outlives this.
  void add(const v1::IssuedToken& token, std::int64_t now_ms) {
    const token_expiry own{token.subject(), token.expires_ms(), warning_ms_of(token)};
    std::int64_t& last_ms = last_ms_by_note_[token.note()];
    const bool is_replaced = last_ms >= own.expires_ms ||
                             (newest_ != nullptr && newest_->expires_ms() > own.expires_ms &&
                              newest_->created_ms() >= own.expires_ms - own.warning_ms);
    last_ms = std::max(last_ms, own.expires_ms);
    if (newest_ == nullptr && own.warning_ms > 0) newest_ = &token;
    if (is_replaced || now_ms >= own.expires_ms + own.warning_ms) return;
    if (!next_ || urgency_of(own) < urgency_of(*next_)) next_ = own;
  }

  [[nodiscard]] const std::optional<token_expiry>& next() const { return next_; }

private:
  std::map<std::string_view, std::int64_t> last_ms_by_note_;
  const v1::IssuedToken* newest_ = nullptr;  // that is not short-lived
  std::optional<token_expiry> next_;
};

}  // namespace

std::vector<token_expiry> next_expiries(std::vector<v1::IssuedToken> tokens, const policy& rules,
                                        std::int64_t now_ms) {
  std::ranges::sort(tokens, std::greater{}, [](const v1::IssuedToken& one) {
    return std::pair(one.created_ms(), one.expires_ms());
  });
  std::map<std::string_view, token_succession> by_subject;
  for (const v1::IssuedToken& one : tokens) {
    if (!rules.is_revoked(one.id())) by_subject[one.subject()].add(one, now_ms);
  }
  std::vector<token_expiry> found;
  for (const auto& [subject, succession] : by_subject) {
    if (succession.next()) found.push_back(*succession.next());
  }
  std::ranges::stable_sort(found, {}, urgency_of);
  found.resize(std::min(found.size(), k_token_expiries_max));
  return found;
}

}  // namespace cairn::net
