// log, streams, segments, where.
#include "apps/console/commands.hpp"
#include "net/explain/human.hpp"

#include <algorithm>
#include <fmt/format.h>

namespace cairn::console {

namespace {

using align = table::align;
/// With more segments only the first and last ones are shown.
constexpr std::size_t k_segments_shown_max = 40;

result<document> ask_log(asker& ask, const arguments& given) {
  return ask.from_all(
      "log", given.value("--node"),
      given.wants_json ? asking(&inspect_request::mutable_log_state) : asking_log_totals());
}

std::string print_log(const document& learned, const arguments& /*given*/, const screen& on) {
  table list({{"NODE"},
              {"STREAMS", align::right},
              {"FIRST", align::right},
              {"NEXT", align::right},
              {"SIZE", align::right},
              {"DEAD", align::right},
              {"FREED", align::right},
              {"SEGMENTS", align::right}});
  const v1::LogState* settings = nullptr;
  for (const auto& one : learned.replies) {
    if (one.failure) {
      list.add({one.node, "-", "-", "-", "-", "-", "-", "-"});
      continue;
    }
    const auto& log = one.answer.log_state();
    if (settings == nullptr) settings = &log;
    list.add(
        {one.node, count_text(log.streams()), count_text(log.lowest_offset()),
         count_text(log.next_offset()), bytes_text(log.size_bytes()), bytes_text(log.dead_bytes()),
         bytes_text(log.freed_bytes()),
         std::to_string(static_cast<std::uint64_t>(log.segments_size()) + log.more_segments())});
  }
  std::string text;
  if (settings != nullptr) {
    text = fmt::format(
        "log {}: segments of {}{}; retention: size {}, age {}; records up to {}", settings->log(),
        bytes_text(settings->segment_bytes()),
        settings->segment_ms() == 0 ? "" : " or " + duration_text(settings->segment_ms()),
        settings->retention_bytes() == 0 ? "unlimited" : bytes_text(settings->retention_bytes()),
        settings->retention_ms() == 0 ? "unlimited" : duration_text(settings->retention_ms()),
        bytes_text(settings->max_record_bytes()));
    text = wrapped(text, on.columns, 2) + "\n";
  }
  return text + list.text(on) + silent_nodes_text(learned, on);
}

result<document> ask_streams(asker& ask, const arguments& given) {
  v1::InspectRequest question;
  question.mutable_streams()->set_prefix(given.word(0));
  question.mutable_streams()->set_after(given.value("--after"));
  return ask.from_one("streams", given.value("--node"), question);
}

std::string print_streams(const document& learned, const arguments& /*given*/, const screen& on) {
  const auto& page = learned.replies.front().answer.streams();
  if (page.streams().empty()) return "no stream matches\n";
  table list({{"STREAM"},
              {"LOWEST", align::right},
              {"NEXT", align::right},
              {"SIZE", align::right},
              {"LAST APPEND"}});
  for (const auto& one : page.streams()) {
    list.add({one.stream(), count_text(one.lowest_offset()), count_text(one.next_offset()),
              bytes_text(one.size_bytes()), time_text(one.last_append_ms())});
  }
  return list.text(on) + (page.next().empty() ? "" : "for more, add --after " + page.next() + "\n");
}

const char* segment_state(const v1::SegmentState& segment) {
  return segment.cleaned() ? "cleaned" : segment.sealed() ? "sealed" : "active";
}

const v1::SegmentState* holder_of(const v1::LogState& log, std::uint64_t offset) {
  for (const auto& one : log.segments()) {
    if (offset >= one.base_offset() && offset < one.next_offset()) return &one;
  }
  return nullptr;
}

boost::json::value holds_json(const reply& from, std::uint64_t offset) {
  boost::json::object found{{"node", from.node}, {"offset", offset}};
  const auto* segment = holder_of(from.answer.log_state(), offset);
  found["found"] = segment != nullptr;
  if (segment != nullptr) {
    found["base_offset"] = segment->base_offset();
    found["next_offset"] = segment->next_offset();
    found["sealed"] = segment->sealed();
    found["actor"] = segment->actor();
  }
  return found;
}

result<document> holds(asker& ask, const std::string& node, const std::string& offset,
                       std::string_view command) {
  auto learned = ask.from_all(command, node, asking(&inspect_request::mutable_log_state));
  if (!learned) return learned;
  auto& found = learned->extra["holds"].emplace_array();
  for (const auto& one : learned->replies) {
    if (!one.failure) found.push_back(holds_json(one, arguments::number(offset, 0)));
  }
  return learned;
}

std::string print_holds(const document& learned, const std::string& word, const screen& on) {
  const auto offset = arguments::number(word, 0);
  std::string text;
  for (const auto& one : learned.replies) {
    if (one.failure) continue;
    const auto& log = one.answer.log_state();
    const auto* segment = holder_of(log, offset);
    if (segment != nullptr) {
      text += wrapped(
          fmt::format(
              "{}: position {} is in segment {} (positions {} to {}, {}, {}{})", one.node,
              count_text(offset), on.paint(tint::bold, std::to_string(segment->base_offset())),
              count_text(segment->base_offset()), count_text(segment->next_offset() - 1),
              bytes_text(segment->size_bytes()), segment_state(*segment),
              segment->actor() == 0 ? std::string() : fmt::format(", actor {}", segment->actor())),
          on.columns, 4);
    } else if (offset < log.next_offset()) {
      text += fmt::format("{}: position {} {}", one.node, count_text(offset),
                          on.paint(tint::yellow, "was deleted"));
    } else {
      text +=
          fmt::format("{}: position {} {}: the next position is {}", one.node, count_text(offset),
                      on.paint(tint::yellow, "does not exist yet"), count_text(log.next_offset()));
    }
    text += "\n";
  }
  return text + silent_nodes_text(learned, on);
}

result<document> ask_segments(asker& ask, const arguments& given) {
  if (given.has("--holds")) {
    return holds(ask, given.value("--node"), given.value("--holds"), "segments");
  }
  return ask.from_one("segments", given.value("--node"),
                      asking(&inspect_request::mutable_log_state));
}

std::string print_segments(const document& learned, const arguments& given, const screen& on) {
  if (given.has("--holds")) return print_holds(learned, given.value("--holds"), on);
  const auto& from = learned.replies.front();
  const auto& log = from.answer.log_state();
  const auto& segments = log.segments();
  std::uint64_t largest = 0;
  for (const auto& one : segments)
    largest = std::max(largest, one.size_bytes());
  const auto count = static_cast<std::size_t>(segments.size());
  const bool folded = !given.has("--all") && count > k_segments_shown_max;
  // Fits 80 columns with offsets of ten digits.
  const std::size_t bar_width = on.bar_columns() > 80 ? on.bar_columns() - 56 : 24;
  table list({{"SEGMENT", align::right},
              {"LAST", align::right},
              {"SIZE", align::right},
              {"DEAD", align::right},
              {"STATE"},
              {"", align::left, true}});
  for (std::size_t i = 0; i < count; ++i) {
    if (folded && i >= k_segments_shown_max / 2 && i + k_segments_shown_max / 2 < count) {
      if (i == k_segments_shown_max / 2) {
        list.add({"...", "", fmt::format("{} more", count - k_segments_shown_max), "", "", ""});
      }
      continue;
    }
    const auto& one = segments[static_cast<int>(i)];
    const auto records = one.next_offset() - std::min(one.base_offset(), one.next_offset());
    list.add({std::to_string(one.base_offset()),
              records == 0 ? "-" : std::to_string(one.next_offset() - 1),
              bytes_text(one.size_bytes()),
              bytes_text(one.dead_bytes()),
              segment_state(one),
              {bar(static_cast<double>(one.size_bytes()), static_cast<double>(largest), bar_width,
                   on.utf8),
               one.sealed() ? tint::blue : tint::green}});
  }
  return list.text(on) +
         on.paint(tint::dim, fmt::format("log {} on {}: {}, {}; 'where N' finds position N",
                                         log.log(), from.node, count_of(count, "segment"),
                                         bytes_text(log.size_bytes()))) +
         "\n";
}

result<document> ask_where(asker& ask, const arguments& given) {
  return holds(ask, given.value("--node"), given.word(0), "where");
}

std::string print_where(const document& learned, const arguments& given, const screen& on) {
  return print_holds(learned, given.word(0), on);
}

}  // namespace

void add_log_commands(std::vector<command>& to) {
  const option node{"--node", "NODE", word_kind::node, "only this node"};
  to.push_back(
      {"log",
       "the log on each node: streams, size, cleaning and settings",
       "FIRST and NEXT are positions in the log; NEXT is lower on a node that lags. DEAD: deleted, "
       "trimmed or expired, but still on the disk. FREED: cleaned since the node started.",
       {},
       {node},
       ask_log,
       print_log});
  to.push_back({"streams",
                "the streams, in name order",
                "Shows 50 at a time. Needs the permission to read all streams with this prefix. To "
                "change streams, use 'cairn streams'.",
                {{"PREFIX", word_kind::text}},
                {{"--after", "NAME", word_kind::text, "start after this stream"}, node},
                ask_streams,
                print_streams});
  to.push_back(
      {"segments",
       "the segments of the log with their sizes",
       "The log is stored in segment files, listed by their first position. Only the active "
       "one is written. Segments can differ between nodes.",
       {},
       {{"--holds", "N", word_kind::number, "find the segment of position N on every node"},
        {"--node", "NODE", word_kind::node, "this node (default: the linked one)"},
        {"--all", "", word_kind::text, "show more than 40 segments"}},
       ask_segments,
       print_segments});
  to.push_back({"where",
                "the segment of position N on each node",
                "Same as 'segments --holds N'.",
                {{"N", word_kind::number, true}},
                {node},
                ask_where,
                print_where});
}

}  // namespace cairn::console
