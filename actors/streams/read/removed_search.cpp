// Reads the pages of an undo.
#include "actors/streams/read/run_search.hpp"

namespace cairn::actors {

status answer_query(const read_source&, const removed_query&, read_outcome&) {
  return error{errc::unsupported, "this node keeps no removed records"};
}

}  // namespace cairn::actors
