#include "net/http/api/member_wait.hpp"

#include "net/auth/access_store.hpp"
#include "net/http/api/json_members.hpp"
#include "net/service/catalog.hpp"

#include <set>

namespace cairn::net {
namespace {

constexpr std::chrono::milliseconds k_member_wait{2'000};

/// Owned by its exchange. Invariant: a member leaves `behind_` only on its own word.
class member_wait final : public body_stream {
public:
  member_wait(exchange& x, int status, std::string object, const std::vector<std::string>& members)
      : x_(x),
        open_(x.service()),
        until_(x.service().now + k_member_wait),
        status_(status),
        object_(std::move(object)),
        behind_(members.begin(), members.end()) {}

  void ask() {
    const auto left = std::chrono::ceil<std::chrono::milliseconds>(until_ - x_.service().now);
    if (behind_.empty() || left.count() <= 0) return finish();
    x_.deadline = until_;
    asks_again_ = false;
    for (const std::string& node : behind_) {
      auto question = asking(&inspect_request::mutable_catch_up);
      question.set_node(node);
      open_.ask(std::move(question), left, [this, node](const auto& got) { take(node, got); });
    }
  }

  void drain(exchange& /*x*/) override { finish(); }

  bool handle_deadline(exchange& /*x*/) override {
    ask();
    return true;
  }

private:
  void take(const std::string& node, const outcome<inspect_answer>& got) {
    if (x_.status != 0) return;
    const auto* const failed = std::get_if<failure>(&got);
    if (failed == nullptr) behind_.erase(node);
    // Hundreds of changes at once fill the queue of questions.
    if (failed != nullptr && failed->code == errc::overloaded) asks_again_ = true;
    if (open_.is_open()) return;
    if (!asks_again_) return finish();
    x_.deadline = x_.service().now;
  }

  void finish() {
    x_.cancel();  // the deadline
    list_member(object_, "behind", behind_,
                [this](const std::string& node) { append_json_string(object_, node); });
    x_.answer(status_, k_json_type, object_ += "}\n", "Cache-Control: no-store\r\n");
  }

  exchange& x_;
  inquiry open_;
  const steady_time until_;
  const int status_;
  std::string object_;
  std::set<std::string> behind_;
  bool asks_again_ = false;
};

}  // namespace

void answer_when_applied(exchange& x, int status, std::string object) {
  auto wait = std::make_unique<member_wait>(x, status, std::move(object),
                                            x.service().config.keeper->store().members());
  member_wait& begun = *wait;
  x.body = std::move(wait);
  begun.ask();
}

}  // namespace cairn::net
