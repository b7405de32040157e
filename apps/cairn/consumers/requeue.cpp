#include "apps/cairn/consumers/requeue.hpp"

#include "storage/base/invalid.hpp"

#include <array>
#include <fmt/format.h>

namespace cairn::cli {
namespace {

constexpr std::uint64_t k_requeue_page = 1000;
constexpr std::array<std::string_view, 5> k_letter_headers{
    "dead-subscription", "dead-stream", "dead-offset", "dead-attempts", "dead-error"};

result<net::append_part> original_of(const net::client_record& letter) {
  net::append_part part{"", {letter}};
  for (const auto& [name, value] : letter.headers) {
    if (name == "dead-stream") part.stream = value;
    if (name == "dead-pointer") return invalid("it has no copy, only a pointer to its record");
  }
  if (part.stream.empty()) return invalid("it is not a dead letter");
  std::erase_if(part.records[0].headers, [](const auto& header) {
    return std::ranges::count(k_letter_headers, header.first) > 0;
  });
  return part;
}

}  // namespace

status requeue_letters(const std::string& stream, const std::vector<letter_span>& spans,
                       command_session& session) {
  if (auto connected = session.connect(); !connected) return connected;
  net::log_client& client = session.client();
  std::uint64_t wanted = 0;
  std::uint64_t appended = 0;
  std::uint64_t repeated = 0;
  for (const letter_span& span : spans) {
    wanted += span.last - span.first + 1;
    net::read_call call{.stream = stream, .from = {span.first}, .linearizable = true};
    while (call.from.offset <= span.last) {
      std::vector<net::stored_record> letters;
      call.limit = std::min(span.last - call.from.offset.value_or(0) + 1, k_requeue_page);
      const auto page = client.read(call, [&](const net::stored_record& letter) {
        if (letter.offset <= span.last) letters.push_back(letter);
        return true;
      });
      if (!page) return page.error();
      if (letters.empty()) break;
      call.from = page->next;
      for (const net::stored_record& letter : letters) {
        const auto part = original_of(letter);
        const auto key = fmt::format("requeue-{}-{}", call.from.stream_id, letter.offset);
        const auto stored = part ? client.append_many({*part}, key) : part.error();
        if (stored) {
          ++(stored->at(0).replayed ? repeated : appended);
          continue;
        }
        print_error(
            fmt::format("offset {} of {}: {}", letter.offset, stream, stored.error().detail));
        // One stream that refuses its record must not hold up the others.
        if (const int code = exit_code_of(client.failure()); part && code != exit_failed)
          return session.end_with(code);
      }
    }
  }
  session.tell(fmt::format("{} appended{}.\n", count_of(appended, "record"),
                           repeated > 0 ? fmt::format(", {} already stored", repeated) : ""));
  if (appended + repeated == wanted) return {};
  return session.fail(fmt::format("found nothing to append at {} of {}",
                                  count_of(wanted - appended - repeated, "offset"), stream));
}

}  // namespace cairn::cli
