#include "apps/copy/mark.hpp"

#include "proto/topics.hpp"
#include "storage/base/checksum.hpp"
#include "storage/base/topic.hpp"

namespace cairn::copying {

std::string_view mark_of(const proto::saved_stream& s) {
  for (const cursor_info& cursor : s.cursors) {
    if (cursor.name.starts_with(proto::k_restore_mark)) return cursor.name;
  }
  return {};
}

copy_mark copy_mark::of_restore(std::string_view choice) {
  return {fmt::format("{}{:016x}", proto::k_restore_mark, checksum64(as_byte_span(choice)))};
}

copy_mark copy_mark::of_import(std::string_view kafka_cluster_id) {
  return {fmt::format("{}{}", proto::k_import_mark, proto::cursor_of_group(kafka_cluster_id))};
}

copy_kind copy_mark::kind() const {
  if (text.empty()) return copy_kind::none;
  CAIRN_CHECK(text.starts_with(proto::k_restore_mark), "'{}' is no mark", text);
  if (const auto ids = removal()) return ids->holder ? copy_kind::merge : copy_kind::undo;
  return text.starts_with(proto::k_import_mark) ? copy_kind::import : copy_kind::restore;
}

copy_mark copy_mark::shown(const log_jumps& jumps) const {
  auto ids = removal();
  if (!ids) return *this;
  ids->position = jumps.shown(record_offset(ids->position)).value();
  return of_removal(*ids);
}

std::string copy_mark::command(std::string_view stream) const {
  CAIRN_CHECK(!text.empty(), "stream '{}' is no unfinished copy", stream);
  if (is_merge()) return fmt::format("cairn undo {} --merge", first_partition_of(stream));
  if (const auto ids = removal()) return fmt::format("cairn undo --position {}", ids->position);
  return kind() == copy_kind::import ? "cairn kafka import --finish" : "cairn restore";
}

error copy_mark::conflict(std::string_view stream) const {
  std::string other = "restore with another time, position or prefix; finish that restore";
  if (const auto ids = removal())
    other = fmt::format("undo; finish that with --position {}", ids->position);
  if (is_merge() || kind() == copy_kind::import)
    other =
        fmt::format("{}; finish that with '{}'", is_merge() ? "merge" : "import", command(stream));
  return {errc::already_exists, fmt::format("stream '{}' belongs to an unfinished {}{}", stream,
                                            other, is_merge() ? "" : ", or delete the stream")};
}

}  // namespace cairn::copying
