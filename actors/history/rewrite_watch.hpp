// No node has a copy of the records in most rewritten packs. So the packs that they have replaced
// stay in the trash until the new one has settled and was read again, and a lost one is made from
// them once more.
#pragma once

#include "actors/history/bucket_tenure.hpp"

namespace cairn::actors {

/// For one leader. Owner: one thread, which waits for the network. Nothing here is durable.
class rewrite_watch {
public:
  /// Both must outlive this.
  rewrite_watch(history_context& node, const bucket_tenure& tenure)
      : node_(node), tenure_(tenure) {}

  /// Reads at most one pack. True: call it again at once.
  bool advance();
  /// True if the packs that this job has replaced may be deleted.
  [[nodiscard]] bool has_lasted(std::uint64_t job) const;
  /// The packs that have failed their check.
  [[nodiscard]] std::vector<pack_row> lost() const;
  /// Intact packs in the trash that have all records of `lost`. Empty: there are none, or the last
  /// search was a moment ago.
  [[nodiscard]] std::vector<pack_row> find_sources(const v1::PackRow& lost);
  /// Empty: none.
  [[nodiscard]] std::string trouble() const;

private:
  struct check : backoff {
    bool has_passed = false;
    pack_row lost;
    std::uint64_t search_at_ns = 0;
  };

  [[nodiscard]] std::vector<pack_row> sources_in(const v1::Catalog& catalog,
                                                 const v1::PackRow& lost) const;

  history_context& node_;
  const bucket_tenure& tenure_;
  std::map<std::uint64_t, check> checks_;  // by the `rewritten_by` of the trash that is not deleted
};

}  // namespace cairn::actors
