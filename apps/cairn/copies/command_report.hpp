// What the commands that copy records print around their progress bar, and how they end.
#pragma once

#include "apps/cairn/copies/backup_link.hpp"
#include "apps/session/progress_bar.hpp"
#include "apps/session/session.hpp"
#include "apps/session/visible_text.hpp"

namespace cairn::cli {

/// Any thread may print, but only the session's may end. The session must outlive this.
class command_report : public copying::copy_report {
public:
  explicit command_report(command_session& session, std::ptrdiff_t names_max = 10)
      : copy_report(names_max), session_(session), bar_(!session.options.quiet) {}

  /// Prints to stderr, unless the command has --quiet.
  void note(const std::string& line) {
    if (!session_.options.quiet) print(line);
  }

  /// Reports a failure. It is never exit_unknown, because the same command resumes a copy.
  status end(const status& done, const backup_link& link, bool is_misused = false) {
    bar_.clear();
    if (done) return {};
    const std::string& why = done.error().detail;
    if (interrupted()) return session_.fail(why, exit_interrupted);
    if (is_misused) return session_.usage(why);
    return session_.fail(why, link.is_unreachable() ? exit_unreachable : exit_failed);
  }

protected:
  void print(const std::string& line) override {
    bar_.clear();
    print_visibly(stderr, line + '\n');
  }

  command_session& session_;
  progress_bar bar_;
};

}  // namespace cairn::cli
