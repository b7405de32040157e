// The files of the first release. The first byte chooses a parser. Checksums are made correct, to
// reach the checks after them. What a parser accepts, the state must load or store completely.
#include "actors/state/stream_state.hpp"
#include "apps/first_release_data/migration.hpp"
#include "apps/first_release_data/translation.hpp"
#include "storage/files/paths.hpp"
#include "storage/files/slot_file.hpp"
#include "storage/log/hard_state.hpp"
#include "storage/sim/sim_env.hpp"

namespace first_release_fuzzer {

using namespace cairn;

/// Makes bytes [end, end + 8) the checksum of those before them.
void seal(std::vector<std::byte>& bytes, std::size_t end) {
  if (end <= bytes.size() && bytes.size() - end >= 8)
    store_le(bytes.data() + end, checksum64(byte_span(bytes).first(end)));
}

void try_payload(byte_span bytes) {
  if (bytes.empty()) return;
  raft::entry old;
  old.index = log_index(1);
  old.term = term_id(1);
  old.kind = raft::entry_kind::data;
  old.record_count = std::to_integer<std::uint32_t>(bytes[0]);
  old.payload = shared_bytes::copy_of(bytes.subspan(1));
  const auto translated = first_release::translate_entry(old);
  if (!translated) return;
  actors::stream_state state;
  actors::applied_entry out;
  CAIRN_CHECK(state.apply(*translated, out).ok(), "a translated entry cannot be applied");
  CAIRN_CHECK(state.find(k_default_stream)->next_offset == old.record_count, "records are missing");
}

void try_sessions(byte_span bytes) {
  const auto sessions = first_release::parse_sessions(bytes);
  if (!sessions) return;
  storage::log_start start;
  start.index = sessions->applied;
  actors::stream_state state;
  const actors::state_rows all = first_release::state_at(start, *sessions);
  for (const std::string& block : all.blocks) {
    for (varint_reader rows(block); !rows.empty();) {
      const std::uint64_t key = rows.number();
      CAIRN_CHECK(state.restore(key, rows.text()).ok(), "row {} cannot be loaded", key);
    }
  }
  CAIRN_CHECK(state.finish_restore().ok(), "the rows do not fit together");
}

void try_store(std::vector<std::byte>& bytes) {
  seal(bytes, storage::k_store_header_bytes - 8);
  for (std::size_t at = 64; at + 64 <= bytes.size();) {
    const auto size = load_le<std::uint32_t>(bytes.data() + at + 8);
    if (size <= bytes.size() - at - 64)
      store_le(bytes.data() + at + 16, checksum64(byte_span(bytes).subspan(at + 64, size)));
    store_le(bytes.data() + at, checksum64(byte_span(bytes).subspan(at + 8, 56),
                                           load_le<std::uint64_t>(bytes.data() + 16)));
    at += storage::frame_stride_bytes(size);
  }
  testing::sim_env env(1);
  env.put_file("/log/" + storage::segment_file_name({}, storage::k_store_suffix), bytes);
  auto state = storage::hard_state_file::open(env, "/log/hard_state");
  CAIRN_CHECK(
      state.ok() && state->save({term_id(100), ""}).ok() &&
          storage::slot_file::open(env, "/log/log.start", storage::encode_log_start({})).ok(),
      "cannot prepare the directory");
  const auto report = first_release::verify(env, "/log");
  CAIRN_CHECK(report.ok() && report->next_offset.value() == report->records, "a wrong report");
}

extern "C" int first_release_fuzz(const std::uint8_t* data, std::size_t size) {
  if (size == 0) return 0;
  const auto input = std::as_bytes(std::span(data, size)).subspan(1);
  std::vector<std::byte> bytes(input.begin(), input.end());
  const unsigned parser = data[0] % 5U;
  if (parser == 1 || parser == 2) seal(bytes, bytes.size() - 8);
  if (parser == 0) try_payload(bytes);
  if (parser == 1) try_sessions(bytes);
  if (parser == 2) {
    const auto configs = first_release::parse_configs(shared_bytes::copy_of(bytes));
    for (const auto& one : configs.value_or(std::vector<first_release::old_config>()))
      static_cast<void>(first_release::translate_config(one.config.payload));
  }
  if (parser == 3) try_store(bytes);
  if (parser == 4) {
    if (bytes.size() >= 512) store_le(bytes.data(), checksum64(byte_span(bytes).subspan(8, 504)));
    static_cast<void>(first_release::parse_slots(bytes));
    static_cast<void>(first_release::parse_mark(bytes));
  }
  return 0;
}

}  // namespace first_release_fuzzer
