// Answers a member that copies. Records are asked for by position, so it does not matter how the
// sender has cut or cleaned its files. The sender keeps no state.
#pragma once

#include "actors/streams/upkeep/scrubber.hpp"

namespace cairn::actors {

struct served_copy {
  std::vector<wire::copy_answer> answers;  ///< at least one; each begins where the last has ended
  std::optional<record_offset> unreadable{};  ///< this node should repair it
};

[[nodiscard]] served_copy serve_copy(const store_context& store, scrubber& scrubs,
                                     const wire::copy_request& request);

/// The runs in such an answer, with their bytes. corruption: damaged, or not what was asked for.
[[nodiscard]] result<std::vector<live_run>> runs_in(const wire::copy_request& request,
                                                    const wire::copy_answer& answer);

inline const error k_bad_portion{errc::corruption, "a member has sent damaged data"};

}  // namespace cairn::actors
