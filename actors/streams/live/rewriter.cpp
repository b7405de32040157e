#include "actors/streams/live/rewriter.hpp"

#include "actors/state/upkeep/history_table.hpp"
#include "storage/base/checksum.hpp"
#include "storage/base/planted_bug.hpp"

namespace cairn::actors {
namespace {

/// A pack ends with the append that fills it.
constexpr std::size_t k_largest_pack_bytes =
    applied_streams::k_checkpoint_bytes_max + 20 * k_mib_bytes;

/// A reader of a scattered run wants nothing else of its block. Such blocks end early, but not so
/// early that they have too few runs to compress well.
constexpr std::uint64_t k_small_block_bytes = 4 * k_kib_bytes;
constexpr std::uint64_t k_small_block_runs = 32;

/// True if several blocks lie between the run and its stream's previous one.
bool is_scattered(const storage::run& r) {
  return r.offset > 0 &&
         (r.position - r.previous) / r.count > 4 * storage::k_compressed_block_bytes / (r.size + 1);
}

// The planted bug: a skip at the front of a run is written at its end.
void add_with_late_skip(rewriter& to, live_run r) {
  std::string bytes(r.bytes.text());
  if (bytes.starts_with('\x20')) bytes = bytes.substr(2) + bytes.substr(0, 2);
  r.checksum = checksum32(as_byte_span(bytes));
  to.add(r, bytes);
}

}  // namespace

rewriter::rewriter(const stream_files& files, std::uint64_t number, std::uint64_t begin,
                   bool compress, std::uint64_t sync_bytes)
    : files_(&files),
      info_{.number = number, .cleaned = true, .begin = begin, .end = begin},
      to_(files.env(), files.path(info_.name()), sync_bytes) {
  if (compress) compressor_.emplace(to_, number);
}

rewriter::rewriter(std::uint64_t token, std::uint64_t begin)
    : info_{.number = token, .cleaned = true, .begin = begin, .end = begin},
      to_(k_largest_pack_bytes),
      compressor_(std::in_place, to_, token) {}

void rewriter::add(const storage::run& r, std::string_view bytes) {
  CAIRN_CHECK(r.position >= info_.end, "the run at position {} is out of order", r.position);
  CAIRN_CHECK(r.size == bytes.size(), "the run at position {} has other bytes", r.position);
  if (r.is_gap()) return add_gap(r);
  if (joins_gap(r)) return;
  storage::run stored = r;
  if (compressor_) {
    stored.at = compressor_->add(bytes);
    stored.checksum = 0;
    if (files_ != nullptr && is_scattered(r) &&
        compressor_->unwritten_bytes() >=
            std::max(k_small_block_bytes, k_small_block_runs * r.size))
      compressor_->flush();
  } else {
    stored.at = to_.size_bytes();
    to_.add_bytes(bytes);
  }
  runs_.push_back(stored);
  info_.end = r.position + r.count;
  record_bytes_ += bytes.size();
}

void rewriter::add_gap(const storage::run& gap) {
  CAIRN_CHECK(gap.is_gap() && gap.size == 0, "the run at position {} is no gap", gap.position);
  if (joins_gap(gap)) return;
  open_gaps_.emplace(gap.stream, gap);
  ++gap_count_;
}

// If not, the stream has no open gap afterwards.
bool rewriter::joins_gap(const storage::run& r) {
  const auto open = open_gaps_.find(r.stream);
  if (open == open_gaps_.end()) return false;
  storage::run& gap = open->second;
  if (r.end_offset() <= gap.end_offset()) return true;
  if (!r.is_gap() || r.offset > gap.end_offset()) {
    runs_.push_back(gap);
    open_gaps_.erase(open);
    return false;
  }
  const storage::run front = std::exchange(gap, r);
  if (r.offset <= front.offset) return true;
  gap.offset = front.offset;
  gap.count = r.end_offset() - front.offset;
  gap.previous = front.previous;
  gap.previous_rest = front.previous_rest;
  gap.bytes_before = front.bytes_before;
  gap.removed_bytes = r.end_bytes() - front.bytes_before;
  gap.gap_span = r.position - front.first_position() + 1;
  return true;
}

void rewriter::place_gaps() {
  for (const auto& [stream, gap] : std::exchange(open_gaps_, {}))
    runs_.push_back(gap);
  if (gap_count_ == 0) return;
  const storage::packed_runs unsorted = std::exchange(runs_, {});
  std::uint64_t at = 0;
  for (const std::uint32_t i : unsorted.order_by(storage::packed_runs::key::position)) {
    storage::run r = unsorted[i];
    CAIRN_CHECK(r.first_position() < info_.end, "the gap at {} is after its file", r.position);
    if (r.is_gap()) r.at = at;  // it codes shortest, and does not split a read
    at = r.at + r.size;
    runs_.push_back(r);
  }
  const std::string padding(gap_count_, '\0');  // see run::stored_bytes()
  if (compressor_) {
    static_cast<void>(compressor_->add(padding));
  } else {
    to_.add_bytes(padding);
  }
}

bool rewriter::add_step(live_scan& scan, std::uint64_t step_bytes) {
  if (!scan.next(step_bytes)) return false;
  for (std::size_t i = planted(65) && files_ != nullptr ? 1 : 0; i < scan.runs().size(); ++i) {
    const live_run& r = scan.runs()[i];
    planted(92) ? add_with_late_skip(*this, r) : add(r, r.bytes.text());
  }
  return true;
}

status rewriter::add(live_scan& scan, std::uint64_t step_bytes) {
  while (add_step(scan, step_bytes)) {
  }
  return scan.outcome();
}

void rewriter::end_records(std::uint64_t end) {
  CAIRN_CHECK(end >= info_.end, "a run ends after position {}, where its file does", end);
  info_.end = end;
  place_gaps();
  if (!compressor_) return;
  compressor_->flush();
  info_.compressed_bytes = to_.size_bytes();
}

result<std::shared_ptr<storage::run_file>> rewriter::finish(std::uint64_t end) {
  CAIRN_CHECK(files_ != nullptr, "this is a pack");
  end_records(end);
  if (auto written = storage::write_run_file(to_, runs_, info_); !written) return written.error();
  return files_->open(info_);
}

std::string rewriter::finish(v1::PackRow& row) {
  CAIRN_CHECK(row.token() == info_.number && row.begin() == info_.begin, "this is another pack");
  if (row_count() == 0) return {};
  end_records(row.end());
  storage::encode_table(runs_, to_.size_bytes(), info_,
                        [this](std::string_view piece) { to_.add_bytes(piece); });
  row.set_file_bytes(info_.file_bytes);
  row.set_directory_at(info_.directory_at);
  row.set_compressed_bytes(info_.compressed_bytes);
  row.set_run_bytes(info_.run_bytes);
  row.set_run_count(info_.run_count);
  row.set_first_ms(info_.first_ms);
  row.set_last_ms(info_.last_ms);
  return to_.take_bytes();
}

}  // namespace cairn::actors
