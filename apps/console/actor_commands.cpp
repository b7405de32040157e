// tree, actor, mailbox.
#include "apps/console/commands.hpp"
#include "net/explain/actor_types.hpp"
#include "net/explain/human.hpp"
#include "net/text/scan.hpp"
#include "storage/base/text.hpp"

#include <algorithm>
#include <fmt/format.h>
#include <map>
#include <set>
#include <span>

namespace cairn::console {

namespace {

using align = table::align;

/// More actors of a kind below one parent are folded.
constexpr std::size_t k_siblings_shown_max = 20;
/// Folded actors shown at each end; the last segment is the active one.
constexpr std::size_t k_folded_ends = 2;
constexpr std::size_t k_mailboxes_shown = 20;

result<document> ask_tree(asker& ask, const arguments& given) {
  return ask.from_one("tree", given.word(0), asking(&inspect_request::mutable_actors));
}

/// Draws a node's actors as a tree. Tolerates invalid answers: unknown parents are ignored, and no
/// actor is drawn twice.
class tree_drawer {
public:
  tree_drawer(const v1::ActorList& list, bool all, const screen& on) : all_(all), on_(on) {
    std::set<std::uint64_t> ids;
    for (const auto& one : list.actors())
      ids.insert(one.id());
    for (const auto& one : list.actors()) {
      const bool orphan = !ids.contains(one.parent()) || one.parent() == one.id();
      children_[orphan ? 0 : one.parent()].push_back(&one);
    }
  }

  std::string text() {
    draw_children(0, "", true);
    if (!types_.empty()) text_ += '\n';
    for (const actor_type& type : types_)
      line("", on_.paint(tint::cyan, fmt::format("{:<16}", type.name)), std::string(type.purpose),
           "");
    return std::move(text_);
  }

private:
  std::string label(const v1::ActorState& one) const {
    std::string label = one.kind();
    if (!one.name().empty() && one.name() != one.kind()) label += " " + one.name();
    label = printable(label, on_.utf8);
    label = on_.paint(tint::bold, label) + on_.paint(tint::dim, fmt::format(" #{}", one.id()));
    if (const actor_type type = actor_type_of(one.kind()); !type.purpose.empty())
      label += " " + on_.paint(tint::cyan, fmt::format("({})", type.name));
    if (one.mailbox() > 0) {
      label += " " + on_.paint(tint::yellow, fmt::format("mailbox {}", one.mailbox()));
    }
    if (one.restarts() > 0) {
      label += " " + on_.paint(tint::red, fmt::format("restarts {}", one.restarts()));
    }
    return label;
  }

  /// A state that does not fit goes below the label, each line after `below`.
  void line(const std::string& before, const std::string& label, const std::string& state,
            const std::string& below) {
    text_ += before + label;
    const auto said = printable(state, on_.utf8);
    if (on_.columns == 0 || width_of(before + label + said) + 2 <= on_.columns) {
      if (!said.empty()) text_ += "  " + said;
    } else {
      const std::size_t indent = width_of(below) + 2;
      const std::string lines = wrapped(said, on_.columns - std::min(indent, on_.columns), 0);
      for (std::string_view rest = lines; !rest.empty();)
        text_ += fmt::format("\n{}  {}", below, net::take_until(rest, "\n"));
    }
    text_ += "\n";
  }

  void draw_children(std::uint64_t parent, const std::string& before, bool top) {
    const auto found = children_.find(parent);
    if (found == children_.end()) return;
    const auto siblings = std::move(found->second);
    children_.erase(found);
    std::map<std::string, std::size_t> of_kind;
    for (const auto* one : siblings)
      ++of_kind[one->kind()];
    std::map<std::string, std::size_t> seen;
    for (std::size_t i = 0; i < siblings.size(); ++i) {
      const auto& one = *siblings[i];
      const bool last = i + 1 == siblings.size();
      const auto count = of_kind[one.kind()];
      const auto place = seen[one.kind()]++;
      const auto branch = top ? "" : on_.utf8 ? (last ? "└─ " : "├─ ") : (last ? "`- " : "|- ");
      const auto below = top ? "" : last ? "   " : (on_.utf8 ? "│  " : "|  ");
      if (!all_ && count > k_siblings_shown_max && place >= k_folded_ends &&
          place + k_folded_ends < count) {
        if (place == k_folded_ends) {
          line(before + branch,
               on_.paint(tint::dim, fmt::format("... {} more of {} (tree --all)",
                                                count - 2 * k_folded_ends, one.kind())),
               "", "");
        }
        continue;
      }
      const char* const stem = !children_.contains(one.id()) ? " " : on_.utf8 ? "│" : "|";
      line(before + branch, label(one), one.state(), before + below + stem);
      if (const actor_type type = actor_type_of(one.kind());
          !type.purpose.empty() && std::ranges::count(types_, type.kind, &actor_type::kind) == 0)
        types_.push_back(type);
      draw_children(one.id(), before + below, false);
    }
  }

  std::map<std::uint64_t, std::vector<const v1::ActorState*>> children_;
  std::vector<actor_type> types_;  // of the actors drawn
  const bool all_;
  const screen& on_;
  std::string text_;
};

std::string print_tree(const document& learned, const arguments& given, const screen& on) {
  const auto& from = learned.replies.front();
  return on.paint(tint::bold, from.node) + "\n" +
         tree_drawer(from.answer.actors(), given.has("--all"), on).text() +
         on.paint(
             tint::dim,
             fmt::format("{}; 'actor ID' or 'actor TYPE' shows details",
                         count_of(static_cast<std::uint64_t>(from.answer.actors().actors_size()),
                                  "actor"))) +
         "\n";
}

bool is_called(const v1::ActorState& one, std::string_view word) {
  return iequals(word, one.kind()) || iequals(word, actor_type_of(one.kind()).name) ||
         word == one.name() || word == short_actor_name(one.name());
}

/// Ascending. Only a name needs a question.
result<std::vector<std::uint64_t>> ids_called(asker& ask, const std::string& word,
                                              const std::string& node) {
  constexpr std::uint64_t k_no_id = UINT64_MAX;
  if (const auto id = arguments::number(word.substr(word.starts_with('#') ? 1 : 0), k_no_id);
      id != k_no_id)
    return std::vector{id};
  std::vector<std::uint64_t> ids;
  for (auto question = asking(&inspect_request::mutable_actors);;) {
    const auto answer = ask.ask(node, question);
    if (!answer) return answer.error();
    const std::uint64_t after = question.actors().after();
    for (const auto& one : answer->actors().actors()) {
      if (is_called(one, word)) ids.push_back(one.id());
      question.mutable_actors()->set_after(one.id());
    }
    if (answer->actors().more() == 0 || question.actors().after() <= after) break;
  }
  if (!ids.empty()) return ids;
  return error{errc::invalid_argument,
               fmt::format("ID: no actor is called \"{}\"; 'tree' shows all", word)};
}

result<document> ask_actor(asker& ask, const arguments& given) {
  const auto ids = ids_called(ask, given.word(0), given.word(1));
  if (!ids) return ids.error();
  document learned = ask.new_document("actor");
  for (const std::uint64_t id : std::span(*ids).last(std::min(ids->size(), k_siblings_shown_max))) {
    v1::InspectRequest question;
    question.mutable_actors()->set_actor(id);
    const reply& one = learned.replies.emplace_back(ask.ask_one(given.word(1), question));
    if (one.failure) return *one.failure;
    if (one.answer.actors().actors().empty())
      return error{errc::not_found, fmt::format("{} has no actor {}", one.node, id)};
  }
  return learned;
}

std::string actor_page(const reply& from, const screen& on) {
  const auto& one = from.answer.actors().actors(0);
  std::string text;
  const auto line = [&](std::string_view name, const std::string& value) {
    text += fmt::format("{} {}\n", on.paint(tint::bold, fmt::format("{:<10}", name)), value);
  };
  line("actor", fmt::format("{} on {}", one.id(), from.node));
  if (const actor_type type = actor_type_of(one.kind()); !type.purpose.empty()) {
    line("type", std::string(type.name));
    line("purpose", std::string(type.purpose));
  }
  line("kind", printable(one.kind(), on.utf8));
  line("name", printable(one.name(), on.utf8));
  line("parent", one.parent() == 0 ? "none" : std::to_string(one.parent()));
  line("state", printable(one.state(), on.utf8));
  line("mailbox", fmt::format("{} waiting", count_of(one.mailbox(), "message")));
  line("handled", count_of(one.processed(), "message"));
  if (one.busy_ns() > 0 && one.processed() > 0) {
    line("busy",
         fmt::format("{} in handlers, {} per message", duration_text(one.busy_ns() / 1'000'000),
                     short_time_text(one.busy_ns() / one.processed())));
  }
  line("restarts", std::to_string(one.restarts()));
  for (int i = 0; i < one.events_size(); ++i) {
    line(i == 0 ? "events" : "", printable(one.events(i), on.utf8));
  }
  return text;
}

std::string print_actor(const document& learned, const arguments& /*given*/, const screen& on) {
  std::string text;
  for (const reply& from : learned.replies)
    text += (text.empty() ? "" : "\n") + actor_page(from, on);
  if (learned.replies.size() == k_siblings_shown_max)
    text += "\nThese are the newest; 'tree --all' shows all\n";
  return text;
}

result<document> ask_mailbox(asker& ask, const arguments& given) {
  return ask.from_all("mailbox", given.word(0), asking(&inspect_request::mutable_actors));
}

std::string print_mailbox(const document& learned, const arguments& given, const screen& on) {
  struct row {
    std::string node;
    const v1::ActorState* actor;
  };
  std::vector<row> rows;
  for (const auto& from : learned.replies) {
    for (const auto& one : from.answer.actors().actors())
      rows.push_back({from.node, &one});
  }
  std::stable_sort(rows.begin(), rows.end(), [](const row& a, const row& b) {
    if (a.actor->mailbox() != b.actor->mailbox()) return a.actor->mailbox() > b.actor->mailbox();
    if (a.actor->busy_ns() != b.actor->busy_ns()) return a.actor->busy_ns() > b.actor->busy_ns();
    return a.actor->processed() > b.actor->processed();
  });
  const auto limit = arguments::number(given.value("--limit"), k_mailboxes_shown);
  table list({{"NODE"},
              {"ID", align::right},
              {"KIND"},
              {"NAME", align::left, true},
              {"MAILBOX", align::right},
              {"HANDLED", align::right},
              {"BUSY", align::right}});
  for (std::size_t i = 0; i < std::min<std::size_t>(rows.size(), limit); ++i) {
    const auto& one = *rows[i].actor;
    list.add({rows[i].node,
              std::to_string(one.id()),
              printable(one.kind(), on.utf8),
              printable(short_actor_name(one.name()), on.utf8),
              {count_text(one.mailbox()), one.mailbox() > 0 ? tint::yellow : tint::plain},
              count_text(one.processed()),
              one.busy_ns() == 0 ? "-" : duration_text(one.busy_ns() / 1'000'000)});
  }
  std::string rest;
  if (rows.size() > limit) {
    rest = on.paint(tint::dim, fmt::format("{} more; use --limit N", rows.size() - limit)) + "\n";
  }
  return list.text(on) + rest + silent_nodes_text(learned, on);
}

}  // namespace

void add_actor_commands(std::vector<command>& to) {
  to.push_back(
      {"tree",
       "the supervision tree of a node's actors",
       "Each actor is shown below the one that started it, with its ID, type, mailbox size, "
       "restarts and state. More than 20 actors of a kind below one parent are folded.",
       {{"NODE", word_kind::node}},
       {{"--all", "", word_kind::text, "show all actors"}},
       ask_tree,
       print_tree});
  to.push_back({"actor",
                "details of an actor and its latest events",
                "Takes an ID, kind, type or name from tree: 13, raft, RaftActor. IDs are different "
                "on each node; the default is the linked node.",
                {{"ID", word_kind::actor, true}, {"NODE", word_kind::node}},
                {},
                ask_actor,
                print_actor});
  to.push_back(
      {"mailbox",
       "the actors of all nodes with the fullest mailboxes",
       "MAILBOX: waiting messages. HANDLED: messages handled since the start of the actor. BUSY: "
       "time spent handling them (- if not measured).",
       {{"NODE", word_kind::node}},
       {{"--limit", "N", word_kind::number, "number of actors (default 20)"}},
       ask_mailbox,
       print_mailbox});
}

}  // namespace cairn::console
