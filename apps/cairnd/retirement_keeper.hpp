#pragma once
// Keeps a node's retirement in its data directory, and shows it in the metrics.

#include "apps/cairnd/anchored_env.hpp"
#include "apps/metrics/metric_families.hpp"
#include "storage/base/retirement.hpp"

namespace cairn::apps {

/// Owner: one thread.
class retirement_keeper {
public:
  /// `env` outlives the keeper, and is anchored at `directory` before the first call.
  retirement_keeper(anchored_env& env, std::string directory, shared_retirement retirement)
      : env_(env), directory_(std::move(directory)), retirement_(std::move(retirement)) {}

  /// Begins the retirement that the directory records, if any. io_error.
  [[nodiscard]] status resume();
  /// Records the retirement durably, unless there is none, that is done, or the directory was
  /// deleted. After a failure it logs a warning; call it again.
  void save();
  /// Any thread.
  void report(metric_families& to) const;

private:
  anchored_env& env_;
  const std::string directory_;
  const shared_retirement retirement_;
  bool saved_ = false;
};

}  // namespace cairn::apps
