#include "net/http/api/inspect.hpp"

#include "net/http/api/json_members.hpp"
#include "net/service/catalog.hpp"

#include <fmt/format.h>
#include <map>
#include <memory>

namespace cairn::net {

namespace {

constexpr std::size_t k_node_id_bytes_max = 128;
/// For a member that is already marked as failed.
constexpr std::chrono::milliseconds k_failed_deadline{500};

/// Gets the members from this node, then queries them in parallel. Responds when all have answered
/// or timed out. Owned by its exchange.
class gathering final : public body_stream {
public:
  gathering(exchange& x, std::vector<v1::InspectRequest> questions, cluster_writer write)
      : x_(x), open_(x.service()), questions_(std::move(questions)), write_(std::move(write)) {}

  void start() {
    open_.ask(asking(&inspect_request::mutable_members), k_inspect_deadline,
              [this](const auto& got) { on_members(got); });
  }

  void drain(exchange& x) override {
    x.fail(failure{.code = errc::unavailable, .detail = "the node is stopping"});
  }

private:
  void on_members(const outcome<inspect_answer>& got) {
    if (x_.status != 0) return;  // already answered: timed out, or the gateway is stopping
    if (const auto* failed = std::get_if<failure>(&got)) return x_.fail(*failed);
    all_.members = std::get<inspect_answer>(got).what->members();
    for (const auto& one : all_.members.members()) {
      all_.by_node[one.id()].resize(questions_.size());
      for (std::size_t i = 0; i < questions_.size(); ++i)
        ask(one, i);
    }
    if (!open_.is_open()) finish();
  }

  void ask(const v1::MemberState& whom, std::size_t i) {
    auto question = questions_[i];
    question.set_node(whom.id());
    open_.ask(std::move(question),
              whom.state() == "failed" ? k_failed_deadline : k_inspect_deadline,
              [this, node = whom.id(), i](outcome<inspect_answer> got) {
                all_.by_node[node][i] = std::move(got);
                if (!open_.is_open() && x_.status == 0) finish();
              });
  }

  void finish() {
    std::string text = "{";
    write_(text, all_);
    x_.cancel();  // the deadline
    x_.answer(200, k_json_type, text += "}\n");
  }

  exchange& x_;
  inquiry open_;
  std::vector<v1::InspectRequest> questions_;
  cluster_writer write_;
  cluster_answers all_;
};

void append_nodes(std::string& out, const cluster_answers& all, const inspect_writer& write) {
  list_member(out, "nodes", all.by_node, [&](const auto& one) {
    const auto& [node, said] = one;
    out += '{';
    if (const auto* failed = std::get_if<failure>(&said[0])) {
      member(out, "node", node);
      append_json_key(out, "error");
      out += to_json(*failed, write_outcome::not_a_write);
      out.pop_back();  // the newline
    } else {
      write(out, *std::get<inspect_answer>(said[0]).what);
    }
    out += '}';
  });
}

void end_cluster_change(audited_change& change, const cluster_answers& all) {
  std::vector<std::string_view> silent;
  for (const auto& [node, said] : all.by_node) {
    if (std::holds_alternative<failure>(said[0])) silent.push_back(node);
  }
  if (silent.empty()) return change.done();
  change.unknown(fmt::format("not confirmed by {}", fmt::join(silent, ", ")));
}

}  // namespace

std::optional<problem> take_node(exchange& x, query_reader& query) {
  const auto node = query.take("node");
  if (node && (node->empty() || node->size() > k_node_id_bytes_max)) {
    return bad_argument(fmt::format("query parameter 'node' has {} bytes: expected 1 to {}",
                                    node->size(), k_node_id_bytes_max));
  }
  if (node) x.parameters.node = *node;
  return std::nullopt;
}

std::optional<problem> take_scope(exchange& x, query_reader& query) {
  if (auto wrong = take_node(x, query)) return wrong;
  const auto cluster = query.take("cluster");
  if (!cluster || *cluster == "false") return std::nullopt;
  if (*cluster != "true") {
    return bad_argument(
        fmt::format("query parameter 'cluster' is '{}': expected true or false", *cluster));
  }
  if (!x.parameters.node.empty())
    return bad_argument("query parameters 'node' and 'cluster' exclude each other");
  x.parameters.whole_cluster = true;
  return std::nullopt;
}

void answer_from_all(exchange& x, std::vector<v1::InspectRequest> questions, cluster_writer write) {
  x.deadline = x.fallback_after(k_inspect_deadline);
  auto all = std::make_unique<gathering>(x, std::move(questions), std::move(write));
  auto* const begun = all.get();
  x.body = std::move(all);
  begun->start();
}

void answer_inspection(exchange& x, v1::InspectRequest question, inspect_writer write) {
  if (x.parameters.whole_cluster) {
    audited_change* const change =
        x.is_audited() ? &x.begin_change({describe_change(question).text + " cluster=true"})
                       : nullptr;
    return answer_from_all(x, {std::move(question)},
                           [write, change](std::string& out, const cluster_answers& all) {
                             if (change != nullptr) end_cluster_change(*change, all);
                             append_nodes(out, all, write);
                           });
  }
  question.set_node(x.parameters.node);
  x.inspect(std::move(question), k_inspect_deadline, [&x, write](const inspect_answer& got) {
    std::string text = "{";
    write(text, *got.what);
    x.answer(200, k_json_type, text += "}\n");
  });
}

}  // namespace cairn::net
