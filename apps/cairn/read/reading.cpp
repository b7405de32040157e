#include "apps/cairn/read/reading.hpp"

#include <algorithm>
#include <fmt/format.h>

namespace cairn::cli {

void mention_unused_start(const reading_plan& plan, command_session& session) {
  const start_option& start = plan.start;
  if (session.options.quiet || !(start.from.offset > 0U || start.from.time || start.before_end))
    return;
  print_warning("the cursor {} exists, so the read starts there. To move it: cairn streams cursors",
                plan.cursor);
}

void filter_warning::add_page(const std::string& warning, bool fields_found) {
  is_settled_ = is_settled_ || fields_found;
  if (warning.starts_with("where[")) return;  // the check of --where has said the same
  if (warning.starts_with("last=")) {         // the search for the start has ended early
    print_warning("{}", warning);
  } else if (text_.empty()) {
    text_ = warning;
  }
}

void filter_warning::show() {
  if (is_settled_ || text_.empty()) return;
  is_settled_ = true;
  print_warning("{}", text_);
}

}  // namespace cairn::cli
