#include "apps/cairn/append/line_source.hpp"

#include "apps/cairn/append/printed_record.hpp"
#include "apps/cairn/append/topic_batch.hpp"
#include "apps/session/context.hpp"
#include "apps/session/error_causes.hpp"
#include "apps/session/visible_text.hpp"
#include "net/text/file_kind.hpp"
#include "net/text/json_out.hpp"
#include "net/text/scan.hpp"
#include "proto/json_tokens.hpp"
#include "storage/base/topic.hpp"

#include <algorithm>
#include <bit>
#include <fmt/format.h>

namespace cairn::cli {

namespace {

/// How much of the input's start may show that it is not text.
constexpr std::size_t k_start_bytes = 4096;

// Text in any encoding uses few of these, even with colours or a hole after a crash.
int unusual_control_count(std::string_view text) {
  constexpr std::uint32_t k_usual = 0x3f80U | 1U << 27U;  // BEL to CR, and ESC
  std::uint32_t seen = 0;
  for (const char c : text) {
    if (static_cast<unsigned char>(c) < ' ') seen |= 1U << static_cast<unsigned char>(c);
  }
  return std::popcount(seen & ~k_usual);
}

bool looks_binary(std::string_view start) {
  constexpr int k_unusual_count_min = 5;
  // A log stays a log if garbage gets into it.
  const std::string_view first = start.substr(0, start.find('\n'));
  if (!first.empty() && net::is_utf8(first) && unusual_control_count(first) == 0) return false;
  if (start.size() >= k_start_bytes) {  // it may end inside a character
    for (int i = 0; i < 4 && (start.back() & '\x80') != 0; ++i) {
      const bool was_lead = (start.back() & '\x40') != 0;
      start.remove_suffix(1);
      if (was_lead) break;
    }
  }
  return unusual_control_count(start) >= k_unusual_count_min && !net::is_utf8(start);
}

// The lines after the first of an indented value start with a blank, or close it.
bool may_start_value(std::string_view line) {
  return !line.empty() && std::string_view(" \t\r}]").find(line.front()) == std::string_view::npos;
}

// Shows a comment, NaN or trailing comma better than its position does.
std::string excerpt_of(const json_joiner& joiner) {
  constexpr std::size_t k_shown_bytes = 20;
  return fmt::format(": unexpected '{}{}'",
                     visible_text(joiner.unexpected().substr(0, k_shown_bytes)),
                     joiner.unexpected().size() > k_shown_bytes ? "..." : "");
}

constexpr std::string_view k_second_value =
    "a second JSON value starts on the same line; 'jq -c . FILE' puts each on its own line";
constexpr std::string_view k_other_formats =
    " (for CSV use --format csv, for plain text use --format text)";
constexpr std::string_view k_keyed_lines =
    " (for a key, a tab and a value on each line use --format csv --delimiter tab --no-header "
    "--columns key,value --key-field key)";
constexpr std::string_view k_json_not_utf8 =
    "invalid UTF-8; if the whole file is Latin-1, convert it: 'iconv -f latin1 -t utf8 FILE'";

std::string_view format_advice(std::string_view first_line) {
  const std::size_t tab = first_line.find('\t');
  const bool is_keyed =
      tab != std::string_view::npos && first_line.find_first_of("{[", tab) == tab + 1;
  return is_keyed ? k_keyed_lines : k_other_formats;
}

}  // namespace

line_source::line_source(int descriptor, line_source_options options)
    : input_(descriptor), options_(std::move(options)) {}

result<std::optional<line_batch>> line_source::next() {
  if (interrupted().load()) return error{errc::unavailable, "interrupted"};
  line_batch batch;
  batch.has_text = options_.format == line_format::text && options_.strings == string_kind::text;
  batch.has_objects = options_.format == line_format::records;
  // Batches are alike, and growing one costs as much as filling it.
  batch.records.reserve(previous_count_);
  batch.body.reserve(previous_bytes_ + previous_bytes_ / 8);
  while (batch.count() < options_.batch_lines_max) {
    // Do not wait for more input if there are records to send, unless batches must be full.
    if (auto good = read_record(options_.full_batches || batch.count() == 0); !good)
      return good.error();
    if (!pending_) break;
    std::size_t bytes = batch.body.size() + pending_->text.size();
    if (!labels_.empty())
      bytes += batch.labels.size() + labels_.size() + batch.count() * sizeof(R"({"value":})");
    if (batch.count() > 0 && bytes >= options_.batch_bytes_max) break;
    add_pending(batch);
  }
  previous_count_ = batch.count();
  previous_bytes_ = batch.body.size();
  if (batch.count() > 0) return std::optional(std::move(batch));
  if (deferred_) return *deferred_;
  return std::optional<line_batch>();
}

status line_source::skip_lines(std::uint64_t count) {
  skips_start_ = count > 0;
  if (skips_start_ && needs_header()) {
    if (auto good = read_header(); !good) return good;
  }
  return skip_to(count + 1);
}

status line_source::skip_to(std::uint64_t line) {
  while (line_ < line && !deferred_) {
    if (take_line()) {
      next_line_ = line_;
    } else if (at_end_) {
      return error{errc::invalid_argument,
                   fmt::format("{} has only {} lines", options_.name, line_ - 1)};
    } else {
      // Keep one byte, so that the line still counts if the input ends here.
      if (line_is_too_long()) taken_ = buffer_.size() - 1;
      if (const auto filled = fill(true); !filled) return filled.error();
    }
  }
  input_bytes_ = 0;  // skipped lines are no part of the first record
  return deferred_ ? status(*deferred_) : status();
}

// Looks ahead in the buffer. A pipe that pauses is judged on what it has sent, if that is a table.
status line_source::read_header() {
  CAIRN_CHECK(line_ == 1, "line {} is past the header", line_);
  std::uint64_t lines = 0;
  for (bool wait = true; !deferred_;) {
    const auto before = static_cast<std::ptrdiff_t>(buffer_.size());
    const auto filled = fill(wait);
    if (!filled) return filled.error();
    lines += static_cast<std::uint64_t>(std::count(buffer_.begin() + before, buffer_.end(), '\n'));
    wait = *filled == input_state::nothing_yet;
    // A row can have many lines, so take more while that needs no waiting.
    const bool is_final = at_end_ || damage_ahead_ || line_is_too_long() ||
                          lines > options_.csv.header_line + k_csv_sample_rows * (wait ? 1 : 100);
    if (deferred_ || (!wait && !is_final)) continue;
    const std::size_t size = at_end_ ? buffer_.size() : buffer_.rfind('\n') + 1;
    auto found = find_csv_header(std::string_view(buffer_).substr(0, size), options_.csv);
    if (!is_final && !(found && found->has_rows && found->names.size() > 1)) continue;
    if (!found) {
      deferred_ = error{found.code(), fmt::format("{}, {}", options_.name, found.error().detail)};
      break;
    }
    header_ = std::move(*found);
    has_header_ = true;
    for (const std::string& warning : header_.warnings) {
      if (options_.warn) options_.warn(fmt::format("{}: {}", options_.name, warning));
    }
    break;
  }
  return skip_to(header_.next_line);
}

status line_source::read_record(bool wait) {
  if (needs_header()) {
    if (auto good = read_header(); !good) return good;
  }
  while (!pending_ && !deferred_) {
    if (const auto line = take_line()) {
      switch (options_.format) {
        case line_format::json:
          take_json(*line);
          break;
        case line_format::text:
          take_text(*line);
          break;
        case line_format::csv:
          take_csv(*line);
          break;
        case line_format::records:
          take_printed(*line);
          break;
      }
      if (pending_ && !options_.labels.empty()) label_pending(pending_->text);
    } else if (at_end_) {
      if (joiner_.is_open()) refuse_joined("the input ends before this JSON value does");
      if (row_.is_open) refuse("a quote is left open", next_line_ + 1);
      break;
    } else if (line_is_too_long()) {
      refuse(fmt::format("longer than {} bytes", options_.line_bytes_max), line_ + 1);
    } else {
      const auto filled = fill(wait);
      if (!filled) return filled.error();
      if (*filled == input_state::nothing_yet) break;
    }
  }
  return {};
}

result<input_state> line_source::fill(bool wait) {
  CAIRN_CHECK(!pending_, "a record still points into the buffer");
  buffer_.erase(0, taken_);
  scanned_ -= std::exchange(taken_, 0);
  const std::size_t before = buffer_.size();
  auto state = damage_ahead_ ? result<input_state>(*damage_ahead_) : input_.read(buffer_, wait);
  if (state.code() == errc::invalid_argument && needs_header()) {
    damage_ahead_ = state.error();
    return input_state::end;
  }
  if (state.code() == errc::invalid_argument) {
    is_damaged_ = true;
    refuse(state.error().detail, std::nullopt);
    return input_state::end;
  }
  if (state.code() == errc::io_error)
    return error{errc::io_error, fmt::format("{}: {}", options_.name, state.error().detail)};
  if (!state) return state;
  at_end_ = *state == input_state::end;
  if (lines_end_with_cr_)
    std::replace(buffer_.begin() + static_cast<std::ptrdiff_t>(before), buffer_.end(), '\r', '\n');
  if (!start_checked_) check_start();
  if (line_ == 1 && (at_end_ || line_is_too_long())) detect_cr_line_ends();
  return state;
}

bool line_source::line_is_too_long() const {
  return buffer_.size() - taken_ > options_.line_bytes_max;
}

// Refuses a file that is not text, before any of it is stored.
void line_source::check_start() {
  const std::string_view start = std::string_view(buffer_).substr(0, k_start_bytes);
  start_checked_ = at_end_ || start.size() == k_start_bytes || start.find('\n') != start.npos;
  if (!start_checked_) return;
  const auto kind = net::file_kind_of(start);
  if (!kind && (skips_start_ || !looks_binary(start))) return;
  std::string why =
      fmt::format("{}: expected text, found {}", options_.name, kind ? kind->name : "binary data");
  std::string unpacker(kind ? kind->unpacker : "");
  if (const auto outer = input_.compression()) {
    why += fmt::format(" inside {}", net::to_string(*outer));
    if (!unpacker.empty() && !unpacker.starts_with("tar "))  // tar unpacks both
      unpacker = fmt::format("{} -dc", net::to_string(*outer));
  }
  if (!unpacker.empty()) why += fmt::format("; append the output of '{} FILE'", unpacker);
  deferred_ = error{errc::invalid_argument, std::move(why)};
}

// CR ends lines only in an input without LF. Otherwise it is text, as in a progress bar.
void line_source::detect_cr_line_ends() {
  if (const std::size_t first_lf = buffer_.find('\n'); first_lf != std::string::npos) {
    // An editor may have added one to the end of a table. But a CR in quotes is part of a field.
    const auto first_row = std::string_view(buffer_).substr(0, buffer_.find('\r'));
    if (options_.format != line_format::csv || first_lf + 1 < buffer_.size() ||
        std::ranges::count(first_row, '"') % 2 != 0)
      return;
  }
  const auto count = std::ranges::count(buffer_, '\r');
  if (count == 0) return;
  if (options_.format == line_format::text
          ? count == 1
          : at_end_ && net::thread_json_checker().check(buffer_).ok())
    return;
  lines_end_with_cr_ = true;
  std::ranges::replace(buffer_, '\r', '\n');
  scanned_ = taken_;
}

std::optional<std::string_view> line_source::take_line() {
  const std::string_view all = buffer_;
  std::size_t end = all.find('\n', scanned_);
  if (end == std::string_view::npos) {
    scanned_ = end = all.size();
    if (!at_end_ || net::without_byte_order_mark(all.substr(taken_)).empty()) return std::nullopt;
  }
  std::string_view line = all.substr(taken_, end - taken_);
  scanned_ = std::min(end + 1, all.size());
  input_bytes_ += scanned_ - taken_;
  taken_ = scanned_;
  ++line_;
  // In CSV it may be part of a quoted field.
  if (line.ends_with('\r') && options_.format != line_format::csv) line.remove_suffix(1);
  // On any line, because files get joined.
  return line.starts_with('\xef') ? net::without_byte_order_mark(line) : line;
}

void line_source::take_text(std::string_view line) {
  const bool is_bytes = !net::is_utf8(line);
  if ((is_bytes || line.starts_with('\xef')) && refuse_other_file(line)) return;
  if (is_bytes && options_.warn) {
    std::exchange(options_.warn, nullptr)(fmt::format(
        "{}, line {} is not UTF-8; such lines are stored as bytes", options_.name, next_line_));
  }
  pending_ = {line, is_bytes};
}

void line_source::take_csv(std::string_view line) {
  row_.add(line, header_.dialect);
  if (row_.is_open) {
    if (row_.bytes > options_.line_bytes_max)
      refuse(fmt::format("a quote is left open for more than {} bytes", options_.line_bytes_max),
             next_line_ + 1);
  } else if (row_.is_blank() || skips_repeated_header()) {
    next_line_ = line_;
  } else if (header_.is_reordered_by(row_)) {
    refuse(fmt::format("the columns change their order here; append the rest with --header-line {}",
                       next_line_),
           std::nullopt);
  } else if (auto object = header_.object_of(row_)) {
    object_ = std::move(*object);
    pending_ = {object_, false};
  } else if (!refuse_other_file(line)) {
    std::string why = object.error().detail;
    // The rows before it are stored by now.
    if (suggests_other_encoding(object.error()))
      why += fmt::format(". Add --from-line {}", next_line_);
    // The lines that a stray quote has swallowed are rows of their own.
    refuse(why, row_.fault.empty() ? line_ : next_line_ + 1);
  }
}

bool line_source::skips_repeated_header() {
  if (!header_.is_repeated_by(row_)) return false;
  // A single word, or a row of numbers, may well be a value.
  const bool skips = row_.fields.size() > 1 && !std::ranges::all_of(row_.fields, is_figure);
  if (options_.warn) {
    std::exchange(options_.warn, nullptr)(
        fmt::format("{}, line {} repeats the header; such lines are {}", options_.name, next_line_,
                    skips ? "skipped" : "stored, because they may be values"));
  }
  return skips;
}

void line_source::take_json(std::string_view line) {
  if (joiner_.is_open()) return join_json(line);
  if (line.find_first_not_of(" \t\r") == std::string_view::npos) {
    next_line_ = line_;
    return;
  }
  const auto readable = static_cast<std::size_t>(buffer_.data() + buffer_.size() - line.data());
  const auto good = net::thread_json_checker().check(line, readable);
  if (good) {
    pending_ = {line, false};
    return;
  }
  after_invalid_.reset();
  const auto state = joiner_.add(line);
  if (state == json_joiner::state::followed) {
    const bool may_be_csv = !any_record_ && !line.starts_with('{') && !line.starts_with('[');
    refuse(fmt::format("{}{}", k_second_value, may_be_csv ? format_advice(line) : ""), line_);
  } else if (state == json_joiner::state::complete && !net::is_utf8(line)) {
    refuse(k_json_not_utf8, line_);
  } else if (state != json_joiner::state::open) {
    const bool broken = state == json_joiner::state::broken;
    refuse_json_line(line, good.error().detail + (broken ? excerpt_of(joiner_) : ""));
  }
}

void line_source::take_printed(std::string_view line) {
  // The array of `cairn read --format json` has a record on each line.
  if (!joiner_.is_open() && (line == "[" || line == "]" || line == "[]")) line = {};
  if (!joiner_.is_open() && line.ends_with("},")) line.remove_suffix(1);
  take_json(line);
  if (!pending_) return;
  auto record = parse_printed_record(pending_->text, options_.strings);
  pending_.reset();
  if (!record)
    return refuse(record.error().detail,
                  any_record_ || skips_start_ ? std::optional(line_) : std::nullopt);
  const auto warn = [this](std::string_view what) {
    if (options_.warn)
      options_.warn(fmt::format("{}, line {} {}", options_.name, next_line_, what));
  };
  if (record->object.empty()) {
    if (!std::exchange(has_skipped_event_, true))
      warn("tells of a deletion or a trim; such lines are skipped");
    next_line_ = line_;
    return;
  }
  if (record->may_be_text && !std::exchange(has_doubted_string_, true)) {
    warn(
        "has a string, and strings are stored as JSON. If the original was plain text, Kafka and "
        "gRPC readers of the copy get it in quotes: say which with --strings text or json");
  }
  const std::string_view quoted = record->stream.starts_with('"') ? record->stream : R"("")";
  const std::string stream = proto::unescaped_json(quoted.substr(1, quoted.size() - 2), SIZE_MAX);
  if (!source_topic_) source_topic_ = first_partition_of(stream);
  if (!source_topic_->empty() && *source_topic_ != first_partition_of(stream)) {
    warn("is from another stream than the lines before; all are appended to one stream or topic");
    source_topic_->clear();
  }
  object_ = std::move(record->object);
  place_printed(stream);
}

// Makes object_ the pending record. `stream` is where it was read, or empty.
void line_source::place_printed(std::string_view stream) {
  const std::string_view suffix = stream.substr(first_partition_of(stream).size());
  const auto partition = static_cast<std::uint16_t>(
      suffix.empty() ? 0 : net::parse_exact_u64(suffix.substr(1)).value_or(0));
  if (options_.keeps_partitions) {
    if (stream.empty())
      return refuse(
          "--keep-partitions needs the member 'stream', which 'cairn read --topic' prints",
          std::nullopt);
    if (partition >= options_.partitions)
      return refuse(fmt::format("the record is from partition {}, but the topic has only {}",
                                partition, count_of(options_.partitions, "partition")),
                    std::nullopt);
    pending_ = {object_, false, partition};
    return;
  }
  pending_ = {object_, false};
  if (options_.partitions == 0 || stream.empty() || has_moved_partition_) return;
  has_moved_partition_ =
      options_.partitions == 1
          ? partition != 0
          : partition_of_object(object_, options_.partitions) != std::uint32_t{partition};
  if (has_moved_partition_ && options_.warn) {
    options_.warn(
        fmt::format("{}, line {} is from partition {}, but records are spread again by their keys. "
                    "To keep their partitions and their order, use --keep-partitions",
                    options_.name, next_line_, partition));
  }
}

void line_source::join_json(std::string_view line) {
  const std::uint64_t number = line_ - 1;
  if (!after_invalid_ && may_start_value(line)) after_invalid_ = number;
  const auto state = joiner_.add(line);
  const std::string_view text = joiner_.text();
  if (text.size() > options_.line_bytes_max) {
    refuse_joined(fmt::format("the JSON value that starts here is longer than {} bytes{}",
                              options_.line_bytes_max,
                              text.starts_with('[') ? k_split_array_advice : ""));
  } else if (state == json_joiner::state::broken) {
    refuse_joined(fmt::format("invalid JSON: the value that starts here breaks on line {}{}",
                              number, excerpt_of(joiner_)));
  } else if (state == json_joiner::state::followed) {
    refuse_joined(fmt::format("this value ends on line {}, and {}", number, k_second_value));
  } else if (state == json_joiner::state::complete) {
    if (const auto good = net::thread_json_checker().check(text); !good) {
      after_invalid_ = after_invalid_.value_or(line_);
      // A position in the joined text would mislead.
      const std::string& why = good.error().detail;
      refuse_joined(net::is_utf8(text) ? why.substr(0, why.rfind(" at byte ")) +
                                             " in the JSON value that starts here"
                                       : std::string(k_json_not_utf8));
    } else {
      pending_ = {text, false};
    }
  }
}

void line_source::label_pending(std::string_view text) {
  if (options_.format == line_format::text) text = "null";
  const auto& key = options_.labels.key;
  if (!any_record_ && key && !key->is_field && options_.warn &&
      !member_json(text, key->text).empty()) {
    options_.warn(fmt::format(
        "every record gets the key '{}'; for the value of that field use --key-field", key->text));
  }
  const auto members = options_.labels.members_for(text);
  if (members) {
    labels_ = *members + '\n';
    return;
  }
  pending_.reset();
  // If the first record lacks the field, its name is probably misspelt, and skipping does not help.
  refuse(members.error().detail, any_record_ || skips_start_ ? std::optional(line_) : std::nullopt);
}

void line_source::add_pending(line_batch& batch) {
  CAIRN_CHECK(pending_ && next_line_ < line_, "no record at line {}", next_line_);
  if (options_.format == line_format::text && !pending_->is_bytes) {
    net::append_json_string(batch.body, pending_->text);
  } else {
    batch.body += pending_->text;
  }
  batch.body += '\n';
  if (!labels_.empty()) batch.labels += labels_;
  batch.records.push_back(
      {next_line_, line_, std::exchange(input_bytes_, 0), pending_->is_bytes, pending_->partition});
  next_line_ = line_;
  is_one_array_ =
      !any_record_ && options_.format == line_format::json && pending_->text.starts_with('[');
  if (!any_record_ && options_.format == line_format::json)
    is_printed_ = looks_printed(pending_->text);
  any_record_ = true;
  pending_.reset();
}

// Files of different kinds were joined. All lines from here on would be garbage.
bool line_source::refuse_other_file(std::string_view line) {
  const bool has_wide_mark = line.starts_with("\xff\xfe") || line.starts_with("\xfe\xff");
  const bool has_swapped_mark = line.starts_with("\xef\xbf\xbe") && input_.is_converted();
  const auto kind = net::file_kind_of(line);
  if (!kind && !has_swapped_mark && !(has_wide_mark && line.find('\0') != line.npos)) return false;
  refuse(fmt::format("{} starts here, after text of another kind; append each file separately",
                     kind ? kind->name : "a UTF-16 file"),
         std::nullopt);
  return true;
}

void line_source::refuse_json_line(std::string_view line, const std::string& why) {
  if (refuse_other_file(line)) return;
  if (line.find('\0') != std::string_view::npos)
    return refuse(
        "expected JSON, found NUL bytes: binary data, or UTF-16 without a byte order mark", line_);
  // After the first record, starting again in another format would store lines twice.
  if (any_record_ || line.starts_with("{\"")) return refuse(why, line_);
  refuse(why + std::string(format_advice(line)),
         next_line_ == 1 ? std::nullopt : std::optional(line_));
}

// Also finds the line after the value, as far as that needs no waiting.
void line_source::refuse_joined(const std::string& why) {
  while (!after_invalid_) {
    if (const auto line = take_line()) {
      if (may_start_value(*line)) after_invalid_ = line_ - 1;
    } else if (at_end_ || deferred_ || line_is_too_long()) {
      after_invalid_ = line_;
    } else if (const auto filled = fill(false); !filled || *filled == input_state::nothing_yet) {
      after_invalid_ = line_;
    }
  }
  refuse(why, after_invalid_);
}

void line_source::refuse(std::string_view why, std::optional<std::uint64_t> after) {
  CAIRN_CHECK(!after || *after > next_line_, "skipping must get past line {}", next_line_);
  deferred_ =
      error{errc::invalid_argument, fmt::format("{}, line {}: {}", options_.name, next_line_, why)};
  after_invalid_ = after;
}

}  // namespace cairn::cli
