// Guards keep a copy from harming the cluster that it goes into. The writer runs all of them before
// its first change, and again before each page of records.
#pragma once

#include "apps/copy/copy_size.hpp"

namespace cairn::copying {

struct guard_options {
  bool force = false;             ///< no guard refuses
  copy_report* report = nullptr;  ///< gets the warnings, unless it is null
};

/// What a guard sees. One thread at a time.
struct guarded_copy {
  const cluster_access& cluster;
  const source_traits& traits;
  const copy_contents& contents;
  guard_options options;
  copy_size size;
  /// Read once, so that a page costs no request. Guards remove the rows that they are done with.
  cluster_limits limits;
  bool has_neighbours = false;      ///< another stream has records
  std::uint64_t pages_to_list = 0;  ///< before that is asked again

  void warn(const std::string& text) const {
    if (options.report != nullptr) options.report->warn_once(text);
  }
};

/// Blocks. limit_reached: the copy does not fit the memory or `retention_bytes`; disk_full: it does
/// not fit a disk; otherwise the errors of the cluster and the source.
status run_guards(guarded_copy& copy);

}  // namespace cairn::copying
