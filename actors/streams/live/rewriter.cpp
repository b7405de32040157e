#include "actors/streams/live/rewriter.hpp"

#include "actors/state/history_table.hpp"
#include "storage/base/planted_bug.hpp"

namespace cairn::actors {

rewriter::rewriter(const stream_files& files, std::uint64_t number, std::uint64_t begin,
                   bool compress)
    : files_(&files),
      info_{.number = number, .cleaned = true, .begin = begin, .end = begin},
      to_(files.env(), files.path(info_.name())) {
  if (compress) compressor_.emplace(to_, number);
}

rewriter::rewriter(std::uint64_t token, std::uint64_t begin)
    : info_{.number = token, .cleaned = true, .begin = begin, .end = begin},
      compressor_(std::in_place, to_, token) {}

void rewriter::add(const storage::run& r, std::string_view bytes) {
  CAIRN_CHECK(r.position >= info_.end, "the run at position {} is out of order", r.position);
  CAIRN_CHECK(r.size == bytes.size(), "the run at position {} has other bytes", r.position);
  storage::run& stored = runs_.emplace_back(r);
  if (compressor_) {
    stored.at = compressor_->add(bytes);
    stored.checksum = 0;
  } else {
    stored.at = to_.size_bytes();
    to_.add_bytes(bytes);
  }
  info_.end = r.position + r.count;
  record_bytes_ += bytes.size();
}

status rewriter::add(live_scan& scan, std::uint64_t step_bytes) {
  while (scan.next(step_bytes)) {
    for (std::size_t i = planted(65) && files_ != nullptr ? 1 : 0; i < scan.runs().size(); ++i)
      add(scan.runs()[i], scan.runs()[i].bytes.text());
  }
  return scan.outcome();
}

void rewriter::end_records(std::uint64_t end) {
  CAIRN_CHECK(end >= info_.end, "a run ends after position {}, where its file does", end);
  info_.end = end;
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
  if (runs_.empty()) return {};
  end_records(row.end());
  to_.add_bytes(storage::encode_table(runs_, to_.size_bytes(), info_));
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
