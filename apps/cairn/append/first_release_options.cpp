#include "apps/cairn/append/first_release_options.hpp"

#include "apps/session/numbers.hpp"

#include <tuple>

namespace cairn::cli {
namespace {

/// `line` as a node returns it: without white space around it, and on one line.
std::string as_stored(std::string_view line) {
  constexpr std::string_view k_blanks = " \t\r";
  line.remove_prefix(std::min(line.find_first_not_of(k_blanks), line.size()));
  std::string text(line.substr(0, line.find_last_not_of(k_blanks) + 1));
  std::ranges::replace(text, '\r', ' ');
  return text;
}

/// --at: the first line belongs at an offset, and lines that are there already are skipped.
class lines_at_offset {
public:
  lines_at_offset(const append_settings& settings, std::uint64_t offset)
      : settings_(&settings), next_(offset) {}

  status operator()(net::log_client& client, line_batch& batch, append_outcome& outcome) {
    std::string_view rest = batch.body;
    std::size_t equal_count = 0;
    bool differs = false;
    const auto skip_if_equal = [&](const net::stored_record& record) {
      if (rest.empty()) return false;
      const std::string_view line = rest.substr(0, rest.find('\n'));
      const line_record& place = batch.records.at(equal_count);
      differs = record.offset != next_ || record.is_json == place.is_bytes ||
                record.value != (place.is_bytes ? std::string(line) : as_stored(line));
      if (differs) return false;
      rest.remove_prefix(line.size() + 1);
      ++next_;
      ++equal_count;
      ++outcome.found_count;
      outcome.found_bytes += place.input_bytes;
      outcome.next_line = place.next_line;
      return true;
    };
    // One read even without lines: it fails if the offset is outside the stream.
    for (bool first = !outcome.next_offset; !at_end_ && (first || !rest.empty()); first = false) {
      const net::read_call call{
          .stream = settings_->stream,
          .from = {next_},
          .limit = std::clamp<std::uint64_t>(batch.count() - equal_count, 1, 10'000),
          .linearizable = true};
      const auto page = client.read(call, skip_if_equal);
      if (!page) return error{page.code(), fmt::format("--at: {}", page.error().detail)};
      outcome.next_offset = next_;
      if (differs) {
        return error{errc::expected_offset_missed,
                     fmt::format("--at: offset {} of {} holds something other than line {}", next_,
                                 settings_->stream, batch.records.at(equal_count).first_line)};
      }
      at_end_ = page->count == 0 && !rest.empty();
    }
    std::ignore = batch.take_front(equal_count);
    return {};
  }

private:
  const append_settings* settings_;
  std::uint64_t next_;
  bool at_end_ = false;  // all further lines are new
};

}  // namespace

void add_log_option(CLI::App& command, std::function<void()> on_given) {
  // While parsing, so that it counts as --stream, and overrides CAIRN_STREAM.
  const auto as_stream = [stream = command.get_option("--stream"),
                          on_given = std::move(on_given)](const std::string& log) {
    stream->add_result(log);
    on_given();
  };
  command.add_option_function<std::string>("--log,-l", as_stream)->trigger_on_parse()->group("");
}

void add_first_release_append_options(CLI::App& append, append_settings& settings) {
  add_log_option(append, [&settings] { settings.creates_stream = false; });
  const auto place = [&settings](const std::uint64_t& offset) {
    settings.skip_stored = lines_at_offset(settings, offset);
  };
  // Not excludes(), which would show the hidden options in the help of the others.
  const auto alone = [&append](const std::string&) -> std::string {
    for (const char* other :
         {"--producer", "--idempotency-key", "--atomic", "--unconditional", "--topic"}) {
      if (append.count(other) > 0) return fmt::format("cannot be used with {}", other);
    }
    return {};
  };
  append.add_option_function<std::uint64_t>("--at", place)
      ->transform(whole_number(0))
      ->check(alone)
      ->group("");
  append.add_flag("--unconditional")->group("");  // other writers do not delay an append
}

}  // namespace cairn::cli
