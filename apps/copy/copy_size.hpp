// How much space one attempt of a copy needs.
#pragma once

#include "apps/copy/source.hpp"

namespace cairn::copying {

/// The disk space of these records before compression, with the headers and index rows of their
/// runs.
[[nodiscard]] std::uint64_t bytes_on_disk(std::uint64_t record_bytes, std::uint64_t runs);
/// True if the cluster's retention neither counts nor trims such a stream. `topic` may be null.
[[nodiscard]] bool is_spared_copy(const stream_settings& settings, const v1::TopicRow* topic);

/// It begins with the source's upper bound, which counts replaced and aborted records too. Without
/// a bound it begins at 0, and grows with the pages. One thread at a time.
class copy_size {
public:
  /// Leaves out what earlier attempts have written `there`. The arguments outlive it.
  copy_size(copy_source& from, const destination& there, const pacer& pace);

  /// Makes it exact, by reading the source once. Does nothing after the first page.
  status measure();
  /// Counts a page that is about to be sent. `ids` maps the ids of its runs to the source's.
  void add_page(const proto::backup_page& page,
                const std::unordered_map<std::uint64_t, std::uint64_t>& ids);

  [[nodiscard]] bool has_pages() const { return sent_.disk != 0; }
  /// The whole attempt, on each disk and before compression.
  [[nodiscard]] std::uint64_t disk_bytes() const { return std::max(expected_.disk, sent_.disk); }
  /// The most that the attempt adds to the state in each node's memory.
  [[nodiscard]] std::uint64_t memory_bytes() const;
  /// False if the cluster's `retention_bytes` counts none of the streams.
  [[nodiscard]] bool is_counted() const { return is_counted_; }
  /// What `retention_bytes` counts of the latest page, and of all that is expected after it.
  [[nodiscard]] std::uint64_t counted_bytes() const;
  /// The whole attempt, as a quota counts it. Nothing: no stream has the prefix.
  [[nodiscard]] std::optional<std::uint64_t> bytes_under(std::string_view prefix) const;

private:
  struct tally {
    std::uint64_t disk = 0;
    std::uint64_t counted = 0;
    std::unordered_map<std::uint64_t, std::uint64_t> records;  // bytes, by stream
  };
  void add(tally& to, std::uint64_t id, std::uint64_t bytes) const;

  copy_source& from_;
  const source_traits traits_;
  const destination& there_;
  const pacer& pace_;
  std::set<std::uint64_t> exempt_;  // from the cluster's retention
  tally expected_;
  tally sent_;
  std::uint64_t deducted_bytes_ = 0;  // of those counted: replaced ones, or earlier pages
  bool is_counted_ = false;
  bool is_exact_ = false;
};

}  // namespace cairn::copying
