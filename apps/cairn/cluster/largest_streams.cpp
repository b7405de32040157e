#include "apps/cairn/cluster/largest_streams.hpp"

#include "apps/session/screen.hpp"
#include "net/client/answers.hpp"

#include <boost/json/serialize.hpp>
#include <fmt/format.h>

namespace cairn::cli {

namespace {

constexpr std::uint64_t k_largest_shown = 20;

struct space_holder {
  std::string name;
  std::uint64_t bytes = 0;
  std::uint64_t streams = 0;
  std::uint64_t compacted = 0;

  void add(const net::stream_summary& stream, const boost::json::object& described) {
    bytes += net::number_of(described, "live_bytes").value_or(stream.bytes);
    ++streams;
    const auto* const compact = net::object_of(described, "settings").if_contains("compact");
    if ((compact != nullptr && *compact == true) || described.contains("awaits_compact"))
      ++compacted;
  }
};

std::string largest_json(const std::vector<space_holder>& largest, const space_holder& all) {
  boost::json::array parts;
  for (const space_holder& one : largest) {
    parts.push_back(boost::json::object{{"name", one.name},
                                        {"bytes", one.bytes},
                                        {"streams", one.streams},
                                        {"compacted", one.compacted}});
  }
  return boost::json::serialize(boost::json::object{
             {"bytes", all.bytes}, {"streams", all.streams}, {"parts", parts}}) +
         '\n';
}

std::string largest_text(const std::vector<space_holder>& largest, const space_holder& all) {
  constexpr auto k_right = console::table::align::right;
  console::table rows({{"NAME"},
                       {"SIZE", k_right},
                       {"SHARE", k_right},
                       {"STREAMS", k_right},
                       {"COMPACTED", k_right}});
  for (const space_holder& one : largest) {
    rows.add({one.name, bytes_text(one.bytes),
              fmt::format("{} %", one.bytes * 100 / std::max<std::uint64_t>(all.bytes, 1)),
              count_text(one.streams), one.compacted == 0 ? "-" : count_text(one.compacted)});
  }
  return fmt::format("{}{} in {} that you may read: before compression, and with any bucket.\n{}",
                     rows.text({}), bytes_text(all.bytes), count_of(all.streams, "stream"),
                     all.compacted == 0 ? ""
                                        : "Sizes of compacted streams are estimates. Retention or "
                                          "a trim would delete their keys.\n");
}

}  // namespace

status print_largest_streams(const net::list_call& call, command_session& session) {
  std::vector<space_holder> largest;
  space_holder all;
  space_holder current;  // names come in order, so a folder's streams are together
  net::list_call next{.prefix = call.prefix, .after = call.after, .limit = 10'000};
  do {
    const auto page = session.client().list(next);
    if (!page) return page.error();
    for (const net::stream_summary& one : page->streams) {
      const std::size_t end = call.delimiter.empty()
                                  ? std::string::npos
                                  : one.name.find(call.delimiter, call.prefix.size());
      const std::string name =
          end == std::string::npos ? one.name : one.name.substr(0, end + call.delimiter.size());
      if (name != current.name && current.streams > 0)
        largest.push_back(std::exchange(current, {}));
      current.name = name;
      const auto described = net::answer_object(one.json);
      current.add(one, described);
      all.add(one, described);
    }
    next.after = page->next;
    if (next.after.empty() && current.streams > 0) largest.push_back(current);
    std::ranges::stable_sort(largest, std::greater(), &space_holder::bytes);
    largest.resize(std::min(largest.size(), call.limit.value_or(k_largest_shown)));
  } while (!next.after.empty());
  session.print(largest_json(largest, all), largest_text(largest, all));
  return {};
}

}  // namespace cairn::cli
