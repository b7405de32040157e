// What a backup knows about each stream while it is taken. A node takes backups beside a state that
// may fill most of its memory, so the numbers are packed, and the names are spooled.
#pragma once

#include "apps/backup/archive.hpp"
#include "apps/backup/take/stream_trail.hpp"
#include "storage/base/packed_map.hpp"
#include "storage/files/spool.hpp"

namespace cairn::backup {

struct stream_facts {
  stream_trail trail{};
  std::optional<log_range> listed{};  ///< its bounds, if the latest list has it
  record_offset last_end{};           ///< in the previous backup, if this one lacks the bucket
};

/// One thread.
class stream_book {
public:
  /// See storage::spool.
  explicit stream_book(std::string spool_directory) : directory_(std::move(spool_directory)) {}

  /// True if a list has had the stream, or it was set().
  [[nodiscard]] bool knows(std::uint64_t id) const { return !rows_.find(id).empty(); }
  [[nodiscard]] stream_facts of(std::uint64_t id) const { return unpack(rows_.find(id)); }
  void set(std::uint64_t id, const stream_facts& facts);
  /// Starts the trails where a page of the previous backup's list ends them.
  void inherit(const proto::backup_page& page, bool has_bucket);
  /// Empties each trail and `last_end`.
  void start_over();
  /// `holds` gets the streams of the latest list, with their bounds.
  [[nodiscard]] bool any_listed(
      const std::function<bool(std::uint64_t, const stream_trail&, log_range)>& holds) const;

  /// Forgets the previous list.
  void begin_list();
  /// A page without streams and defaults is kept only as the last one. Errors of the spool.
  [[nodiscard]] status add_page(const proto::backup_page& page);
  /// Also says if a page is the last. Errors of the spool, and of `take`. @pre there is a page.
  [[nodiscard]] status read_pages(
      const std::function<status(proto::backup_page&, bool)>& take) const;
  /// The first `count` names of the listed topics or streams for which `has_stream` holds.
  [[nodiscard]] result<name_set> topics_where(const std::function<bool(std::uint64_t)>& has_stream,
                                              std::size_t count = SIZE_MAX) const;

private:
  [[nodiscard]] stream_facts unpack(std::string_view row) const;

  const std::string directory_;
  packed_map rows_;
  std::uint64_t list_ = 0;  // its number, from 1. A row has that of the last list with its stream
  std::optional<storage::spool> spool_;  // the pages before the last
  std::vector<std::size_t> page_bytes_;  // of those
  shared_bytes last_page_;
  bool keeps_last_page_ = false;
};

}  // namespace cairn::backup
