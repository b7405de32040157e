// The files of a checkpoint, with correct checksums. The input is texts: the manifest, and then the
// rows of state files. They load or are refused, and a state that has loaded can be saved.
// The second text is also the manifest's base.
#include "actors/state/stream_state.hpp"
#include "actors/streams/files/stream_files.hpp"
#include "storage/sim/sim_env.hpp"

namespace checkpoint_fuzzer {

extern "C" int checkpoint_fuzz(const std::uint8_t* data, std::size_t size) {
  using namespace cairn;
  varint_reader from(as_text(std::as_bytes(std::span(data, size))).substr(0, 8192));
  testing::sim_env env(1);
  const actors::stream_files files(env, "/log");
  const auto put = [&](const std::string& name) {
    std::string block;
    storage::put_block(block, from.text());
    env.put_file(files.path(name), as_byte_span(block));
    return block.size();
  };
  put("manifest");
  const varint_reader rest = from;
  put(actors::table_base{1}.name());
  from = rest;
  if (const auto found = files.read_manifest()) {
    CAIRN_CHECK(files.write_manifest(*found).ok(), "the manifest is not written");
    env.erase_file(files.path("manifest"));
    const auto copy = files.read_manifest();
    CAIRN_CHECK(copy && copy->last_number == found->last_number &&
                    copy->tables.size() == found->tables.size(),
                "the manifest's copy differs");
  }

  std::vector<actors::state_file_info> states;
  while (!from.empty() && states.size() < 4) {
    actors::state_file_info& state = states.emplace_back();
    state.number = states.size();
    state.bytes = put(state.name());
    state.index = log_index(1);
  }
  // Millions of idempotency keys are valid, but take seconds to load.
  const auto is_small = [](std::uint64_t key, std::string_view value) {
    varint_reader row(value);
    row.number();
    return key % 8 != static_cast<unsigned>(actors::row_kind::identities) || row.number() < 1000;
  };
  if (!files.read_rows(states, is_small)) return 0;
  const auto state = files.read_state(states, true);
  if (!state) return 0;
  for (const auto* s : (*state)->streams())
    static_cast<void>((*state)->floor_of(*s));
  actors::state_file_info saved{9, 0, (*state)->applied().entry.index};
  CAIRN_CHECK(files.write_state(saved, (*state)->take_changes(true)) && files.keep_copy(saved),
              "the state is not saved");
  return 0;
}

}  // namespace checkpoint_fuzzer
