#include "storage/log/verify.hpp"

#include "storage/base/jumps.hpp"
#include "storage/files/paths.hpp"
#include "storage/files/slot_file.hpp"
#include "storage/log/config_file.hpp"
#include "storage/log/durable_mark.hpp"
#include "storage/log/log_start.hpp"
#include "storage/log/recovery.hpp"
#include "storage/segment/correction.hpp"
#include "storage/segment/scan.hpp"

#include <algorithm>
#include <array>
#include <utility>

namespace cairn::storage {

namespace {

constexpr std::size_t k_findings_max = 1000;

/// Checks one directory. Opens files for reading only.
class verifier {
public:
  verifier(env& env, std::string directory,
           const std::function<void(std::uint64_t, std::uint64_t)>& progress)
      : env_(env), directory_(std::move(directory)), progress_(progress) {}

  result<verify_report> run() {
    auto content = list_log_directory(env_, directory_);
    if (!content) return content.error();
    for (const auto& name : content->temporaries) {
      note(name, 0, "left over from an interrupted change; the next start removes it");
    }
    for (const auto& name : content->orphan_indexes) {
      note(name, 0, "an index without a store; the next start removes it");
    }
    read_start(!content->segments.empty());
    read_mark();
    read_configs();
    if (start_ && start_->installing) {
      note(std::string(k_start_name), 0, "an interrupted install; the next start completes it");
      return std::move(report_);
    }
    if (auto s = measure(content->segments); !s) return s.error();
    for (std::size_t i = 0; i < content->segments.size(); ++i) {
      const bool last = i + 1 == content->segments.size();
      if (auto s = check_segment(content->segments[i], last); !s) return s.error();
    }
    check_ends(content->segments);
    return std::move(report_);
  }

private:
  void add(verify_finding::severity level, std::string file, std::uint64_t position,
           std::string what) {
    if (report_.findings.size() < k_findings_max) {
      report_.findings.push_back({level, std::move(file), position, std::move(what)});
    }
  }
  void note(std::string file, std::uint64_t position, std::string what) {
    add(verify_finding::severity::note, std::move(file), position, std::move(what));
  }
  void damage(std::string file, std::uint64_t position, std::string what) {
    add(verify_finding::severity::damage, std::move(file), position, std::move(what));
  }

  /// slot_file::open writes only if the file is missing, so it is safe to read the value with it.
  void read_start(bool has_segments) {
    const std::string path = join_path(directory_, k_start_name);
    if (env_.open(path, open_mode::read).code() == errc::not_found) {
      if (has_segments) damage(std::string(k_start_name), 0, "missing, but there are segments");
      return;
    }
    auto start = slot_file::open(env_, path, {});
    if (!start) {
      damage(std::string(k_start_name), 0, start.error().detail);
    } else if (const auto found = decode_log_start((*start)->value())) {
      report_.lowest_offset = found->lowest;
      report_.next_offset = found->first_offset;  // unless there are segments
      start_ = *found;
    } else {
      damage(std::string(k_start_name), 0, "unsupported format");
    }
  }

  void read_configs() {
    auto configs = read_config_file(env_, join_path(directory_, k_configs_name));
    if (configs.code() == errc::not_found && !start_) return;
    if (!configs) damage(std::string(k_configs_name), 0, configs.error().detail);
  }

  void read_mark() {
    if (auto mark = durable_mark::read(env_, join_path(directory_, k_mark_name))) {
      mark_ = *mark;
    } else {
      note(std::string(k_mark_name), 0, mark.error().detail);
    }
  }

  status measure(const std::vector<log_index>& bases) {
    for (const auto base : bases) {
      auto store = env_.open(join_path(directory_, segment_file_name(base, k_store_suffix)),
                             open_mode::read);
      if (!store) return store.error();
      auto size = (*store)->size_bytes();
      if (!size) return size.error();
      total_bytes_ += *size;
    }
    return {};
  }

  status check_segment(log_index base, bool last) {
    const std::string name = segment_file_name(base, k_store_suffix);
    const std::string path = join_path(directory_, name);
    auto store = env_.open(path, open_mode::read);
    if (!store) return store.error();
    auto size = (*store)->size_bytes();
    if (!size) return size.error();
    std::array<std::byte, k_store_header_bytes> head{};
    auto count = (*store)->pread(head, 0);
    if (!count) return count.error();
    const auto header = decode_store_header(byte_span(head).first(*count), path);
    ++report_.segments;
    if (!header) {
      damage(name, 0, header.error().detail);
      expected_.reset();
      done_bytes_ += *size;
      return {};
    }
    check_joint(name, base, *header);
    auto scan =
        scan_store(**store, *header, [&](const frame_header& frame, std::uint64_t position) {
          ++report_.frames;
          report_.records += positions_in_use(frame.record_count);
          if (progress_ && report_.frames % 256 == 0)
            progress_(done_bytes_ + position, total_bytes_);
        });
    if (!scan) return scan.error();
    if (!scan->unknown.empty()) {
      damage(name, scan->extent.end_bytes,
             fmt::format("a frame with {}: a later version of Cairn wrote it", scan->unknown));
    }
    report_.bytes += scan->extent.end_bytes;
    if (last) {
      if (auto s = check_tail(name, **store, *header, *scan); !s) return s;
    }
    // The active segment's index is written only by a graceful close.
    if (!last || (mark_ && mark_->index_checksum != 0)) check_index(base, *scan);
    expected_ = scan->extent;
    previous_name_ = name;
    report_.next_offset = scan->extent.next_offset;
    done_bytes_ += *size;
    if (progress_) progress_(done_bytes_, total_bytes_);
    return {};
  }

  /// Checks that this segment begins where the previous one ends.
  void check_joint(const std::string& name, log_index base, const store_header& header) {
    if (header.base_index != base) {
      damage(name, 0, fmt::format("belongs to base index {}", header.base_index.value()));
    }
    if (!expected_) return;
    if (header.base_offset != expected_->next_offset ||
        header.base_index != expected_->next_index) {
      damage(previous_name_, expected_->end_bytes,
             fmt::format("bad frame: entries end before {}, the next segment begins with {}",
                         expected_->next_index.value(), header.base_index.value()));
    }
  }

  status check_tail(const std::string& name, file& store, const store_header& header,
                    const store_scan& scan) {
    const std::uint64_t end = scan.extent.end_bytes;
    const bool is_marked = mark_ && mark_->identity == header.identity;
    const auto tail = judge_tail(store, header, scan, is_marked ? mark_->position_bytes : 0);
    if (!tail) return tail.error();
    if (tail->durable_bytes > end) {
      damage(name, end,
             fmt::format("bad frame: everything below {} had been synced", tail->durable_bytes));
    } else if (tail->corrected) {
      note(name, tail->corrected->position,
           "a wrong byte in the last write; the next start corrects it");
    } else if (tail->torn_bytes != 0) {
      note(name, end, "an unfinished write; the next start removes it");
    }
    return {};
  }

  void check_index(log_index base, const store_scan& scan) {
    const std::string name = segment_file_name(base, k_index_suffix);
    auto index = env_.open(join_path(directory_, name), open_mode::read);
    if (!index) {
      note(name, 0, "missing; will be rebuilt");
      return;
    }
    std::vector<index_entry> entries(scan.entries.size());
    auto count = (*index)->pread(std::as_writable_bytes(std::span(entries)), 0);
    if (!count || *count != entries.size() * sizeof(index_entry)) {
      note(name, 0, "shorter than its store; will be rebuilt");
      return;
    }
    const auto wrong = std::ranges::mismatch(entries, scan.entries).in1 - entries.begin();
    if (static_cast<std::size_t>(wrong) != entries.size()) {
      note(name, static_cast<std::uint64_t>(wrong) * sizeof(index_entry),
           "disagrees with its store; will be rebuilt");
    }
  }

  void check_ends(const std::vector<log_index>& bases) {
    if (bases.empty()) {
      if (mark_) damage(std::string(k_mark_name), 0, "all segment files are missing");
      return;
    }
    if (start_ && bases.front() > start_->index.next()) {
      damage(segment_file_name(bases.front(), k_store_suffix), 0,
             fmt::format("segments from entry {} on are missing", start_->index.next().value()));
    }
    if (mark_ && mark_->base_index > bases.back().value()) {
      damage(segment_file_name(log_index(mark_->base_index), k_store_suffix), 0,
             "missing, although it held data");
    }
  }

  env& env_;
  const std::string directory_;
  const std::function<void(std::uint64_t, std::uint64_t)>& progress_;
  verify_report report_;
  std::optional<log_start> start_;
  std::optional<durable_mark::mark> mark_;
  // End of the previous segment; nothing if it has no header.
  std::optional<store_extent> expected_;
  std::string previous_name_;
  std::uint64_t done_bytes_ = 0;
  std::uint64_t total_bytes_ = 0;
};

}  // namespace

bool verify_report::damaged() const {
  return std::ranges::any_of(
      findings, [](const auto& f) { return f.level == verify_finding::severity::damage; });
}

result<verify_report> verify_log(
    env& env, const std::string& directory,
    const std::function<void(std::uint64_t done, std::uint64_t total)>& progress) {
  return verifier(env, directory, progress).run();
}

}  // namespace cairn::storage
