#include "actors/history/pack_builder.hpp"

#include "actors/state/stream_state.hpp"

namespace cairn::actors {

status scan_pack(const storage::run_file& pack,
                 const std::function<status(std::vector<storage::run>&)>& visit) {
  constexpr std::size_t k_runs_at_once = 1024;  // the state is locked for that many
  std::vector<storage::run> runs;
  for (std::uint64_t from = pack.begin;; runs.clear()) {
    if (auto found = pack.scan(from, 0, k_runs_at_once, false, runs); !found || runs.empty())
      return found;
    from = runs.back().position + runs.back().count;
    if (auto visited = visit(runs); !visited) return visited;
  }
}

pack_builder::pack_builder(v1::PackRow wanted, const applied_streams& streams,
                           const stream_reader& reader)
    : streams_(streams), reader_(reader), row_(std::move(wanted)), compressor_(to_, row_.token()) {}

void pack_builder::add(storage::run r, std::string_view bytes) {
  CAIRN_CHECK(r.position >= row_.begin() && r.position + r.count <= row_.end(),
              "the run at position {} is not within its pack", r.position);
  r.at = compressor_.add(bytes);
  r.checksum = 0;
  runs_.push_back(r);
}

status pack_builder::add_own() {
  for (std::uint64_t from = row_.begin(); from < row_.end();) {
    failed_at_ = record_offset(from);
    const auto live = reader_.read_live(from, row_.end(), k_mib_bytes);
    if (!live) return live.error();
    for (std::size_t i = 0; i < live->runs.size(); ++i)
      add(live->runs[i], live->bytes[i].text());
    from = live->next;
  }
  // Checked last, because it may rise meanwhile, and read_live() skips silently.
  if (streams_.tables()->local_from > row_.begin())
    return error{errc::unavailable, "this node does not have those records"};
  return {};
}

status pack_builder::add_pack(const storage::run_file& pack, const v1::PackRow* lost) {
  // A log that has gone another way has other records at the same positions, but at other times.
  const auto fits = [lost](const storage::run& r) {
    return lost == nullptr || (r.position >= lost->begin() && r.position + r.count <= lost->end() &&
                               r.time_ms >= lost->first_ms() && r.time_ms <= lost->last_ms());
  };
  return scan_pack(pack, [&](std::vector<storage::run>& runs) -> status {
    streams_.with_state([&](const stream_state& state, const auto&) {
      std::erase_if(runs,
                    [&](const storage::run& r) { return !fits(r) || !state.floor_if_live(r); });
    });
    std::vector<shared_bytes> bytes;
    if (auto read = pack.read(runs, false, bytes); !read) return read;
    for (std::size_t i = 0; i < runs.size(); ++i) {
      if (reader_.cut_to_live(runs[i], bytes[i])) add(runs[i], bytes[i].text());
    }
    return {};
  });
}

built_pack pack_builder::finish() {
  if (runs_.empty()) return {row_, {}};
  compressor_.flush();
  storage::run_file_info info{
      .number = row_.token(), .cleaned = true, .compressed_bytes = to_.size_bytes()};
  to_.add_bytes(storage::encode_table(runs_, to_.size_bytes(), info));
  row_.set_file_bytes(info.file_bytes);
  row_.set_directory_at(info.directory_at);
  row_.set_compressed_bytes(info.compressed_bytes);
  row_.set_run_bytes(info.run_bytes);
  row_.set_run_count(info.run_count);
  row_.set_first_ms(info.first_ms);
  row_.set_last_ms(info.last_ms);
  return {row_, to_.take_bytes()};
}

}  // namespace cairn::actors
