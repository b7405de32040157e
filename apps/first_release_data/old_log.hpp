// Reads a log directory of the first release. Never changes it.
#pragma once

#include "actors/raft/types.hpp"
#include "apps/first_release_data/old_formats.hpp"
#include "storage/log/log_start.hpp"
#include "storage/log/verify.hpp"
#include "storage/segment/scan.hpp"

#include <functional>

namespace cairn::first_release {

inline constexpr std::string_view k_sessions_name = "sessions";

/// True if the log in `directory` has the format of the first release, even if it is damaged. False
/// if there is no log. io_error.
[[nodiscard]] result<bool> is_old_log(storage::env& env, const std::string& directory);

/// Owner: one thread. Errors: corruption, which names the file; io_error.
class old_log {
public:
  /// Its errors are passed on. The entry's payload is valid only during the call.
  using visitor = std::function<status(const raft::entry&)>;
  using notes = std::vector<storage::verify_finding>;

  [[nodiscard]] static result<old_log> open(storage::env& env, const std::string& directory);

  /// Checks and visits the entries after start(). Treats the last write as storage::judge_tail()
  /// says. Returns a note for each correction, and for a write that it leaves out.
  [[nodiscard]] result<notes> read(const visitor& visit) const;

  [[nodiscard]] const storage::log_start& start() const { return start_; }
  /// The configuration in force at start(). Empty if the log was never trimmed.
  [[nodiscard]] const shared_bytes& start_config() const { return start_config_; }
  /// Covers the entries up to start(), and perhaps later ones.
  [[nodiscard]] const old_sessions& sessions() const { return sessions_; }
  /// The last entry that readers have seen. It may lie beyond the end.
  [[nodiscard]] log_index shown() const { return mark_.shown; }
  [[nodiscard]] std::size_t segment_count() const { return segments_.size(); }

private:
  struct segment {
    std::string path;
    storage::store_header header;
  };

  old_log(storage::env& env, std::string directory)
      : env_(&env), directory_(std::move(directory)) {}

  [[nodiscard]] status load_small_files();
  [[nodiscard]] status load_trimmed_part();
  [[nodiscard]] status load_segments();
  [[nodiscard]] status read_segment(std::size_t i, storage::store_extent& end, const visitor& visit,
                                    notes& found) const;
  /// Empty if the file is missing.
  [[nodiscard]] result<shared_bytes> content_of(std::string_view name) const;
  [[nodiscard]] error damaged(std::string_view name) const;

  storage::env* env_;
  std::string directory_;
  storage::log_start start_;
  term_id term_;  // of the hard state
  old_mark mark_;
  shared_bytes start_config_;
  old_sessions sessions_;
  std::vector<segment> segments_;
};

}  // namespace cairn::first_release
