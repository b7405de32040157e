// nodes, clients, members.
#include "apps/console/commands.hpp"
#include "net/explain/explain.hpp"
#include "net/explain/human.hpp"

#include <algorithm>
#include <fmt/format.h>

namespace cairn::console {

namespace {

using align = table::align;

std::string up_links(const v1::NodeFacts& facts) {
  const auto& links = facts.links();
  const auto up = std::count_if(links.begin(), links.end(), [](const auto& l) { return l.up(); });
  return fmt::format("{}/{}", up, links.size());
}

result<document> ask_nodes(asker& ask, const arguments& given) {
  return ask.from_all("nodes", given.word(0), asking(&inspect_request::mutable_node_facts));
}

std::string one_node(const reply& of, const document& learned, const screen& on) {
  const auto& facts = of.answer.node_facts();
  const auto clean = [&](const std::string& bytes) { return printable(bytes, on.utf8); };
  std::string text;
  const auto line = [&](std::string_view name, const std::string& value) {
    text += fmt::format("{} {}\n", on.paint(tint::bold, fmt::format("{:<12}", name)), value);
  };
  line("node", of.node);
  line("cluster", facts.cluster_id().empty() ? "not joined yet" : clean(facts.cluster_id()));
  line("version", clean(facts.version()));
  line("serves", facts.unready().empty() ? "yes" : "no");
  for (const auto& why : facts.unready())
    line("", clean(why));
  line("started", time_and_age(facts.started_ms(), learned.now_ms));
  line("process", fmt::format("{}, {} threads, {} open files", facts.pid(), facts.threads(),
                              facts.open_files()));
  line("processor", fmt::format("{} used", duration_text(facts.cpu_ns() / 1'000'000)));
  line("memory", bytes_text(facts.resident_bytes()));
  line("disk", fmt::format("{} free of {}, {}", bytes_text(facts.disk_free_bytes()),
                           bytes_text(facts.disk_bytes()), clean(facts.data_dir())));
  line("listens",
       fmt::format("peers {}, HTTP {}, gRPC {}", clean(facts.peer()), clean(facts.http()),
                   facts.grpc().empty() ? "-" : clean(facts.grpc())));
  for (const auto& link : facts.links()) {
    line("link",
         fmt::format("{} ({}) {} since {}", link.node(), clean(link.address()),
                     link.up() ? "up" : "down", time_and_age(link.since_ms(), learned.now_ms)));
  }
  line("consoles", std::to_string(facts.observers()));
  return text;
}

std::string print_nodes(const document& learned, const arguments& given, const screen& on) {
  if (!given.word(0).empty()) return one_node(learned.replies.front(), learned, on);
  table list({{"NODE"},
              {"STATE"},
              {"UP FOR", align::right},
              {"MEMORY", align::right},
              {"DISK FREE", align::right},
              {"LINKS"},
              {"HTTP", align::left, true},
              {"PEER", align::left, true}});
  std::string reasons;
  for (const auto& one : learned.replies) {
    const auto name = one.node + (one.node == learned.via ? "*" : "");
    if (one.failure) {
      list.add({name, {"silent", tint::red}, "-", "-", "-", "-", "-", "-"});
      continue;
    }
    const auto& facts = one.answer.node_facts();
    const bool serves = facts.unready().empty();
    const auto up_ms = facts.now_ms() - facts.started_ms();
    list.add({name,
              serves ? table::cell("serves", tint::green) : table::cell("not ready", tint::yellow),
              duration_text(static_cast<std::uint64_t>(std::max<std::int64_t>(up_ms, 0))),
              bytes_text(facts.resident_bytes()), bytes_text(facts.disk_free_bytes()),
              up_links(facts), printable(facts.http(), on.utf8), printable(facts.peer(), on.utf8)});
    for (const auto& why : facts.unready()) {
      reasons += fmt::format("{} is not ready: {}\n", one.node, printable(why, on.utf8));
    }
  }
  return list.text(on) + reasons + silent_nodes_text(learned, on) +
         on.paint(tint::dim, "* connected to this node") + "\n";
}

result<document> ask_clients(asker& ask, const arguments& given) {
  return ask.from_all("clients", given.word(0), asking(&inspect_request::mutable_node_facts));
}

std::string print_clients(const document& learned, const arguments& /*given*/, const screen& on) {
  const auto shown = [&](const std::string& bytes) {
    return bytes.empty() ? std::string("-") : printable(bytes, on.utf8);
  };
  table list({{"NODE"},
              {"SUBJECT", align::left, true},
              {"ADDRESS"},
              {"PROTOCOL"},
              {"CONNECTIONS", align::right},
              {"REQUESTS/S", align::right},
              {"BYTES/S", align::right}});
  for (const auto& from : learned.replies) {
    for (const auto& one : from.answer.node_facts().clients()) {
      list.add({from.node, shown(one.subject()),
                one.protocol().empty() ? std::string("all others") : shown(one.address()),
                shown(one.protocol()), std::to_string(one.connections()),
                std::to_string(one.requests_per_second()), bytes_text(one.bytes_per_second())});
    }
  }
  return list.text(on) + silent_nodes_text(learned, on);
}

result<document> ask_members(asker& ask, const arguments& given) {
  return ask.from_one("members", given.word(0), asking(&inspect_request::mutable_members));
}

tint state_tint(const std::string& state) {
  if (state == "alive") return tint::green;
  if (state == "suspect") return tint::yellow;
  return state == "failed" ? tint::red : tint::dim;
}

std::string print_members(const document& learned, const arguments& /*given*/, const screen& on) {
  const auto& from = learned.replies.front();
  const auto& list = from.answer.members();
  table rows({{"NODE"},
              {"STATE"},
              {"ROLE"},
              {"INC", align::right},
              {"SINCE"},
              {"BY"},
              {"LINK"},
              {"PEER", align::left, true},
              {"ZONE", align::left, true}});
  for (const auto& one : list.members()) {
    const bool leads = one.id() == list.leader();
    const auto zone = printable(one.zone(), on.utf8);
    rows.add({{one.id(), leads ? tint::bold : tint::plain},
              {one.state(), state_tint(one.state())},
              leads                ? "leader"
              : one.role().empty() ? std::string("-")
                                   : role_text(one),
              std::to_string(one.incarnation()),
              age_text(one.since_ms(), learned.now_ms),
              one.by().empty() ? std::string("-") : one.by(),
              one.id() == from.node ? std::string("self")
              : one.linked()        ? "up"
                                    : "down",
              printable(one.peer(), on.utf8),
              zone.empty() ? std::string("-") : zone});
  }
  return rows.text(on) +
         on.paint(tint::dim,
                  fmt::format("as seen by {}; cluster {}", from.node,
                              list.cluster_id().empty() ? "not joined" : list.cluster_id())) +
         "\n";
}

}  // namespace

void add_node_commands(std::vector<command>& to) {
  to.push_back(
      {"nodes",
       "the state, uptime, memory, disk and links of each node",
       "Shows one line per node, or all details of one. STATE: serves, not ready (reasons are "
       "listed below) or silent (no answer). LINKS: working links to other nodes.",
       {{"NODE", word_kind::node}},
       {},
       ask_nodes,
       print_nodes});
  to.push_back(
      {"clients",
       "who is connected, and how much they send",
       "Shows the 100 busiest clients of each node, or of NODE, in about the last second. A line "
       "stands for the connections of one subject from one address. SUBJECT is - without "
       "authentication. A batch or a stream of records counts as one request. BYTES/S is what the "
       "client sends.",
       {{"NODE", word_kind::node}},
       {},
       ask_clients,
       print_clients});
  to.push_back(
      {"members",
       "the members of the cluster and whether they are alive",
       "The SWIM state as seen by the linked node or NODE. STATE: alive, suspect, failed or left. "
       "INC: the incarnation, which a member raises to refute a suspicion. BY: the node that "
       "suspected it or marked it as failed. LINK: whether the answering node has a link to it.",
       {{"NODE", word_kind::node}},
       {},
       ask_members,
       print_members});
}

}  // namespace cairn::console
