// Retention does not wait for a delay. This finds the delayed records that will expire first.
#pragma once

#include "apps/metrics/node_metrics.hpp"

#include <array>

namespace cairn::apps {

/// Those of one subscription. Needs no disk. Owner: one thread at a time.
class doomed_jobs {
public:
  /// While it finds none, it looks again only if the rows or a retention seem to have changed.
  void update(const node_metric_sources& from, const std::string& subscription);

  [[nodiscard]] std::uint64_t rows() const { return rows_; }
  /// Of one of them.
  [[nodiscard]] const std::string& stream() const { return stream_; }

private:
  std::array<std::uint64_t, 4> seen_{};
  std::uint64_t rows_ = 0;
  std::string stream_;
};

}  // namespace cairn::apps
