#include "apps/move/progress.hpp"

#include "net/text/scan.hpp"
#include "proto/topic_policy.hpp"

namespace cairn::moving {
namespace {

constexpr std::pair<const char*, std::uint64_t import_progress::*> k_import_fields[] = {
    {"import.checked.ms", &import_progress::checked_ms},
    {"import.checked.offsets", &import_progress::checked_offsets},
    {"import.largest.bytes", &import_progress::largest_bytes},
    {"import.outrun", &import_progress::is_outrun}};

constexpr std::string_view k_export_format = "cairn1";
constexpr std::array k_export_fields{&export_progress::stream,      &export_progress::next,
                                     &export_progress::same_below,  &export_progress::dense_next,
                                     &export_progress::clean_below, &export_progress::is_finished};

}  // namespace

std::string import_cursor(std::string_view kafka_id) {
  return "kafka:import/" + proto::cursor_of_group(kafka_id);
}

import_progress import_progress::of(const v1::TopicRow* row) {
  import_progress found;
  for (const auto& [name, field] : k_import_fields)
    found.*field = net::parse_exact_u64(proto::stored_setting(row, name)).value_or(0);
  return found;
}

void import_progress::add_to(v1::TopicRow& row) const {
  for (const auto& [name, field] : k_import_fields) {
    v1::TopicRow::Setting& one = *row.add_settings();
    one.set_name(name);
    one.set_value(std::to_string(this->*field));
  }
  std::sort(row.mutable_settings()->pointer_begin(), row.mutable_settings()->pointer_end(),
            [](const auto* a, const auto* b) { return a->name() < b->name(); });
}

std::optional<export_progress> export_progress::of(const committed_offset& stored) {
  std::string_view rest = stored.text;
  if (stored.offset < 0 || net::take_until(rest, " ") != k_export_format) return std::nullopt;
  export_progress found{static_cast<std::uint64_t>(stored.offset)};
  for (const auto field : k_export_fields) {
    const auto number = net::parse_exact_u64(net::take_until(rest, " "));
    if (!number) return std::nullopt;
    found.*field = *number;
  }
  return rest.empty() ? std::optional(found) : std::nullopt;
}

committed_offset export_progress::stored() const {
  committed_offset to{static_cast<std::int64_t>(kafka_next), std::string(k_export_format)};
  for (const auto field : k_export_fields)
    to.text += fmt::format(" {}", this->*field);
  return to;
}

}  // namespace cairn::moving
