// The first trim that a search has asked of an operator. The stream's own retention may get there
// before. The trim then changes nothing, so no removal would show that the advice is outdated.
#pragma once

#include "actors/state/stream_state.hpp"
#include "actors/streams/applied_streams.hpp"

namespace cairn::actors {

struct advised_trim {
  std::string stream{};  ///< empty: there is none
  std::uint64_t before_offset = 0;

  [[nodiscard]] static advised_trim first_of(const std::map<std::string, std::uint64_t>& all) {
    return all.empty() ? advised_trim{} : advised_trim{all.begin()->first, all.begin()->second};
  }

  [[nodiscard]] bool is_done(const applied_streams& streams) const {
    return streams.with_state([this](const stream_state& state, const auto&) {
      const auto* const s = state.find(stream);
      return s != nullptr && state.floor_of(*s).offset >= before_offset;
    });
  }
};

}  // namespace cairn::actors
