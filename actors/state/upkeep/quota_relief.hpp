// Has the leader hurry the compaction of streams whose quota is nearly used up. At the limit, no
// append could make them due. See docs/internals/adr/0102-quotas.md.
#pragma once

#include "actors/state/streams/quota_table.hpp"
#include "actors/state/upkeep/compaction_table.hpp"

namespace cairn::actors {

/// It has no rows. Pure. Owner: one thread at a time.
class quota_relief final : public state_table {
public:
  /// All outlive it.
  quota_relief(table_list& tables, const stream_table& streams, const quota_table& quotas,
               const compaction_table& compaction)
      : state_table(tables), streams_(streams), quotas_(quotas), compaction_(compaction) {}

  void take_due(due_commands& to) override;

private:
  const stream_table& streams_;
  const quota_table& quotas_;
  const compaction_table& compaction_;
  unix_ms looked_ms_ = 0;
  std::uint64_t looks_from_ = 0;  // a stream's id
};

}  // namespace cairn::actors
