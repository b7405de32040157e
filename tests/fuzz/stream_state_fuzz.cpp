// Commands as they may come from a peer: a write that parses can be applied, and the resulting
// state can be saved and loaded. Also rows and runs as they may come in a copy.
#include "actors/state/kafka/transaction_table.hpp"
#include "actors/state/stream_state.hpp"
#include "actors/state/upkeep/compaction_table.hpp"

namespace stream_state_fuzzer {

bool restore_rows(cairn::actors::stream_state& state, std::string_view rows) {
  std::set<std::uint64_t> seen;
  for (cairn::varint_reader from(rows); !from.empty();) {
    const std::uint64_t key = from.number();
    const std::string_view value = from.text();
    if (seen.insert(key).second && !value.empty() && !state.restore(key, value)) return false;
  }
  return state.finish_restore().ok();
}

extern "C" int stream_state_fuzz(const std::uint8_t* data, std::size_t size) {
  using namespace cairn;
  constexpr actors::identity_limits k_limits{3, 20, 5, 2, 10, 3};
  byte_span rest{reinterpret_cast<const std::byte*>(data), std::min<std::size_t>(size, 8192)};
  std::vector<storage::run> runs;
  (void)storage::decode_runs(as_text(rest), runs);
  const std::string name = std::string(proto::undo_mark::k_prefix).append(as_text(rest));
  const auto mark = proto::undo_mark::parse(name);
  CAIRN_CHECK(!mark || mark->text() == name, "the mark of an undo has two spellings");
  actors::stream_state hostile(k_limits);
  (void)restore_rows(hostile, as_text(rest));

  actors::stream_state state(k_limits);
  state.transactions().set_limits({3, 8192, 4});
  state.compaction().set_round_ranges(2);
  actors::applied_entry out;
  if (size % 2 == 0) {  // the other inputs get the rules of the first cluster versions
    v1::RemovalControl keeps;
    keeps.set_undo_ms(1);
    const auto rules =
        actors::encode_control({{}, 0, proto::k_cluster_version_max, keeps.SerializeAsString()});
    state.kept().set_rows_max(3);
    const raft::entry e{log_index(1), term_id(1), raft::entry_kind::control, 0, 0, {}, 0, rules};
    CAIRN_CHECK(state.apply(e, out).ok(), "the newest rules are refused");
  }
  for (std::vector<proto::command> write; proto::next_write(rest, write);) {
    const append_item item = proto::encode_write(write);
    const actors::applied_point at = state.applied();
    const raft::entry e{
        at.entry.index.next(), term_id(1),       raft::entry_kind::data, 0,
        item.record_count,     at.next_position, at.timestamp_ms + 1,    item.payload};
    CAIRN_CHECK(state.apply(e, out).ok() && out.outcomes.size() == 1,
                "a valid write is not applied");
    for (const storage::run& r : out.runs) {
      const bool is_open = state.transactions().open_ranges().contains(r.stream, r.offset);
      CAIRN_CHECK(is_open == !write[0].transaction.empty(), "a run is on the wrong side");
    }
  }
  const actors::log_control control{{}, 0, 0, std::string(as_text(rest))};
  if (size % 2 == 0 && v1::RemovalControl().ParseFromString(control.removals)) {
    const actors::applied_point at = state.applied();
    const raft::entry e{
        at.entry.index.next(), term_id(1),      raft::entry_kind::control,      0, 0,
        at.next_position,      at.timestamp_ms, actors::encode_control(control)};
    CAIRN_CHECK(state.apply(e, out).ok(), "a valid end of removals is refused");
  }
  const auto saved = state.take_changes(true).blocks;
  actors::stream_state loaded(k_limits);
  CAIRN_CHECK(restore_rows(loaded, saved[0]) && loaded.take_changes(true).blocks == saved,
              "the state does not load");
  CAIRN_CHECK(loaded.kept().ordinary() == state.kept().ordinary(), "other rows are held");
  CAIRN_CHECK(loaded.transactions().open_bytes() == state.transactions().open_bytes(),
              "open transactions are miscounted");
  return 0;
}

}  // namespace stream_state_fuzzer
