// explain: collects the input of explain() and prints the result.
#include "apps/console/commands.hpp"
#include "apps/console/event_commands.hpp"
#include "net/explain/explain.hpp"
#include "storage/base/invalid.hpp"

#include <algorithm>
#include <iterator>

namespace cairn::console {

namespace {

/// `said`: the answers about its facts, replica and log, in this order.
node_view look_at(asker& ask, const std::string& node, std::vector<reply> said) {
  node_view view;
  view.node = node;
  auto& facts = said[0];
  auto& raft = said[1];
  auto& state = said[2];
  if (facts.failure) {
    view.silent = facts.failure;
    return view;
  }
  view.facts = std::move(*facts.answer.mutable_node_facts());
  if (raft.failure) {
    view.no_raft = raft.failure;
  } else {
    view.raft = std::move(*raft.answer.mutable_raft());
  }
  if (!state.failure) view.log = std::move(*state.answer.mutable_log_state());
  event_reader reader(node, "");
  if (auto events = reader.read(ask)) {
    for (auto& one : *events)
      view.events.push_back(std::move(one.event));
  }
  return view;
}

result<situation> look(asker& ask) {
  situation seen;
  auto members = ask.ask_one({}, asking(&inspect_request::mutable_members));
  if (members.failure) return *members.failure;
  seen.members = std::move(*members.answer.mutable_members());
  const auto whom = ask.members();
  if (!whom) return whom.error();
  auto said =
      ask.ask_together(*whom, {asking(&inspect_request::mutable_node_facts),
                               asking(&inspect_request::mutable_raft), asking_log_totals()});
  for (std::size_t i = 0; i < whom->size(); ++i) {
    if (ask.interrupted()) return error{errc::unavailable, "interrupted"};
    seen.nodes.push_back(look_at(ask, (*whom)[i].id, std::move(said[i])));
  }
  seen.via = ask.via();
  seen.now_ms = ask.now_ms();
  return seen;
}

result<document> ask_explain(asker& ask, const arguments& given) {
  const auto topic = given.word(0);
  if (!topic.empty() &&
      std::find(std::begin(k_topics), std::end(k_topics), topic) == std::end(k_topics)) {
    return invalid(
        "unknown topic \"{}\": expected leader, election, replicas, writes, subscriptions, "
        "transactions or nodes",
        topic);
  }
  const auto seen = look(ask);
  if (!seen) return seen.error();
  auto learned = ask.new_document("explain");
  const auto findings = explain(*seen);
  learned.extra["headline"] = printable(headline(*seen, findings), true);
  auto& list = learned.extra["findings"].emplace_array();
  for (const auto& one : findings) {
    if (!topic.empty() && one.topic != topic) continue;
    const auto how = weight_name(one.how);
    list.push_back({{"topic", boost::json::string_view(one.topic.data(), one.topic.size())},
                    {"severity", boost::json::string_view(how.data(), how.size())},
                    {"text", printable(one.text, true)},
                    {"advice", printable(one.advice, true)},
                    // The name of `severity` in the first release.
                    {"weight", boost::json::string_view(how.data(), how.size())}});
  }
  return learned;
}

std::string title_of(std::string_view topic) {
  if (topic == k_topic_leader) return "Leader";
  if (topic == k_topic_election) return "Latest election";
  if (topic == k_topic_replicas) return "Replicas";
  if (topic == k_topic_writes) return "Writes";
  if (topic == k_topic_subscriptions) return "Subscriptions";
  if (topic == k_topic_transactions) return "Transactions";
  return "Other problems";
}

std::string print_explain(const document& learned, const arguments& given, const screen& on) {
  const auto& findings = learned.extra.at("findings").as_array();
  const auto wrong = std::count_if(findings.begin(), findings.end(), [](const auto& one) {
    return one.as_object().at("severity").as_string() == "bad";
  });
  std::string text;
  if (given.word(0).empty()) {
    text = wrapped(printable(learned.extra.at("headline").as_string().c_str(), on.utf8), on.columns,
                   2) +
           "\n";
    text += wrong == 0 ? on.paint(tint::green, "No problems found.") + "\n"
                       : on.paint(tint::red, "Problems are marked with !") + "\n";
  }
  std::string topic;
  for (const auto& value : findings) {
    const auto& one = value.as_object();
    const auto member = [&](const char* name) {
      const auto& found = one.at(name).as_string();
      return std::string(found.data(), found.size());
    };
    if (member("topic") != topic) {
      topic = member("topic");
      text += on.paint(tint::bold, title_of(topic)) + "\n";
    }
    const auto how = member("severity");
    const auto colour = how == "bad" ? tint::red : how == "good" ? tint::green : tint::plain;
    const auto advice = member("advice");
    const auto said = printable(member("text") + (advice.empty() ? "" : " " + advice), on.utf8);
    text += (how == "bad" ? "! " : "  ") + on.paint(colour, wrapped(said, on.columns, 4, 2)) + "\n";
  }
  return text.empty() ? "no problems found\n" : text;
}

}  // namespace

void add_explain_command(std::vector<command>& to) {
  to.push_back(
      {"explain",
       "explains the state of the cluster and any problems",
       "Combines the answers of all nodes. TOPIC selects a part: leader (or why there is none), "
       "election (the cause of the latest one), replicas (which ones are behind, and why), writes "
       "(which nodes refuse appends, and why), subscriptions (which ones need attention), "
       "transactions (the oldest open one), nodes (other problems).",
       {{"TOPIC", word_kind::topic}},
       {},
       ask_explain,
       print_explain});
}

}  // namespace cairn::console
