#include "apps/cairn/read/reading.hpp"

#include <algorithm>
#include <fmt/format.h>

namespace cairn::cli {

std::unique_ptr<net::log_client> open_saver(const net::log_client& reader,
                                            const global_options& global) {
  auto patient = client_options_of(global);
  patient.cluster_id = reader.cluster_id();
  patient.retry_for = std::max(patient.retry_for, patient.resume_for);
  patient.interrupted = nullptr;
  patient.on_retry = [](const error&) { return !interrupted().load(); };
  return open_client(std::move(patient));
}

void mention_unused_start(const reading_plan& plan, const global_options& global) {
  const start_option& start = plan.start;
  if (global.quiet || !(start.from.offset > 0U || start.from.time || start.before_end)) return;
  print_error(fmt::format(
      "warning: the cursor {} exists, so the read starts there. To move it: cairn streams cursors",
      plan.cursor));
}

void filter_warning::add_page(const std::string& warning, bool fields_found) {
  is_settled_ = is_settled_ || fields_found;
  if (warning.starts_with("where[")) return;  // the check of --where has said the same
  if (warning.starts_with("last=")) {         // the search for the start has ended early
    print_error("warning: " + warning);
  } else if (text_.empty()) {
    text_ = warning;
  }
}

void filter_warning::show() {
  if (is_settled_ || text_.empty()) return;
  is_settled_ = true;
  print_error("warning: " + text_);
}

}  // namespace cairn::cli
